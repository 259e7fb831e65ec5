package step

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// TestAfterCompletionProperties applies the moves of TestStepProperties to jobs with an "after
// completion" schedule.
func TestAfterCompletionProperties(t *testing.T) {
	for seed := uint64(1); seed <= *games/10; seed++ {
		c := newCluster(gameTime)
		c.oracle = &completionOracle{}
		c.adapt = runAfterCompletion
		if trace, err := c.play(randomMoves(seed)); err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(trace, "\n"))
		}
	}
}

// runAfterCompletion gives a job an "after completion" schedule, and policies that allow it.
func runAfterCompletion(job *jobdef.Job) {
	interval := cmp.Or(job.FireSchedule().CompletionInterval(), job.FireSchedule().Period(), 10*clock.Minute)
	job.Schedule = jobtype.Schedule(schedule.AfterCompletion(interval.Duration()))
	if job.Overlap != jobtype.OverlapAllow {
		job.Overlap = jobtype.OverlapSkip
	}
	if job.Misfire.Mode == jobtype.MisfireAll {
		job.Misfire.Mode = jobtype.MisfireOnce
	}
}

// A completionOracle checks that a job with an "after completion" schedule is neither early nor
// late, and that it never stops.
type completionOracle struct {
	spec    *jobdef.Spec
	lastEnd clock.Micros // end of the latest run
}

func (o *completionOracle) removed() { *o = completionOracle{} }

func (o *completionOracle) wrote(before, next *State, ef *Effects, _ []Event, now clock.Micros, _ func(string) Liveness, _ func(string) bool) error {
	o.spec = ef.SpecOr(o.spec)
	for i := range ef.Ended {
		if ended := &ef.Ended[i]; ended.Session != "" || len(ended.Run.PastAttempts) > 0 {
			o.lastEnd = max(o.lastEnd, ended.End)
		}
	}
	if next.Mode == ModeDeleted {
		o.lastEnd = 0
	}
	if next.Mode != ModeEnabled {
		return nil
	}

	interval := o.spec.FireSchedule().CompletionInterval()
	active := 0
	for i := range next.Runs {
		run := &next.Runs[i]
		if !run.queuedManual() {
			active++
		}
		if !run.Manual() && before.find(run.Fire) == nil && run.Fire < o.lastEnd+interval {
			return fmt.Errorf("%s follows a run that ended at %s", clockText(run.Fire), clockText(o.lastEnd))
		}
	}

	mayEnd := !o.spec.NotAfter.IsZero() || o.spec.Exhausted(next.Claimed)
	latest := max(max(now, next.Last)+interval, clock.FromTime(o.spec.NotBefore)) + slack
	switch {
	case active > 0 && next.Cursor != 0:
		return fmt.Errorf("the job has the fire time %s during a run", clockText(next.Cursor))
	case active == 0 && next.Cursor == 0 && !mayEnd:
		return fmt.Errorf("the job has stopped at %s", clockText(now))
	case next.Cursor > latest && next.Skips == nil:
		return fmt.Errorf("the next fire time is %s at %s, which is too late", clockText(next.Cursor), clockText(now))
	}
	return nil
}
