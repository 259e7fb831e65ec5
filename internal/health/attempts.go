package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
)

// Thresholds for attempts that keep failing, although they may have retries left.
const (
	failingFor      = 30 * time.Second // shorter outages are left to the retries
	failingAttempts = 3
	severeAttempts  = 5                // fewer failures in a row happen by chance, and span minutes in a slow queue
	failingTasks    = 3                // fewer tasks may just have bad payloads
	longOutage      = 15 * time.Minute // after which it is enough that the tasks are several, or block an ordered group
	failedLately    = 15 * time.Minute // how long a task without retries left remains evidence
	podFailures     = 5                // fresh failures in a row that single out a pod
)

// activityByClass returns the activity of the live pods, in one list for each queue and handler.
func (c *Cluster) activityByClass() (classes [][]*admin.Activity) {
	type class struct {
		queue, handler string
		tasks          bool
	}
	index := map[class]int{}
	for i := range c.Survey.Activity {
		a := &c.Survey.Activity[i]
		if pod := PodOf(c.Pods, a.Session); pod == nil || !isLive(pod, c.Now) {
			continue
		}
		key := class{a.Queue, a.Handler, a.Tasks}
		if _, known := index[key]; !known {
			index[key] = len(classes)
			classes = append(classes, nil)
		}
		classes[index[key]] = append(classes[index[key]], a)
	}
	return classes
}

// An outage is a period in which every attempt of the tasks with one queue and handler has failed.
type outage struct {
	since    time.Time
	attempts int
	tasks    []admin.FailingTask // starting with the latest failure
	newTasks int                 // those whose first failure came after the last success
}

// maxExamples limits the tasks that are read for one outage.
const maxExamples = 4

// examples returns the IDs of some tasks that the caller may see.
func (o *outage) examples() (ids []string) {
	for _, task := range o.tasks {
		if task.ID != "" && len(ids) < maxExamples {
			ids = append(ids, task.ID)
		}
	}
	return ids
}

// add adds a task, unless another pod has named it already.
func (o *outage) add(task admin.FailingTask, lastSuccess time.Time) {
	same := func(other admin.FailingTask) bool {
		return other.ID == task.ID && (task.ID != "" || other.Since.Equal(task.Since))
	}
	if slices.ContainsFunc(o.tasks, same) {
		return
	}
	o.tasks = append(o.tasks, task)
	if task.Since.After(lastSuccess) {
		o.newTasks++
		o.since = explain.Earliest(o.since, task.Since) // the pods may have restarted since
	}
}

// outageOf combines the pods' activity in one class. The result has no tasks if there is no outage.
func (c *Cluster) outageOf(pods []*admin.Activity) *outage {
	lastSuccess := slices.MaxFunc(pods, func(a, b *admin.Activity) int { return a.Succeeded.Compare(b.Succeeded) }).Succeeded
	slices.SortStableFunc(pods, func(a, b *admin.Activity) int { return b.Failed.Last.Compare(a.Failed.Last) })

	o := &outage{}
	settled := false // the other pods have had time to publish their successes
	for _, a := range pods {
		if !a.Failed.Last.After(lastSuccess) {
			break
		}
		o.attempts += a.Failed.Count
		settled = settled || c.Now.Sub(a.Failed.First) > Silence
		o.since = explain.Earliest(o.since, explain.Later(a.Failed.First, lastSuccess))
		for _, task := range a.Failed.Tasks {
			o.add(task, lastSuccess)
		}
	}
	if o.attempts < failingAttempts || !settled || pods[0].Failed.Last.Sub(o.since) < failingFor {
		return &outage{}
	}
	return o
}

func (c *Cluster) failingExamples() (ids []string) {
	for _, pods := range c.activityByClass() {
		ids = append(ids, c.outageOf(pods).examples()...)
	}
	return ids
}

