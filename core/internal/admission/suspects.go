package admission

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// Probation is how long a run must leave its pod alive before other runs stop waiting for it (R49).
const Probation = time.Minute

// longProbation applies to the small batches, so that a culprit which is slow to crash its pod also
// takes few runs to their last attempt.
const longProbation = 5 * Probation

// waitingMemory is longer than the interval at which a pod asks again about a waiting suspect.
const waitingMemory = 5 * time.Second

// suspects counts the pod's runs that were present at repeated crashes.
type suspects struct {
	claimed      int
	lastAttempts int
	large, small int // the runs on probation in each batch

	waiting map[string]time.Duration // when a suspect was last declined, by queue
}

// A batch is a set of suspects that may share a pod. Each further crash moves a run to a smaller one.
type batch uint8

const (
	noBatch batch = iota
	largeBatch
	smallBatch
	lastAttempt
)

func batchOf(run *step.Run) batch {
	switch {
	case !run.Suspect():
		return noBatch
	case run.LastChance():
		return lastAttempt
	case run.Takeovers == step.SuspectTakeovers:
		return largeBatch
	}
	return smallBatch
}

// batchSizes returns how many runs of each batch can be on probation together.
func (w *Workers) batchSizes() (large, small int) {
	large = max(4, w.Total/8)
	return large, int(math.Sqrt(float64(large)))
}

// add counts a claimed run of the given age.
func (s *suspects) add(run *step.Run, age time.Duration) {
	switch batchOf(run) {
	case noBatch:
		return
	case largeBatch:
		if age < Probation {
			s.large++
		}
	case smallBatch:
		if age < longProbation {
			s.small++
		}
	case lastAttempt:
		s.lastAttempts++
	}
	s.claimed++
}

// SetSuspects replaces the claimed runs that the Controller has counted. Runs that are not suspects are
// ignored.
func (c *Controller) SetSuspects(claimed iter.Seq[*step.Run], now clock.Reading) {
	c.suspects = suspects{waiting: c.suspects.waiting}
	for run := range claimed {
		c.suspects.add(run, (now.Store - run.At).Duration())
	}
}

func (c *Controller) admitsSuspect(a *Attempt) bool {
	s := &c.suspects
	large, small := c.workers.batchSizes()
	switch batch := batchOf(a.Run); {
	case s.lastAttempts > 0:
		return false
	case batch == largeBatch:
		return s.large < large
	case batch == smallBatch:
		return s.small < small
	}
	// Without this wait, every pod that sees an overdue last attempt would stop its other tasks.
	awaitsPeer := c.NeedsIsolation(a.Spec, a.Run) && !a.Isolated && c.IsolatingPeer(a.Spec) != ""
	return s.claimed == 0 && !awaitsPeer
}

// NeedsIsolation reports whether the pod must run no other task at the start of an attempt. That
// applies to the rerun of a task that one more crash would end. Its retries and snoozes are exempt,
// because they can repeat without end.
func (c *Controller) NeedsIsolation(spec *jobdef.Spec, run *step.Run) bool {
	if batchOf(run) != lastAttempt || !spec.WaitsInLane() {
		return false
	}
	past := run.PastAttempts
	return len(past) == 0 || past[len(past)-1].Kind == jobtype.Lost
}

// IsolatingPeer returns the lowest session of the other pods that could run a task but are isolating
// a last attempt, or "" if there is none.
func (c *Controller) IsolatingPeer(spec *jobdef.Spec) (lowest string) {
	for peer := range c.peers(ClassOf(spec)) {
		if peer.Status.Isolating {
			lowest = min(cmp.Or(lowest, peer.ID), peer.ID)
		}
	}
	return lowest
}

// noteWaitingSuspect has the next Advance add a queue to the status.
func (c *Controller) noteWaitingSuspect(queue string, now time.Duration) {
	c.suspects.waiting = lazymap.Set(c.suspects.waiting, queue, now)
}

func (s *suspects) forgetWaiting(now time.Duration) {
	maps.DeleteFunc(s.waiting, func(_ string, declined time.Duration) bool { return now-declined >= waitingMemory })
}
