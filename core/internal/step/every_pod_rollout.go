package step

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// maxPods is the maximum number of pods for one every_pod trigger. Each pod's run needs its own
// fire time, one microsecond apart. Scheduled triggers use the first half of a millisecond, and
// manual triggers use the second half.
const maxPods = 500

// A rollout is an every_pod trigger that has not started on all of its pods yet. A pod stays in the
// rollout while it is busy with an earlier run, or while the record has no room for another live
// run.
type rollout struct {
	Fire    clock.Micros        `json:"f"`
	Nominal clock.Micros        `json:"n"`
	Cause   jobtype.Cause       `json:"c"`
	Origin  *origin             `json:"-"`
	Params  jobtype.ParamValues `json:"-"`
	Pods    map[int]string      `json:"p"` // waiting sessions, keyed by their run's offset from Fire in microseconds
}

// Offsets returns the offsets of the waiting pods in ascending order.
func (o *rollout) Offsets() []int { return slices.Sorted(maps.Keys(o.Pods)) }

// Run returns the waiting run for the pod at the given offset.
func (o *rollout) Run(offset int) Run {
	return Run{Fire: o.Fire + clock.Micros(offset), Nominal: o.Nominal, Attempt: 1, Cause: o.Cause, Due: o.Fire, Origin: o.Origin, Params: o.Params}
}

// triggerOf returns the fire time that all runs of one every_pod trigger share.
func triggerOf(fire clock.Micros) clock.Micros { return fire - fire%maxPods }

// pods returns the sessions of the pods that can run the job. It returns nil when a client performs
// the step, because a client has no list of pods.
func (s *stepper) pods() []string {
	if s.podCache == nil && s.env.Self != "" {
		s.podCache = s.env.Pods(s.spec)
		if len(s.podCache) == 0 {
			s.podCache = []string{s.env.Self}
		}
	}
	return s.podCache
}

// available reports whether the overlap policy lets a pod start another run of the job.
func (s *stepper) available(pod string) bool {
	if s.spec.Overlap == jobtype.OverlapAllow {
		return true
	}
	for i := range s.state.Runs {
		if s.state.Runs[i].PodOf() == pod {
			return false
		}
	}
	return true
}

// requested reports whether a trigger is manual, downstream, backfilled or one-off. No later fire time
// makes up for such a trigger, so it must reach every pod.
func (s *stepper) requested(run *Run) bool { return run.Manual() || s.spec.MustRun() }

// waitsForBusyPods reports whether a trigger waits for a busy pod instead of being skipped on that
// pod. Requested triggers wait. So do fire times that were due before the live runs were claimed.
func (s *stepper) waitsForBusyPods(run *Run) bool {
	return s.requested(run) || run.Fire <= s.state.BusySince
}

// fanOut turns the waiting run at index i into one run per pod. A requested run keeps waiting if
// the list of pods may be older than the request (R26).
func (s *stepper) fanOut(i int) {
	first := s.state.Runs[i]
	if s.requested(&first) && s.env.PodsStale != nil && s.env.PodsStale(first.Fire) {
		s.effects.NeedsPods = true
		s.env.CanRun = false // later triggers must not overtake this run
		return
	}

	pods := slices.Clone(s.pods())
	if len(pods) > maxPods {
		problem := fmt.Sprintf("every_pod matches %d pods, and the limit is %d; split the job by pod labels", len(pods), maxPods)
		s.end(i, EndedRun{Kind: jobtype.Failed, End: s.env.Now, Error: problem})
		return
	}

	o := rollout{
		Fire:    first.Fire,
		Nominal: cmp.Or(first.Nominal, first.Fire),
		Cause:   first.Cause,
		Origin:  first.Origin,
		Params:  first.Params,
		Pods:    map[int]string{},
	}
	if o.Origin != nil && o.Origin.depth > 0 { // each pod's run is a branch of the cycle
		after := *o.Origin
		after.depth = splitBudget(after.depth-1, len(pods))
		o.Origin = &after
	}
	waits := s.waitsForBusyPods(&first)
	if k := slices.IndexFunc(pods, s.available); waits && k > 0 {
		pods[0], pods[k] = pods[k], pods[0] // the first pod's run is claimed immediately, so that pod must be available
	}

	if !waits && !slices.ContainsFunc(pods, s.available) {
		s.refundRun()
	}

	s.state.Runs[i] = o.Run(0)
	for k, pod := range pods {
		switch {
		case !waits && !s.available(pod):
			if k > 0 {
				i = s.addRun(o.Run(k))
			}
			s.end(i, EndedRun{Kind: jobtype.SkippedOverlap, Session: pod, End: s.env.Now})
		case k == 0:
			s.claimFor(i, pod)
		default:
			o.Pods[k] = pod
		}
	}
	if len(o.Pods) > 0 {
		s.state.Rollouts = append(slices.Clip(s.state.Rollouts), o)
		s.continueRollouts()
	}
}