// failingTasks reports the outages whose tasks have not been cancelled or deleted since.
func (c *Cluster) failingTasks() (found []Problem) {
	for _, pods := range c.activityByClass() {
		o := c.outageOf(pods)
		examples := o.examples()
		i := slices.IndexFunc(examples, func(id string) bool { return c.latestFailure(c.tasks[id]) != nil })
		if i < 0 {
			continue
		}

		task := c.tasks[examples[i]]
		widespread := o.attempts >= severeAttempts && o.newTasks >= failingTasks
		lasting := len(task.Pending) > 0 && c.Now.Sub(o.since) >= longOutage && (task.Ordered || len(o.tasks) >= failingTasks)
		p := Problem{Kind: TasksFailing, Subject: TasksName(task), Since: o.since, Severity: severeIf(widespread || lasting)}
		c.setFailingExample(&p, task)
		found = append(found, p)
	}
	return found
}

// WithFailingExample returns a problem of the kind [TasksFailing] as it appears to the owner of a task,
// with that task's error and remedy. It returns nil if the task has no failed attempt to show.
func (c *Cluster) WithFailingExample(p Problem, task *core.JobStatus) *Problem {
	if c.latestFailure(task) == nil {
		return nil
	}
	c.setFailingExample(&p, task)
	return &p
}

// setFailingExample describes a problem of the kind [TasksFailing] by a task that has a latestFailure.
func (c *Cluster) setFailingExample(p *Problem, task *core.JobStatus) {
	p.Task = task
	p.Cause = fmt.Sprintf("every recent attempt of the handler %s in the queue %s has failed: %s",
		task.Handler, queueOf(&task.Job), explain.CauseOf(c.latestFailure(task)))
	p.Remedy = c.failingTaskRemedy(task)
}

func (c *Cluster) failingTaskRemedy(task *core.JobStatus) Remedy {
	if explain.TaskExpired(task, c.Now) {
		return fixError(errorOf(task.ID), Advise("enqueue a new task, because that one has expired"))
	}
	return fixError(errorOf(task.ID), retryTask(task.ID))
}

// latestFailure returns the latest attempt of a task that is being retried or has just failed for good.
// Otherwise it returns nil. task may be nil.
func (c *Cluster) latestFailure(task *core.JobStatus) *core.Outcome {
	if task == nil {
		return nil
	}
	o := explain.LastFailedAttempt(task)
	if o == nil || len(task.Pending) == 0 && c.Now.Sub(o.Ended) > failedLately {
		return nil
	}
	return o
}

// failingPods reports each pod on which new work keeps failing while another pod completes such work.
func (c *Cluster) failingPods() (found []Problem) {
	for _, pods := range c.activityByClass() {
		for _, a := range pods {
			pod, failed := PodOf(c.Pods, a.Session), &a.Failed
			reported := slices.ContainsFunc(found, func(p Problem) bool { return p.Pod == pod })
			if failed.Fresh < podFailures || c.Now.Sub(failed.First) < failingFor || pod.Cordoned || pod.Draining || reported {
				continue
			}
			working := slices.IndexFunc(pods, func(other *admin.Activity) bool { return workedDuring(other, failed) })
			if working < 0 {
				continue
			}

			cause := fmt.Sprintf("its last %d attempts of the handler %s in the queue %s failed, whereas pod %s completes them",
				failed.Count, a.Handler, a.Queue, PodOf(c.Pods, pods[working].Session).Name)
			p := podProblem(PodFailing, Severe, pod, cause, failingPodRemedy(pod))
			p.Since, p.attempts = failed.First, a
			found = append(found, p)
		}
	}
	return found
}

// workedDuring reports whether a pod completed attempts during another pod's failures, and not only
// before or after an outage that both had. The second allows for a burst that reaches one pod first.
func workedDuring(a *admin.Activity, failed *admin.FailedAttempts) bool {
	return !a.WorkingSince.IsZero() && a.WorkingSince.Before(failed.LastFresh.Add(time.Second)) && !a.Succeeded.Before(failed.First)
}
