package jobfield

// TaskMark separates the handler from the task's own ID in a job ID.
const TaskMark = "~"

// The limits of the labels of a job, a task or a pod.
const (
	MaxLabels     = 32
	MaxLabelBytes = 200 // length of a value
)

// MaxTakeovers is the maximum number of times that a run is taken over from a dead pod. The limit
// stops a job that crashes its pod from crashing every pod in turn. A graceful shutdown does not
// count.
const MaxTakeovers = 5
