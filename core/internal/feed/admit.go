package feed

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A task that the pod does not admit is set aside, and the task dispatcher offers it to the others (R46).

const (
	// Beyond maxAsideByChoice tasks, the pod runs a task for which it only prefers another pod.
	maxAsideByChoice = 256

	asideCheckInterval = 250 * time.Millisecond
	maxAsideTime       = 30 * time.Second // then the task is loaded again, because it may be gone
)

// asideTasks holds what the pod needs to decide about the tasks again without a read.
type asideTasks struct {
	list    []candidate // oldest first; includes tasks that have returned since the latest check
	checkAt time.Duration
}

// A candidate is a task with its next attempt.
type candidate struct {
	*dispatch.Task

	spec      *jobdef.Spec // nil if the pod cannot decode it
	run       step.Run
	jobFailed bool
	asideAt   time.Duration
}

func (c candidate) returned() bool { return c.Stage() != dispatch.Aside || c.Since() != c.asideAt }

// Admit reports whether a loaded task can be claimed now. If not, it moves the turn on.
func (f *Feed) Admit(t *dispatch.Task, job *finder.Job) bool {
	c := candidate{Task: t, spec: job.Spec, jobFailed: job.PreviousRunFailed()}
	runs := job.State.Runs
	if len(runs) > 0 && runs[0].Claim == "" { // a claimed run must first be recovered
		c.run = runs[0]
	}

	switch verdict := f.verdictOn(&c); {
	case verdict == admission.Start, verdict == admission.PreferOther && f.Count(dispatch.Aside) >= maxAsideByChoice:
		return !f.isolate(&c)
	case (len(runs) == 0 || runs[0].Fresh()) && verdict != admission.WaitStuck:
		f.setAside(c, f.PassOn)
	default:
		f.setAside(c, f.SetAside)
	}
	return false
}

// Reject sets aside a task that the pod cannot claim for a reason other than admission. spec may be nil.
func (f *Feed) Reject(t *dispatch.Task, spec *jobdef.Spec) {
	f.setAside(candidate{Task: t, spec: spec}, f.SetAside)
}

func (f *Feed) setAside(c candidate, move func(t *dispatch.Task, taker string)) {
	taker := ""
	if c.spec != nil {
		c.spec = WithoutPayload(c.spec)
		taker = f.TakerOf(c.spec, &c.run)
	}
	move(c.Task, taker)
	c.asideAt = c.Since()
	f.aside.list = append(f.aside.list, c)
}

// WithoutPayload returns a copy of a definition from which no run can be claimed.
func WithoutPayload(spec *jobdef.Spec) *jobdef.Spec {
	short := *spec
	short.Payload = jobtype.Payload{}
	short.Rev = 0
	return &short
}

// TakerOf returns the session to which this pod leaves a run, or "" if there is none.
func (f *Feed) TakerOf(spec *jobdef.Spec, run *step.Run) string {
	return f.owners.view.TakerOf(&fleet.Handover{
		From:     f.scope.Session,
		Queue:    spec.QueueName(),
		Handler:  spec.QualifiedHandler(),
		Group:    spec.Group,
		Key:      keyspace.JobPrefix + spec.ID,
		FailedOn: run.FailedOn(),
	})
}

func (f *Feed) verdictOn(c *candidate) admission.Verdict {
	// While all pods are busy, the time that they have had for an offered retry includes the wait before the
	// offer, because the tasks of a serial lane are offered one at a time and would each wait anew.
	waited := f.now.Mono - c.FirstTurn()
	if c.Guest() && c.run.Attempt > 1 && !f.owners.shareOf(c.spec.QueueName(), c.spec.QualifiedHandler()).HasCapacity {
		waited = (f.now.Store - c.run.Due).Duration()
	}
	return f.config.Admission.Admit(&admission.Attempt{
		Spec:      c.spec,
		Run:       &c.run,
		Waited:    waited,
		JobFailed: c.jobFailed,
		Offered:   c.Guest(),
		Isolated:  f.isolation.turn == c.Task,
	}, f.now)
}

// Reconsider makes the next call of Readmit check the tasks at once.
func (f *Feed) Reconsider() { f.aside.checkAt = 0 }

// Readmit continues or ends an isolation, and returns the tasks that the pod now admits to their lanes.
func (f *Feed) Readmit() {
	f.checkIsolation()
	aside := &f.aside
	if len(aside.list) == 0 || f.now.Mono < aside.checkAt {
		return
	}
	aside.checkAt = f.now.Mono + asideCheckInterval

	var returned []int // the takeovers of the returned suspects; a second one of a batch could be set aside again
	for i := range aside.list {
		switch c := &aside.list[i]; {
		case c.returned():
		case f.now.Mono-c.asideAt >= maxAsideTime:
			f.Cancel(c.Task)
		case c.spec == nil, slices.Contains(returned, c.run.Takeovers):
		case f.verdictOn(c) == admission.Start:
			if c.run.Suspect() {
				returned = append(returned, c.run.Takeovers)
			}
			f.Cancel(c.Task)
		}
	}
	aside.list = slices.DeleteFunc(aside.list, candidate.returned)
}

// An isolation gives the pod to the last attempt of a task (R49). The task keeps its worker, and no
// other turn begins.
type isolation struct {
	turn     *dispatch.Task // nil if the pod isolates no task
	spec     *jobdef.Spec
	draining bool // the turn waits for the other tasks to end
}

// Isolating reports whether one task has the pod for itself.
func (f *Feed) Isolating() bool { return f.isolation.turn != nil }

// isolate reports whether a task cannot be claimed now because a last attempt needs the pod for
// itself. That attempt waits for the running tasks, and any other task returns to its lane.
func (f *Feed) isolate(c *candidate) bool {
	switch current := &f.isolation; {
	case current.turn == nil && f.config.Admission.NeedsIsolation(c.spec, &c.run):
		*current = isolation{turn: c.Task, spec: c.spec, draining: f.hasTasksOnProbation()}
		if !current.draining {
			return false
		}
		f.Hold(c.Task)
	case current.turn == nil || current.turn == c.Task:
		return false
	default:
		f.Cancel(c.Task)
	}
	return true
}

func (f *Feed) checkIsolation() {
	current := &f.isolation
	switch t := current.turn; {
	case t == nil:
	case current.draining && t.Stage() == dispatch.Held:
		if peer := f.config.Admission.IsolatingPeer(current.spec); peer != "" && peer < f.scope.Session { // both began at once
			f.Cancel(t)
			*current = isolation{}
		} else if !f.onProbation(t) || !f.hasTasksOnProbation() {
			current.draining = false
			f.Grant(t)
		}
	case !t.Stage().HasWorker(), !f.onProbation(t):
		*current = isolation{}
	}
}

func (f *Feed) onProbation(t *dispatch.Task) bool { return f.now.Mono-t.Since() < admission.Probation }

// hasTasksOnProbation reports whether a task other than the isolated one has started recently or is
// about to start.
func (f *Feed) hasTasksOnProbation() bool {
	for t := range f.config.Claimed {
		if f.onProbation(t) {
			return true
		}
	}
	return f.Count(dispatch.Claiming) > 0
}
