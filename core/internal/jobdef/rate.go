package jobdef

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Limits of a Rate.
const (
	maxRateStarts = 1_000_000
	minRatePer    = 100 * time.Millisecond
	maxRatePer    = 31 * 24 * time.Hour
)

func (c *jobValidator) rate(job *Job) {
	r := job.GroupRate
	if r.IsZero() {
		return
	}
	if job.Group == "" {
		c.Field("group_rate", "a rate is set, but the job has no group", "set group as well")
	}
	CheckRate(&c.Errors, "group_rate", r)
}

// CheckRate adds an error for each part of the rate that is out of range.
func CheckRate(c *validate.Errors, field string, r jobtype.Rate) {
	if r.Starts < 1 || r.Starts > maxRateStarts {
		c.Field(field, fmt.Sprintf("%d starts is out of range", r.Starts), fmt.Sprintf("use 1 to %d", maxRateStarts))
	}
	if r.Per < minRatePer || r.Per > maxRatePer || r.Per%time.Millisecond != 0 {
		c.Field(field, fmt.Sprintf("the duration %v is out of range", r.Per), "use whole milliseconds from 100ms to 31 days")
	}
}
