package core

import (
	"cmp"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// maxDebounce keeps the default of Task.MaxDelay within the limit of a duration.
const maxDebounce = validate.MaxDuration / maxDelayFactor

func (t *Task) checkDebounce(c *validate.Errors) {
	if t.Debounce == 0 {
		if t.MaxDelay != 0 {
			c.Field("max_delay", "a maximum delay is set, but the task is not debounced", "set debounce as well")
		}
		return
	}
	c.Between("debounce", t.Debounce, time.Millisecond, maxDebounce)
	c.Between("max_delay", t.MaxDelay, 0, validate.MaxDuration)
	if t.MaxDelay > 0 && t.MaxDelay < t.Debounce {
		c.Field("max_delay", fmt.Sprintf("%v is shorter than debounce", t.MaxDelay), fmt.Sprintf("use at least %v", t.Debounce))
	}
	if t.ID == "" {
		c.Field("debounce", "the task has no ID by which to find the task that it replaces", "set id as well")
	}
	if t.UniqueWhileUnfinished {
		c.Field("debounce", "a debounced task is never a duplicate", "remove debounce or unique_while_unfinished")
	}
	if t.Ordered {
		c.Field("debounce", "a debounced task changes its start time, so it cannot keep an order", "remove debounce or ordered")
	}
}

func (t *Task) debounce() step.Debounce {
	return step.Debounce{
		Delay:    clock.FromDuration(t.Debounce),
		MaxDelay: clock.FromDuration(cmp.Or(t.MaxDelay, maxDelayFactor*t.Debounce)),
	}
}
