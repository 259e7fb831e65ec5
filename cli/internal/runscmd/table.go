package runscmd

import (
	"bytes"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A runLine is one row of "belfry runs": either a live run or an outcome. In JSON, a live run has a
// "state" field and an outcome has a "kind" field.
type runLine struct {
	*core.RunStatus
	*core.Outcome

	incomplete bool // the list omits the runs of some jobs
}

// MarshalJSON implements json.Marshaler.
func (l runLine) MarshalJSON() ([]byte, error) {
	var v any = l.RunStatus
	if l.Outcome != nil {
		v = l.Outcome
	}
	data, err := output.Marshal(v)
	if err != nil || !l.incomplete {
		return data, err
	}
	return append(data[:bytes.LastIndexByte(data, '}')], `,"incomplete":true}`...), nil
}

// cells returns the table cells of the row.
func (l *runLine) cells(now time.Time) []any {
	if o := l.Outcome; o != nil {
		return []any{explain.UTC(o.Ended), o.Job, explain.Instant(o.Fire), o.Kind, attempt(o.Attempt), o.Pod, took(o.Started, o.Ended), jobtext.OutcomeRemark(*o)}
	}
	r, elapsed := l.RunStatus, "-"
	if r.State == core.RunStarted {
		elapsed = took(explain.Later(r.Claimed, r.Fire), now) + " so far"
	}
	return []any{"-", r.Job, explain.Instant(r.Fire), r.State, attempt(r.Attempt), r.Pod, elapsed, jobtext.LiveRemark(r)}
}

func runsHeader() []any {
	return []any{"ENDED", "JOB", "FIRE", "OUTCOME", "ATTEMPT", "POD", "TOOK", "REMARK"}
}

func attempt(n int) string {
	if n == 0 {
		return "-"
	}
	return strconv.Itoa(n)
}

func took(from, to time.Time) string {
	if from.IsZero() {
		return "-"
	}
	return max(0, to.Sub(from)).Round(time.Millisecond).String()
}
