package jobdef

import (
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
)

const (
	// MonitoringPrefix begins the ID of every job for which [Job.IsMonitoring] is true. Only an
	// editor without a scope may store such an ID.
	MonitoringPrefix = "belfry:"

	// notifierID is the ID and the handler of the job that sends notifications.
	notifierID = MonitoringPrefix + "notify"

	// heartbeatID is the ID of the job with which a user pings a dead man's switch.
	heartbeatID = MonitoringPrefix + "heartbeat"
)

// OfNotifier reports whether id belongs to the notifier's job or to one of its deliveries.
func OfNotifier(id string) bool { return id == notifierID || strings.HasPrefix(id, notifierID+":") }

// IsMonitoring reports whether the job continues during a hold that is not strict. A job with a group
// or target pods does not, because its start depends on work that the hold stops.
func (j *Job) IsMonitoring() bool {
	switch {
	case j.Group != "" || j.EveryPod != "":
		return false
	case j.IsNotification():
		return strings.HasPrefix(j.ID, notifierID+":"+j.HandlerName()+":") // as the notifier names it
	}
	return j.ID == heartbeatID || !j.NeedsWorker()
}

// NeedsWorker reports whether the job's runs count towards a pod's concurrency. The notifier and its
// deliveries do not, because alerts must also be sent while every worker is busy.
func (j *Job) NeedsWorker() bool {
	isNotifier := j.ID == notifierID && j.HandlerName() == notifierID
	return !isNotifier && !j.IsNotification()
}

// IsNotification reports whether the job is a one-off job that passes a notification to a handler. An
// edit can give it a group or target pods, and pods then treat it like any other job.
func (j *Job) IsNotification() bool {
	return j.FireSchedule().Fixed() != 0 && strings.HasPrefix(j.ID, notifierID+":") && j.Group == "" && j.EveryPod == "" && !j.IsTask()
}

// A Receiver identifies the destination of a delivery. Name is empty if the stored delivery lacks the label.
type Receiver struct{ Handler, Name string }

// Receiver returns the destination of a job for which [Job.IsNotification] is true.
func (j *Job) Receiver() Receiver {
	return Receiver{Handler: j.HandlerName(), Name: j.Labels[admintype.ReceiverLabel]}
}
