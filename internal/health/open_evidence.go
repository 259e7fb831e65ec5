package health

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
)

// podAbsence is how long a pod may be absent before it counts as removed, and its problems with it.
const podAbsence = 2 * time.Minute

// An evidence reports whether an open problem has ended, provided that the rules no longer find it.
type evidence func(c *Cluster, o *admin.OpenProblem) bool

// evidenceOf returns nil for a kind whose absence proves that it has ended.
func evidenceOf(kind Kind) evidence {
	switch kind { //nolint:exhaustive // the other kinds follow from stored facts
	case TasksFailing:
		return (*Cluster).handlerWorks
	case TaskCrashes:
		return (*Cluster).exampleIsResolved
	case TasksStalled:
		return (*Cluster).tasksMove
	case TasksGrowing:
		return (*Cluster).backlogShrinks
	case PodFailing:
		return onPod((*Cluster).podWorks)
	case PodConfig, PodClock, Upgrading:
		return onPod((*Cluster).podHasReported)
	case Archive:
		return onPod((*Cluster).archiveIsTested)
	case StoreSpace, StoreSetting:
		return (*Cluster).storeIsFullyChecked
	}
	return nil
}

// needsEvidence reports whether p must be stored as an open problem.
func needsEvidence(p *Problem) bool {
	return evidenceOf(p.Kind) != nil && (p.IsSevere() || p.Kind == StoreSpace || p.Kind == TasksFailing)
}

func (c *Cluster) hasEnded(o *admin.OpenProblem) bool {
	ended := evidenceOf(Kind(o.Kind))
	return ended == nil || ended(c, o)
}

// exampleIsResolved reports whether the problem's task has succeeded, or was cancelled or deleted.
func (c *Cluster) exampleIsResolved(o *admin.OpenProblem) bool {
	task, known := c.tasks[o.Task]
	return known && (task == nil || task.Done() && !explain.TaskFailed(task))
}

func (c *Cluster) handlerWorks(o *admin.OpenProblem) bool {
	succeeded := func(a admin.Activity) bool {
		return a.Tasks && a.Queue == o.Queue && a.Handler == o.Handler && a.Succeeded.After(o.Since)
	}
	return c.exampleIsResolved(o) || slices.ContainsFunc(c.Survey.Activity, succeeded)
}

// tasksMove needs a success, because a restarted pod also starts the tasks that will hang again.
func (c *Cluster) tasksMove(o *admin.OpenProblem) bool {
	if blocksGroup := o.Subject == o.Task; blocksGroup {
		task, known := c.tasks[o.Task]
		return known && (task == nil || task.Done() || task.Paused == nil && !isRepeated(task))
	}
	// The check that found the stall may have run between two long tasks, before a heartbeat showed the first one's success.
	reportedUntil := o.Seen.Add(-Silence)
	succeeded := func(a admin.Activity) bool {
		pod := PodOf(c.Pods, a.Session)
		return a.Tasks && a.Queue == o.Queue && a.Succeeded.After(reportedUntil) && pod != nil && pod.Serves(o.Queue, o.Handler)
	}
	return c.backlogIsBelow(o, 1) || slices.ContainsFunc(c.Survey.Activity, succeeded)
}

func isRepeated(task *core.JobStatus) bool {
	return slices.ContainsFunc(task.Pending, func(r core.RunStatus) bool { return r.Attempt > 1 })
}

func (c *Cluster) backlogShrinks(o *admin.OpenProblem) bool { return c.backlogIsBelow(o, o.Count) }

// backlogIsBelow reports false during a hold, in which no task is overdue.
func (c *Cluster) backlogIsBelow(o *admin.OpenProblem, count int) bool {
	if b := c.backlogOf(o); b != nil {
		return b.Count < count
	}
	return !c.OnHold(&core.Job{Queue: o.Queue, Handler: o.Handler})
}

func (c *Cluster) backlogOf(o *admin.OpenProblem) *Backlog {
	for _, b := range c.Backlogs() {
		if TasksName(b.Oldest) == o.Subject {
			return &b
		}
	}
	return nil
}

// onPod returns evidence that only the live pod with the problem's name can give.
func onPod(ended func(*Cluster, *admin.OpenProblem, *core.Pod) bool) evidence {
	return func(c *Cluster, o *admin.OpenProblem) bool {
		if pod := c.podNamed(o.Pod); pod != nil {
			return isLive(pod, c.Now) && ended(c, o, pod)
		}
		return !o.Absent.IsZero() && c.Now.Sub(o.Absent) > podAbsence
	}
}

// awaitsPod reports whether the problem's pod may be restarting. An unfinished upgrade names no pod, so
// it always waits for the older pods to return.
func (c *Cluster) awaitsPod(o *admin.OpenProblem) bool {
	return (o.Pod != "" || Kind(o.Kind) == Upgrading) && c.podNamed(o.Pod) == nil
}

// podNamed returns the pod with that name that has sent the latest heartbeat, or nil.
func (c *Cluster) podNamed(name string) (latest *core.Pod) {
	for i := range c.Pods {
		if p := &c.Pods[i]; p.Name == name && (latest == nil || p.Beat.After(latest.Beat)) {
			latest = p
		}
	}
	return latest
}

// podWorks reports whether a success or a cordon has ended the pod's failures, or the pod no longer
// runs that handler.
func (c *Cluster) podWorks(o *admin.OpenProblem, pod *core.Pod) bool {
	cleared := func(a admin.Activity) bool {
		if a.Session != pod.Session || a.Queue != o.Queue || a.Handler != o.Handler || a.Tasks != o.Tasks {
			return false
		}
		return a.Succeeded.After(o.Since) || a.Cleared.After(o.Since)
	}
	return pod.Cordoned || !pod.Serves(o.Queue, o.Handler) || slices.ContainsFunc(c.Survey.Activity, cleared)
}

// podHasReported reports whether the pod has run for long enough to show the problem in its heartbeats.
func (c *Cluster) podHasReported(_ *admin.OpenProblem, pod *core.Pod) bool {
	return c.Now.Sub(pod.Started) > Silence
}

func (*Cluster) archiveIsTested(_ *admin.OpenProblem, pod *core.Pod) bool {
	return pod.Archive == nil || !pod.Archive.Untested
}

// storeIsFullyChecked reports false while a member is missing, because the problem may be that member's.
func (c *Cluster) storeIsFullyChecked(*admin.OpenProblem) bool {
	lacksMember := func(f core.Finding) bool { return f.Topic == core.TopicMembers }
	return !c.StoreUnread && !slices.ContainsFunc(c.Store.Findings, lacksMember)
}
