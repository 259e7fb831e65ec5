package admintype

import "time"

// ReadyTasks counts the ready tasks of one handler in a queue.
type ReadyTasks struct {
	Tasks  int
	Oldest string    // job ID; empty if the caller may not see that task
	Since  time.Time // when the oldest task became due
}

// UnservedTasks counts the ready and waiting tasks of a handler that no pod of their queue can run.
type UnservedTasks struct {
	Handler string `json:"handler"`
	Tasks   int    `json:"tasks"`
	Feature string `json:"feature,omitempty"` // a feature that the pods with the handler lack; empty if no pod has the handler
}

// A GroupPlace describes one occupied slot of a concurrency group and the run that holds the slot.
type GroupPlace struct {
	Job     string `json:"job"` // empty if the job is outside the reader's admin.Access
	Pod     string `json:"pod,omitempty"`
	Session string `json:"session"`
}
