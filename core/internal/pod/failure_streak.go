package pod

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// failingAfter is the number of consecutive failures from which a handler counts as failing on a
// pod (R47).
const failingAfter = 3

// The pause between two trials doubles within these limits.
const (
	firstTrialPause    = 5 * time.Second
	maxHelpTrialPause  = 30 * time.Second
	maxRetryTrialPause = 5 * time.Minute // longer, because the same run can be picked every time
)

// failureStreaks tracks the handlers whose latest attempts on this pod have failed.
type failureStreaks struct {
	byHandler map[string]*failureStreak
	failing   []string // heartbeats share the slice, so it is replaced instead of modified
}

// A failureStreak lasts until the handler succeeds. A failing pod may have no work of its own with
// which to end the streak, so it occasionally takes one other attempt as a trial.
type failureStreak struct {
	failures int
	source   string // the group, or else the job, that has caused all failures; "" if there are several

	help  trials // of first attempts from other pods' shares
	retry trials

	peerActive map[string]time.Duration // when a healthy pod was last seen taking work, by queue
}

// trials grants one exception at a time, at growing intervals.
type trials struct {
	pause, maxPause time.Duration
	next            time.Duration
	job             string // has the current trial
}

// grant reports whether a job has the trial, and begins one if it is due.
func (t *trials) grant(job string, now time.Duration) bool {
	if now >= t.next {
		t.pause = min(2*t.pause, t.maxPause)
		t.next = now + t.pause
		t.job = job
	}
	return t.job == job
}

// observe records the result of an attempt.
func (f *failureStreaks) observe(spec *jobdef.Spec, kind step.OutcomeKind, now time.Duration) {
	handler := spec.QualifiedHandler()
	streak := f.byHandler[handler]
	if kind == step.Succeeded && streak != nil {
		delete(f.byHandler, handler)
		f.failing = slices.DeleteFunc(slices.Clone(f.failing), func(other string) bool { return other == handler })
	}
	if kind != step.Failed && kind != step.TimedOut {
		return
	}

	source := cmp.Or(spec.Group, spec.ID)
	if streak == nil {
		streak = &failureStreak{source: source}
		f.byHandler = lazymap.Set(f.byHandler, handler, streak)
	}
	if streak.source != source {
		streak.source = ""
	}
	if streak.retry.job == spec.ID {
		streak.retry.job = ""
	}
	streak.failures++
	if streak.failures == failingAfter {
		streak.help = trials{pause: firstTrialPause, maxPause: maxHelpTrialPause, next: now + firstTrialPause}
		streak.retry = trials{pause: firstTrialPause, maxPause: maxRetryTrialPause, next: now + firstTrialPause}
		f.failing = append(slices.Clip(f.failing), handler)
	}
}

func (f *failureStreaks) fails(handler string) bool { return slices.Contains(f.failing, handler) }

// predictsFailure reports whether a first attempt is likely to fail on this pod. The failures of a
// single group or job say nothing about other work.
func (f *failureStreaks) predictsFailure(handler, group, job string) bool {
	if !f.fails(handler) {
		return false
	}
	source := f.byHandler[handler].source
	return source == "" || source == cmp.Or(group, job)
}
