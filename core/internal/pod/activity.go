package pod

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

const (
	activityMemory  = 120 * clock.Minute // longer than the default delay between two retries
	lateStartMemory = 15 * clock.Minute
	clearedMemory   = 10 * clock.Minute // how long a class is published after it has stopped failing
	maxActivities   = 32                // in one heartbeat
	maxFailedTasks  = 4
	durationWindow  = 100 // successes; counting them instead of time remembers the long tasks of a nightly batch
)

// An activityLog collects the facts about recent attempts that health checks need, and that the store
// does not show. Scheduling never reads it.
type activityLog struct {
	byClass   map[fleet.ActivityClass]*activity
	published atomic.Pointer[[]fleet.Activity]
}

type activity struct {
	fleet.Activity

	startedLate clock.Micros // when a task last started after a wait
	works       bool         // the latest attempt has succeeded
	crashed     clock.Micros // when Crasher was lost
	freshGroup  string       // of the latest fresh failure
	durations   recentDurations
}

// recentDurations tracks the longest attempt in the current and in the previous durationWindow.
type recentDurations struct {
	current, previous clock.Micros
	count             int // in the current window
}

func (d *recentDurations) add(duration clock.Micros) {
	if d.count == durationWindow {
		*d = recentDurations{previous: d.current}
	}
	d.count++
	d.current = max(d.current, duration)
}

func (d *recentDurations) longest() clock.Micros { return max(d.current, d.previous) }

func activityClassOf(spec *jobdef.Spec) fleet.ActivityClass {
	return fleet.ActivityClass{Queue: spec.QueueName(), Handler: spec.HandlerName(), Tasks: spec.IsTask()}
}

func (l *activityLog) of(spec *jobdef.Spec) *activity {
	class := activityClassOf(spec)
	a := l.byClass[class]
	if a == nil {
		a = &activity{ActivityClass: class}
		l.byClass = lazymap.Set(l.byClass, class, a)
	}
	return a
}

func (l *activityLog) noteTaskStart(spec *jobdef.Spec, due, now clock.Micros) {
	a := l.of(spec)
	a.Started = now
	if (now - due).Duration() >= fleet.OverdueAfter {
		a.startedLate = now
	}
}

// noteResult records the end of an attempt.
func (l *activityLog) noteResult(held *heldRun, event *step.Event) {
	if !admission.Applies(held.Spec) {
		return
	}
	a := l.of(held.Spec)
	if event.Kind == jobtype.Failed || event.Kind == jobtype.TimedOut {
		a.noteFailure(held, event)
	}
	if event.Kind != jobtype.Succeeded {
		return
	}

	if !a.works {
		a.endStreak(event.At)
	}
	a.works = true
	a.Succeeded = event.At
	a.durations.add(event.At - event.Started)
	a.WorkingSince = cmp.Or(a.WorkingSince, event.Started)
}

func (a *activity) endStreak(now clock.Micros) {
	a.Streak = fleet.Streak{}
	a.freshGroup = ""
	a.Cleared = now
}

// noteCordon forgets the pod's failures, because the uncordon will declare the pod repaired.
func (l *activityLog) noteCordon(now clock.Micros) {
	for _, a := range l.byClass {
		if a.Streak.Count > 0 {
			a.endStreak(now)
		}
	}
}

func (a *activity) noteFailure(held *heldRun, event *step.Event) {
	spec, streak := held.Spec, &a.Streak
	a.works = false
	streak.Count++
	streak.First = cmp.Or(streak.First, event.At)
	streak.Last = event.At
	if streak.Count >= admission.FailingAfter {
		a.WorkingSince = 0
	}

	failedBefore := held.Run.Attempt > 1 || held.job.PreviousRunFailed()
	if sameGroup := spec.Group != "" && spec.Group == a.freshGroup; !failedBefore && !sameGroup {
		streak.Fresh++
		streak.LastFresh = cmp.Or(event.Started, event.At)
		a.freshGroup = spec.Group
	}

	if a.Tasks {
		others := slices.DeleteFunc(slices.Clone(streak.Tasks), func(t fleet.FailedTask) bool { return t.ID == spec.ID })
		slices.SortFunc(others, func(x, y fleet.FailedTask) int { return cmp.Compare(y.Since, x.Since) })
		latest := fleet.FailedTask{ID: spec.ID, Since: failingSince(held, event.At)}
		streak.Tasks = slices.Insert(others[:min(len(others), maxFailedTasks-1)], 0, latest)
	}
}

// failingSince returns the end of a run's first attempt, or its due time if the record has dropped
// that attempt.
func failingSince(held *heldRun, now clock.Micros) clock.Micros {
	switch past := held.Run.PastAttempts; {
	case held.Run.Attempt == 1:
		return now
	case len(past) > 0 && past[0].Attempt == 1:
		return past[0].End
	}
	return held.Run.Fire
}

// noteOutcome remembers a task that was lost because its pods kept dying (R49).
func (l *activityLog) noteOutcome(spec *jobdef.Spec, outcome *step.EndedRun) {
	if outcome.Kind == jobtype.Lost && outcome.Run.LastChance() && spec.IsTask() {
		a := l.of(spec)
		a.Crasher = spec.ID
		a.crashed = outcome.End
	}
}

// publish selects the classes for the next heartbeats. A pod publishes a class only while tasks wait, some
// pod has failures, or the class has just begun to work, so the heartbeats of a healthy cluster stay small.
func (l *activityLog) publish(view *fleet.View, runs heldRuns, backlog bool, now clock.Micros) {
	var failing map[fleet.ActivityClass]bool
	for _, peer := range view.All {
		for i := range peer.Status.Activity {
			if a := &peer.Status.Activity[i]; a.Streak.Count > 0 {
				failing = lazymap.Set(failing, a.ActivityClass, true)
			}
		}
	}

	var list []fleet.Activity
	var running map[fleet.ActivityClass]bool
	for _, held := range runs {
		running = lazymap.Set(running, activityClassOf(held.Spec), true)
	}
	for class, a := range l.byClass {
		if now-a.Streak.Last > activityMemory {
			a.Streak = fleet.Streak{}
		}
		if now-a.crashed > activityMemory {
			a.Crasher = ""
		}
		a.Longest = 0
		if running[class] {
			a.Longest = a.durations.longest()
		}
		tasksWait := class.Tasks && (backlog || now-a.startedLate < max(lateStartMemory, 2*a.Longest))
		if tasksWait || failing[class] || a.Streak.Count > 0 || a.Crasher != "" || now-a.Cleared < clearedMemory {
			list = append(list, a.Activity)
		}
	}
	slices.SortFunc(list, func(a, b fleet.Activity) int {
		return cmp.Or(
			cmp.Compare(urgency(&b, failing), urgency(&a, failing)),
			cmp.Compare(max(b.Started, b.Succeeded, b.Streak.Last), max(a.Started, a.Succeeded, a.Streak.Last)),
		)
	})
	l.published.Store(new(list[:min(len(list), maxActivities)]))
}

// urgency keeps the healthy classes from pushing the failing ones out of a heartbeat.
func urgency(a *fleet.Activity, failingOnPeers map[fleet.ActivityClass]bool) int {
	if a.Streak.Count > 0 || a.Crasher != "" || failingOnPeers[a.ActivityClass] {
		return 1
	}
	return 0
}
