package health

import (
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// A QueueReport is a queue's status with the conclusions that the API and "belfry queues" show.
type QueueReport struct {
	core.QueueStatus

	Drain    int64          `json:"drain_ms,omitempty"` // estimated time until the backlog ends; 0 if it cannot be predicted
	Problems []QueueProblem `json:"problems"`
}

// QueueReports returns a report for each queue.
func QueueReports(queues []core.QueueStatus) []QueueReport {
	reports := make([]QueueReport, len(queues))
	for i := range queues {
		q := &queues[i]
		reports[i] = QueueReport{QueueStatus: *q, Problems: queueProblems(q)}
		if drain, ok := q.DrainTime(); ok {
			reports[i].Drain = drain.Milliseconds()
		}
	}
	return reports
}

// A QueueProblem is a reason why the due tasks of a queue cannot start.
type QueueProblem struct {
	Handler string `json:"handler,omitempty"` // set if only the tasks of this handler are affected
	Tasks   int    `json:"tasks"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`

	RemedyParts []RemedyPart `json:"remedy_parts,omitempty"` // see [Remedy.Parts]
}

func queueProblem(handler string, tasks int, missing Obstacle) QueueProblem {
	return QueueProblem{Handler: handler, Tasks: tasks, Problem: missing.Cause, Remedy: missing.Remedy.String(), RemedyParts: missing.Remedy.Parts()}
}

// queueProblems returns the reasons why no pod can start some due tasks of the queue.
func queueProblems(q *core.QueueStatus) []QueueProblem {
	problems := []QueueProblem{}
	if due := q.Ready + q.Waiting; q.Pods == 0 && due > 0 && !q.Held {
		return append(problems, queueProblem("", due, missingQueue(q.Name)))
	}
	for _, u := range unservedIn(q) {
		missing := missingTaskHandler(q.Name, u.Handler)
		if u.Feature != "" {
			missing = missingFeature(q.Name, u.Handler, u.Feature)
		}
		problems = append(problems, queueProblem(u.Handler, u.Tasks, missing))
	}
	return problems
}

// unservedIn returns no tasks during a hold, in which the pods may be down on purpose.
func unservedIn(q *core.QueueStatus) []admintype.UnservedTasks {
	if q.Held {
		return nil
	}
	return q.Unserved
}

// Obstacles describes the queue's part in the problems of the kinds [TasksUnserved] and [PodStuck].
func (q *QueueReport) Obstacles() (found []Obstacle) {
	for _, p := range q.Problems {
		found = append(found, Obstacle{
			Kind:   ObstacleUnserved,
			Cause:  p.Problem + ", so " + plural(p.Tasks, "due task") + " cannot start",
			Remedy: action(p.Remedy, p.RemedyParts...),
		})
	}
	if q.Stuck > 0 {
		found = append(found, Obstacle{
			Kind:   ObstacleNoWorker,
			Cause:  "tasks of the queue " + q.Name + " ignore their cancellation and still hold " + plural(q.Stuck, "worker"),
			Remedy: Advise("run belfry doctor, which names the pods"),
		})
	}
	return found
}

func missingTaskHandler(queue, handler string) Obstacle {
	missing := missingHandler(queue, handler)
	missing.Remedy = Advise(missing.Remedy, " (after a rename, register the old name too), or cancel the tasks ", withCancelTasks(queue, handler))
	return missing
}
