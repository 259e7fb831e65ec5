package schedule

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// AfterCompletion returns a schedule that fires d after the job's previous run has ended. The fire
// times depend on the job's state, so [Schedule.Next] returns none.
func AfterCompletion(d time.Duration) Schedule {
	s := Every(d)
	s.kind = scheduleAfterCompletion
	return s
}

// CompletionInterval returns the interval of an AfterCompletion schedule, or 0 for any other
// schedule.
func (s Schedule) CompletionInterval() clock.Micros {
	if s.kind != scheduleAfterCompletion || s.problem != "" {
		return 0
	}
	return clock.Micros(s.every) * clock.Millisecond
}

// parseAfterCompletion parses the words before "after completion".
func parseAfterCompletion(words []string) Schedule {
	if words[0] != "every" {
		return Schedule{}.withError(`"after completion" applies only to an interval`, `write "every 5m after completion"`)
	}
	s := parseEvery(words[1:])
	if s.problem != "" {
		return s
	}
	if s.at != 0 {
		return s.withError(`"from" cannot be combined with "after completion"`, `remove "from", and set not_before to delay the first run`)
	}
	s.kind = scheduleAfterCompletion
	return s
}