// addRun appends r to the live runs, counts its fire time and returns its index.
func (s *stepper) addRun(r Run) int {
	s.state.Runs = append(s.state.Runs, r)
	s.state.Counts.Fires++
	s.effects.Changed = true
	return len(s.state.Runs) - 1
}

// takeWaiting calls take for each run that waits in a rollout, oldest first. It removes the runs
// for which take returns true.
func (s *stepper) takeWaiting(take func(r Run, pod string) bool) {
	var left []rollout
	for _, o := range s.state.Rollouts {
		o.Pods = maps.Clone(o.Pods)
		for _, k := range o.Offsets() {
			if take(o.Run(k), o.Pods[k]) {
				delete(o.Pods, k)
			}
		}
		if len(o.Pods) > 0 {
			left = append(left, o)
		}
	}
	s.state.Rollouts = left
}

// continueRollouts assigns runs to the waiting pods that can start one now.
func (s *stepper) continueRollouts() {
	if s.env.Free <= 0 || !s.env.CanRun { // the record stays due until a pod that can claim reads it
		return
	}
	s.takeWaiting(func(r Run, pod string) bool {
		switch {
		case !s.rolloutHasRoom() || !s.available(pod):
			return false
		case len(s.effects.Ended) >= storetype.MaxEntries || s.state.OutboxFull(s.spec): // no room for an outcome
			return false
		case s.env.Alive(pod) == Dead:
			s.end(s.addRun(r), EndedRun{Kind: jobtype.Lost, Session: pod, End: s.env.Now, Reason: "its pod stopped before the run could start"})
		case s.cordoned(pod):
			s.end(s.addRun(r), EndedRun{
				Kind:    jobtype.Cancelled,
				Session: pod,
				End:     s.env.Now,
				Reason:  "its pod was cordoned before the run could start",
			})
		default:
			s.claimFor(s.addRun(r), pod)
		}
		return true
	})
}

// cancelWaiting cancels the selected runs that wait in rollouts, and reports whether there were
// any.
func (s *stepper) cancelWaiting(reason string, selected func(*Run) bool) bool {
	before := len(s.effects.Ended)
	s.takeWaiting(func(r Run, pod string) bool {
		if !selected(&r) {
			return false
		}
		s.state.Counts.Fires++
		s.record(EndedRun{Run: r, Count: 1, Kind: jobtype.Cancelled, Session: pod, End: s.env.Now, Reason: reason})
		return true
	})
	return len(s.effects.Ended) > before
}

func anyRun(*Run) bool { return true }

// rolloutHasRoom reports whether the record has room for another pod's run. If there are more pods
// than simswitch.MaxLiveRuns, a quarter of that limit is kept free, so that the job still accepts
// manual and downstream runs.
func (s *stepper) rolloutHasRoom() bool {
	if len(s.state.Runs) >= simswitch.MaxLiveRuns {
		return false
	}
	return len(s.pods()) <= simswitch.MaxLiveRuns || s.claimedRuns() < simswitch.MaxLiveRuns*3/4
}

// waitingPods counts the runs in rollouts, and reports whether any of their pods is available.
func (s *stepper) waitingPods() (n int, available bool) {
	for i := range s.state.Rollouts {
		n += len(s.state.Rollouts[i].Pods)
		for _, pod := range s.state.Rollouts[i].Pods {
			available = available || s.available(pod)
		}
	}
	return n, available
}

// rolloutsFirst reports whether new triggers must wait for earlier ones to reach their pods.
func (s *stepper) rolloutsFirst() bool {
	n, available := s.waitingPods()
	return available || n >= simswitch.MaxLiveRuns
}

// waitsForPods reports whether a waiting run of an every_pod job cannot be claimed yet.
func (s *stepper) waitsForPods(run *Run) bool {
	if len(run.PastAttempts) > 0 { // a retry stays on its pod
		onSamePod := func(other Run) bool { return other.Owner() == run.PodOf() }
		return s.spec.Overlap != jobtype.OverlapAllow && slices.ContainsFunc(s.state.Runs, onSamePod)
	}
	if s.rolloutsFirst() {
		return true
	}
	return s.waitsForBusyPods(run) && s.pods() != nil && !slices.ContainsFunc(s.pods(), s.available)
}
