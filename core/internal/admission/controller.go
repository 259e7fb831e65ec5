package admission

import (
	"iter"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Verdict is a pod's decision about a due attempt that it is able to run (R46).
type Verdict uint8

// The verdicts. Those that start with Wait name the reason why the attempt must not start on this pod.
const (
	Start       Verdict = iota
	PreferOther         // another pod should take the attempt, but this one does after handoverWait
	WaitEjected
	WaitStuck
	WaitSuspect
)

// handoverWait is how long a pod leaves work to a better pod. It covers a heartbeat in each
// direction and a slow store.
const handoverWait = 3 * time.Second

// misfireMargin gives a pod's sweep a few chances to find a declined fire time before it is skipped.
const misfireMargin = clock.Second

// A Class holds the properties of a job that decide which pods can run it.
type Class struct{ Queue, Handler string }

// ClassOf returns the class of a job.
func ClassOf(spec *jobdef.Spec) Class { return Class{spec.QueueName(), spec.QualifiedHandler()} }

// Applies reports whether a job uses workers and could run on another pod instead. The attempts of
// all other jobs start without admission.
func Applies(spec *jobdef.Spec) bool { return spec.EveryPod == "" && spec.NeedsWorker() }

// An Attempt is the next or the current attempt of a run.
type Attempt struct {
	Spec      *jobdef.Spec
	Run       *step.Run     // the zero Run if the record has no run yet
	Due       clock.Micros  // of a job's fire time that has no run yet; otherwise 0
	Waited    time.Duration // how long the pod has left the attempt to the others
	JobFailed bool          // the job's previous run has failed
	Offered   bool          // another pod owns the task
	Isolated  bool          // the pod has stopped its other tasks for this attempt
}

// cannotWait reports whether the attempt could be dropped while the pod leaves it to the others.
func (a *Attempt) cannotWait(now clock.Micros) bool {
	skips := a.Due != 0 && a.Spec.Misfire.Mode == jobtype.MisfireSkip
	if skips && now+misfireMargin >= a.Due+a.Spec.MisfireThreshold(a.Due) {
		return true
	}
	return a.Spec.MissesDeadline(now + clock.FromDuration(handoverWait))
}

// A Controller admits the attempts of one pod. It is not safe for concurrent use.
type Controller struct {
	workers     Workers
	view        *fleet.View
	self        string
	ratedQueues map[string]bool

	stuck     stuckHandlers
	health    map[Class]*health // only of the classes that have failed recently
	suspects  suspects
	status    *Status
	advanceAt time.Duration
}

// New returns a Controller that knows no other pods yet.
func New(workers Workers) *Controller {
	return &Controller{workers: workers, stuck: stuckHandlers{local: &fleet.Stuck{}}, status: &Status{}}
}

// SetView passes a new view of the cluster, and the pod's own session.
func (c *Controller) SetView(view *fleet.View, self string) {
	c.view = view
	c.self = self
	c.stuck.elsewhere = stuckElsewhere(view, self)
	c.advanceAt = 0
}

// Admit decides whether the pod starts an attempt. The answer can change with each call of another
// method, and with time.
func (c *Controller) Admit(a *Attempt, now clock.Reading) Verdict {
	if !Applies(a.Spec) {
		return Start
	}
	if c.stuck.block(a.Spec, &c.workers) {
		return WaitStuck
	}
	if a.Run.Suspect() && !c.admitsSuspect(a) {
		c.noteWaitingSuspect(a.Spec.QueueName(), now.Mono)
		return WaitSuspect
	}

	verdict, h := Start, c.healthOf(a.Spec)
	if c.needsTrial(h, a.Spec, a.Run, now.Mono) && now.Mono < h.trialTime(a) {
		verdict = WaitEjected
	} else if a.Waited < handoverWait && (c.PrefersOther(a.Spec, a.Run) || c.passesGroupOn(a, h)) {
		verdict = PreferOther
	}
	if verdict != Start && a.cannotWait(now.Store) {
		return Start
	}
	return verdict
}

// PrefersOther reports whether a waiting run has last failed on this pod, and another pod can retry it.
// A failing pod counts only if this pod is failing too.
func (c *Controller) PrefersOther(spec *jobdef.Spec, run *step.Run) bool {
	if run.Claim != "" || !run.FailedLastOn(c.self) {
		return false
	}
	class, h := ClassOf(spec), c.healthOf(spec)
	for peer := range c.peers(class) {
		if h != nil && h.failing || !peer.Status.Fails(class.Queue, class.Handler) {
			return true
		}
	}
	return false
}

// passesGroupOn reports whether the pod owns a task whose group keeps failing here, and a healthy pod
// could take it. That pod does not pass it on again, so a group that fails everywhere is not delayed.
// The pod on which the run has last failed does not count, because each would wait for the other.
func (c *Controller) passesGroupOn(a *Attempt, h *health) bool {
	if h == nil || h.ejected() || a.Offered || !h.groups.isFailing(a.Spec.Group) || !a.Spec.WaitsInLane() {
		return false
	}
	class := ClassOf(a.Spec)
	for peer := range c.HealthyPeers(class) {
		if !isStalled(peer, class.Queue) && !a.Run.FailedLastOn(peer.ID) {
			return true
		}
	}
	return false
}

// peers returns the other pods that can take attempts of a class.
func (c *Controller) peers(class Class) iter.Seq[*fleet.Peer] {
	return func(yield func(*fleet.Peer) bool) {
		for peer := range c.view.Takers(class.Queue, class.Handler) {
			if peer.ID != c.self && !yield(peer) {
				return
			}
		}
	}
}

// HealthyPeers returns the other pods that can take attempts of a class, and are not failing in it.
func (c *Controller) HealthyPeers(class Class) iter.Seq[*fleet.Peer] {
	return func(yield func(*fleet.Peer) bool) {
		for peer := range c.peers(class) {
			if !peer.Status.Fails(class.Queue, class.Handler) && !yield(peer) {
				return
			}
		}
	}
}

// Claimed records that the pod is about to write the claim of a run.
func (c *Controller) Claimed(spec *jobdef.Spec, run *step.Run, now clock.Reading) {
	if !Applies(spec) {
		return
	}
	c.suspects.add(run, 0)
	if h := c.healthOf(spec); c.needsTrial(h, spec, run, now.Mono) {
		h.beginTrial(now.Mono)
		c.updateStatus()
	}
}

// advanceInterval is the shortest time between two checks of Advance under the same view.
const advanceInterval = 250 * time.Millisecond

// Advance applies the passage of time and the latest view. running yields each attempt that the pod
// is running, with the monotonic time of its claim.
func (c *Controller) Advance(now clock.Reading, running iter.Seq2[*jobdef.Spec, time.Duration]) {
	if len(c.health)+len(c.suspects.waiting) == 0 || now.Mono < c.advanceAt {
		return
	}
	c.advanceAt = now.Mono + advanceInterval
	c.creditLongAttempts(now.Mono, running)
	c.reviewHealth(now.Mono)
	c.suspects.forgetWaiting(now.Mono)
	c.updateStatus()
}
