package podcmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// shareWorkers reads the flags that divide the pod's workers.
func (plan *podPlan) shareWorkers(c *cli.Context) (err error) {
	options := &plan.options
	options.ReservedWorkers = c.Int("reserved-workers")
	if n := options.ReservedWorkers; n < 0 || n >= options.Concurrency {
		return cmdutil.Usagef("--reserved-workers: %d is out of range; use 0 to %d, or raise --concurrency", n, options.Concurrency-1)
	}
	if options.QueueWeights, err = plan.numbersByQueue(c, "queue-weights", 1000); err != nil {
		return err
	}
	if options.QueueLimits, err = plan.numbersByQueue(c, "queue-limits", 100_000); err != nil {
		return err
	}
	form := fmt.Sprintf("QUEUE=DURATION with a duration of at least %v", core.OverdueAfter)
	options.QueueMaxWaits, err = valuesByQueue(plan, c, "queue-max-waits", form, func(text string) (time.Duration, bool) {
		wait, ok := timetext.Duration(text)
		return wait, ok && wait >= core.OverdueAfter
	})
	return err
}

// numbersByQueue parses a flag with a value such as "mail=3,reports=1".
func (plan *podPlan) numbersByQueue(c *cli.Context, flag string, most int) (map[string]int, error) {
	return valuesByQueue(plan, c, flag, fmt.Sprintf("QUEUE=NUMBER with a number from 1 to %d", most), func(text string) (int, bool) {
		n, err := strconv.Atoi(text)
		return n, err == nil && n >= 1 && n <= most
	})
}

// valuesByQueue parses a list of QUEUE=VALUE. The argument form describes a valid item.
func valuesByQueue[T int | time.Duration](plan *podPlan, c *cli.Context, flag, form string, parse func(string) (T, bool)) (map[string]T, error) {
	values := map[string]T{}
	for _, item := range cmdutil.ParseList(c.String(flag)) {
		queue, text, _ := strings.Cut(item, "=")
		value, ok := parse(text)
		switch {
		case !ok:
			return nil, cmdutil.Usagef("--%s: %q is invalid; use %s", flag, item, form)
		case !slices.Contains(plan.options.Queues, queue):
			return nil, cmdutil.Usagef("--%s: the pod does not serve the queue %q; add it to --queues", flag, queue)
		case values[queue] != 0:
			return nil, cmdutil.Usagef("--%s: the queue %q appears twice; remove one of its values", flag, queue)
		}
		values[queue] = value
	}
	return values, nil
}
