package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

const (
	outcomesFolder = "outcomes"
	gapsFolder     = "gaps"
	outcomeOutput  = 1 << 10 // bytes of output in an archived outcome; the log has the rest
)

// originOf returns the job from which [core.Scheduler.RunWith] created job, or else job itself.
func originOf(job string) string {
	origin, _, _ := strings.Cut(job, ":run:~")
	return origin
}

// belongsTo reports whether a trigger, in its text form, belongs to a job.
func belongsTo(trigger, job string) bool {
	of := trigger[:max(0, strings.LastIndexByte(trigger, '@'))]
	return of == job || originOf(of) == job
}

func recordOf(o *core.Outcome) (record, error) {
	short := *o
	if len(o.Output) > outcomeOutput {
		short.Output, short.Wrote = textutil.Tail(o.Output, outcomeOutput), max(o.Wrote, int64(len(o.Output)))
	}
	data, err := json.Marshal(&short)
	return record{Entry{ID: o.Trigger.String(), Time: o.Ended, Data: data}, shardOf(originOf(o.Job))}, err
}

// Outcomes implements [Reader].
func (a *Archive) Outcomes(ctx context.Context, q OutcomeQuery) iter.Seq2[core.Outcome, error] {
	if q.Job == "" && !q.AllJobs {
		return failed[core.Outcome](invalid("job", "the job ID is empty", "name a job"))
	}
	return func(yield func(core.Outcome, error) bool) {
		for e, err := range a.entries(ctx, outcomesFolder, &selection{q.Since, q.Until, q.Job}) {
			var o core.Outcome
			if err == nil {
				if err = json.Unmarshal(e.Data, &o); err != nil {
					err = fmt.Errorf("cannot read the archived outcome of %s: %w", e.ID, err)
				}
			}
			if !yield(o, err) || err != nil {
				return
			}
		}
	}
}
