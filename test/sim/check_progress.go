//go:build belfrysim

package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// progress is what a job's earlier runs pass on to a new attempt.
type progress struct {
	checkpoint string
	success    time.Time // latest fire time whose success was committed
}

// A save is a handler's call of SaveCheckpoint.
type save struct {
	token     uint64
	committed bool
}

// checkProgress checks that a checkpoint is changed only by an attempt that holds a claim (rule
// R30). It records the progress that the attempts claimed by this commit must see.
func (s *transition) checkProgress() {
	j := s.j
	reset := !s.known || s.old.Mode == "deleted" || s.new.Mode == "deleted"
	if reset {
		j.success = time.Time{}
	}
	replaced := s.new.Rev != s.old.Rev && j.job.Labels[labelDebounced] != "" // the next run has another payload
	if value := s.new.Checkpoint; value != s.old.Checkpoint && (value != "" || !reset && !replaced) {
		s.checkSaved(value)
	}
	j.everyPod = j.everyPod || j.job.EveryPod != ""
	for i := range s.old.Runs {
		r := &s.old.Runs[i]
		if o := s.outcome(r.Fire); o != nil && o.Kind == core.Succeeded && !reset && !r.Retired && !r.Backfill && r.Fire.After(j.success) {
			j.success = r.Fire
		}
	}
	for i := range s.new.Runs {
		if r := &s.new.Runs[i]; r.Claim != "" && !hasClaim(s.old.Runs, r.Token) {
			j.progress[r.Token] = progress{s.new.Checkpoint, j.success}
		}
	}
}

func hasClaim(runs []core.SimRun, token uint64) bool {
	return slices.ContainsFunc(runs, func(r core.SimRun) bool { return r.Claim != "" && r.Token == token && !r.Retired })
}

// checkSaved checks a commit that changes the checkpoint to value.
func (s *transition) checkSaved(value string) {
	switch by, old := s.j.saves[value], s.j.saves[s.old.Checkpoint]; {
	case by == nil:
		s.fail("checkpoint", "the checkpoint went from %q to %q, which no handler saved", s.old.Checkpoint, value)
	case !hasClaim(s.old.Runs, by.token):
		s.fail("checkpoint", "%q was saved by an attempt that has no claim", value)
	case old != nil && old.token > by.token:
		s.fail("checkpoint", "%q replaces %q, which a newer attempt saved", value, s.old.Checkpoint)
	default:
		by.committed = true
		s.c.tot.Checkpoints++
	}
}

// saving records that a handler is about to save a checkpoint. The returned function checks the
// result of the call.
func (c *checker) saving(x *activeRun, value string) func(error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	j, s := x.watch, &save{token: x.run.Token}
	j.saves[value] = s
	return func(err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.w.note(j.id, "%s saves the checkpoint %s: %v", x.pod.name, value, err)
		switch last := j.saves[j.state.Checkpoint]; {
		case err == nil && !s.committed:
			c.w.fail("checkpoint", j.id, "%q was acknowledged, but not committed", value)
		case errors.Is(err, core.ErrFenced) && !c.w.Weak && hasClaim(j.state.Runs, s.token) && j.state.Mode != "deleted" && (last == nil || last.token <= s.token):
			c.w.fail("checkpoint", j.id, "%q was refused, but its attempt holds the claim", value)
		}
	}
}

// checkProgressSeen checks the checkpoint and the last success that a handler receives. An attempt
// may see progress that was committed between its claim and its start.
func (c *checker) checkProgressSeen(x *activeRun) {
	run, j := &x.run, x.watch
	if !hasClaim(j.state.Runs, run.Token) {
		return // the job was re-created after the claim, which resets its progress
	}
	want := j.progress[run.Token]
	got := string(run.Checkpoint.Bytes())
	if seen, due := j.saves[got], j.saves[want.checkpoint]; got != want.checkpoint && got != j.state.Checkpoint && (seen == nil || !seen.committed || due != nil && seen.token < due.token) {
		c.w.fail("checkpoint", j.id, "%s attempt %d receives %q, but %q was committed when it was claimed", run.Trigger, run.Attempt, got, want.checkpoint)
	}
	if j.everyPod || j.job.IsTask() {
		return // the trigger of an every-pod job succeeds only when it has succeeded on all pods
	}
	if last := run.LastSuccess; last.Before(want.success) || !last.IsZero() && !j.succeeded[last.UnixMicro()] {
		c.w.fail("last success", j.id, "%s attempt %d receives %s, but the latest success is %s", run.Trigger, run.Attempt, stamp(last), stamp(want.success))
	}
}
