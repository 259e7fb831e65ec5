package pod

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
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
	list    []asideTask // oldest first; includes tasks that have returned since the latest check
	checkAt time.Duration
}

type asideTask struct {
	*dispatch.Task

	since     time.Duration
	spec      *jobdef.Spec // without the payload; nil if the pod cannot decode it
	run       step.Run
	jobFailed bool
}

func (a *asideTasks) add(task asideTask) {
	task.since = task.Since()
	a.list = append(a.list, task)
}

func (a asideTask) returned() bool { return a.Stage() != dispatch.Aside || a.Since() != a.since }

// admitTurn reports whether a loaded task can be claimed now. If not, it moves the turn on.
func (pod *Pod) admitTurn(job *heldJob, now clock.Reading) bool {
	t := job.turn
	var run step.Run
	if runs := job.state.Runs; len(runs) > 0 && runs[0].Claim == "" { // a claimed run must first be recovered; see declinesTakeover
		run = runs[0]
	}
	jobFailed := job.previousRunFailed()
	verdict := pod.verdictOn(t, job.spec, &run, jobFailed, now)
	if verdict == admission.Start || verdict == admission.PreferOther && pod.lanes.Count(dispatch.Aside) >= maxAsideByChoice {
		return !pod.isolate(job, &run, now)
	}
	spec := withoutPayload(job.spec)
	if firstAttempt := len(job.state.Runs) == 0 || job.state.Runs[0].Fresh(); firstAttempt && verdict != admission.WaitStuck {
		pod.lanes.PassOn(t, pod.takerOf(spec, &run))
	} else {
		pod.lanes.SetAside(t, pod.takerOf(spec, &run))
	}
	pod.lanes.aside.add(asideTask{Task: t, spec: spec, run: run, jobFailed: jobFailed})
	return false
}

func (pod *Pod) verdictOn(t *dispatch.Task, spec *jobdef.Spec, run *step.Run, jobFailed bool, now clock.Reading) admission.Verdict {
	return pod.admission.Admit(&admission.Attempt{
		Spec:      spec,
		Run:       run,
		Waited:    pod.timeLeftToOthers(t, spec, run, now),
		JobFailed: jobFailed,
		Offered:   t.Guest(),
		Isolated:  pod.admission.isolation.turn == t,
	}, now)
}

// timeLeftToOthers returns how long the other pods have had the chance to take an attempt. For an
// offer while all of them are busy, that includes the wait before the offer, because the tasks of a
// serial lane are offered one at a time and would each wait anew.
func (pod *Pod) timeLeftToOthers(t *dispatch.Task, spec *jobdef.Spec, run *step.Run, now clock.Reading) time.Duration {
	if t.Guest() && run.Attempt > 1 && !pod.lanes.owners.shareOf(spec.QueueName(), spec.QualifiedHandler()).HasCapacity {
		return (now.Store - run.Due).Duration()
	}
	return now.Mono - t.FirstTurn()
}

// setAside sets aside a task that the pod cannot claim for a reason other than admission. spec may be nil.
func (pod *Pod) setAside(t *dispatch.Task, spec *jobdef.Spec) {
	taker := ""
	if spec != nil {
		taker = pod.takerOf(spec, &step.Run{})
	}
	pod.lanes.SetAside(t, taker)
	pod.lanes.aside.add(asideTask{Task: t, spec: spec})
}

// checkAside returns the tasks that the pod now admits to their lanes.
func (pod *Pod) checkAside(now clock.Reading) {
	aside := &pod.lanes.aside
	if len(aside.list) == 0 || now.Mono < aside.checkAt {
		return
	}
	aside.checkAt = now.Mono + asideCheckInterval

	var returned []int // the takeovers of the returned suspects; a second one of a batch could be set aside again
	for i := range aside.list {
		switch a := &aside.list[i]; {
		case a.returned():
		case now.Mono-a.since >= maxAsideTime:
			pod.lanes.Cancel(a.Task)
		case a.spec == nil, slices.Contains(returned, a.run.Takeovers):
		case pod.verdictOn(a.Task, a.spec, &a.run, a.jobFailed, now) == admission.Start:
			if a.run.Suspect() {
				returned = append(returned, a.run.Takeovers)
			}
			pod.lanes.Cancel(a.Task)
		}
	}
	aside.list = slices.DeleteFunc(aside.list, asideTask.returned)
}
