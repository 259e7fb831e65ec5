// Package jobsyntax holds the rules for job IDs and labels that the engine shares with the libraries.
package jobsyntax

// TaskMark separates the handler from the task's own ID in a job ID.
const TaskMark = "~"

// The limits of the labels of a job, a task or a pod.
const (
	MaxLabels     = 32
	MaxLabelBytes = 200 // length of a value
)
