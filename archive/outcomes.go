package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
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
	if cut := len(o.Output) - outcomeOutput; cut > 0 {
		short.Output, short.Wrote = strings.ToValidUTF8(o.Output[cut:], ""), max(o.Wrote, int64(len(o.Output)))
	}
	data, err := json.Marshal(&short)
	return record{Entry{ID: o.Trigger.String(), Time: o.Ended, Data: data}, shardOf(originOf(o.Job))}, err
}

// Outcomes implements [Reader].
func (a *Archive) Outcomes(ctx context.Context, q OutcomeQuery) iter.Seq2[core.Outcome, error] {
	if q.Job == "" {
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

// An outcomeGap records the outcomes that a pod dropped because its buffer was full.
type outcomeGap struct {
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	Count int       `json:"count"`
}

func (g *outcomeGap) add(other outcomeGap) {
	if g.Count == 0 || other.From.Before(g.From) {
		g.From = other.From
	}
	if other.To.After(g.To) {
		g.To = other.To
	}
	g.Count += other.Count
}

// Missing implements [Reader].
func (a *Archive) Missing(ctx context.Context, q OutcomeQuery) ([]string, error) {
	var all outcomeGap
	for e, err := range a.entries(ctx, gapsFolder, &selection{since: q.Since}) {
		if err != nil {
			return nil, err
		}
		var g outcomeGap
		if err := json.Unmarshal(e.Data, &g); err != nil {
			return nil, a.corrupt(gapsFolder, err)
		}
		if q.Until.IsZero() || g.From.Before(q.Until) {
			all.add(g)
		}
	}
	if all.Count == 0 {
		return nil, nil
	}
	return []string{fmt.Sprintf("outcomes between %s and %s may be missing, because the archive did not accept %d outcomes of all jobs in time",
		all.From.UTC().Format(time.RFC3339), all.To.UTC().Format(time.RFC3339), all.Count)}, nil
}
