package admin

import (
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// An Activity describes one pod's attempts of the jobs, or of the tasks, that have the same queue and
// handler. A pod reports it only while tasks wait or such attempts fail on some pod, and for ten minutes
// after they have begun to succeed. It forgets the activity when it restarts.
type Activity struct {
	Session string
	Queue   string
	Handler string
	Tasks   bool // the attempts belong to tasks

	Started      time.Time     // latest start of a task
	Longest      time.Duration // of the last 100 to 200 successful attempts; 0 unless an attempt is running
	Succeeded    time.Time     // end of the latest successful attempt
	WorkingSince time.Time     // start of the first success since three failures in a row; zero if there is none
	Cleared      time.Time     // when a success or a cordon last reset Failed, or else the first success
	Failed       FailedAttempts

	Crasher string // ID of a task that was lost in the last two hours because its pods kept dying
}

// FailedAttempts describes the attempts of an [Activity] that have failed or timed out since its
// latest success. It is reset by a cordon, and after two hours without a failure.
type FailedAttempts struct {
	Count       int
	First, Last time.Time

	// Fresh counts the failures of jobs, tasks or groups that were not failing already, and LastFresh
	// is the start of the latest such attempt.
	Fresh     int
	LastFresh time.Time

	Tasks []FailingTask // the task of the latest failure, and then up to three that began to fail last
}

// A FailingTask is an example in [FailedAttempts].
type FailingTask struct {
	ID    string // empty if the caller may not see the task
	Since time.Time
}

// addActivity adds the activity that a pod has published, without the task IDs of other scopes.
func (v *surveyor) addActivity(peer *fleet.Peer) {
	for i := range peer.Status.Activity {
		stored := &peer.Status.Activity[i]
		visible := func(id string) bool {
			return v.access.AllowsJob(admintype.RoleViewer, &jobdef.Job{ID: id, Queue: stored.Queue, Handler: stored.Handler})
		}

		a := Activity{
			Session:      peer.ID,
			Queue:        stored.Queue,
			Handler:      stored.Handler,
			Tasks:        stored.Tasks,
			Started:      stored.Started.Time(),
			Longest:      stored.Longest.Duration(),
			Succeeded:    stored.Succeeded.Time(),
			WorkingSince: stored.WorkingSince.Time(),
			Cleared:      stored.Cleared.Time(),
			Failed: FailedAttempts{
				Count:     stored.Streak.Count,
				First:     stored.Streak.First.Time(),
				Last:      stored.Streak.Last.Time(),
				Fresh:     stored.Streak.Fresh,
				LastFresh: stored.Streak.LastFresh.Time(),
			},
		}
		for _, task := range stored.Streak.Tasks {
			if !visible(task.ID) {
				task.ID = ""
			}
			a.Failed.Tasks = append(a.Failed.Tasks, FailingTask{ID: task.ID, Since: task.Since.Time()})
		}
		if visible(stored.Crasher) {
			a.Crasher = stored.Crasher
		}
		v.Activity = append(v.Activity, a)
	}
}
