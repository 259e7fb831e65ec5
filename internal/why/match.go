package why

import (
	"fmt"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// matchText explains why a time is a fire time of the job.
func matchText(job *core.Job, fire time.Time) string {
	if explain.AfterCompletion(job) {
		return job.Schedule.String() + "; each fire time is set when the previous run ends, and a new job runs at once"
	}
	parts := job.Schedule.Parts()
	if len(parts) == 1 {
		return job.Schedule.String() + " matches this time"
	}

	var matching []string
	for i, part := range parts {
		if explain.FiresAt(part.For(job.ID), fire) {
			matching = append(matching, fmt.Sprintf("part %d (%s)", i+1, part))
		}
	}
	if len(matching) == 1 {
		return "only " + matching[0] + " of the schedule matches this time"
	}
	return explain.ListWords(matching) + " of the schedule match this time, which fires once"
}

// mismatchText explains why a time is not a fire time of the job.
func mismatchText(job *core.Job) string {
	switch {
	case explain.AfterCompletion(job):
		return job.Schedule.String() + " has no fixed fire times"
	case len(job.Schedule.Parts()) > 1:
		return "no part of " + strconv.Quote(job.Schedule.String()) + " matches this time"
	}
	return job.Schedule.String() + " does not match this time"
}
