package core

import "github.com/belfry-io/belfry/internal/base/cliptext"

// Limits on the problems that a pod publishes, because a heartbeat is small.
const (
	maxProblems    = 8
	maxProblemText = 200 // bytes
)

// ReportProblems makes the pod publish the result of problems with each heartbeat, as [Pod.Problems].
// Use it for faults with which the program keeps running, such as an invalid configuration file.
// The function must not block. Only the first 8 texts and 200 bytes of each are published.
func (s *Scheduler) ReportProblems(problems func() []string) {
	s.problems.Store(&problems)
}

// describeProblems returns the problems for a heartbeat.
func (s *Scheduler) describeProblems() []string {
	report := s.problems.Load()
	if report == nil {
		return nil
	}
	all := (*report)()
	var texts []string
	for _, text := range all[:min(len(all), maxProblems)] {
		texts = append(texts, cliptext.Head(text, maxProblemText))
	}
	return texts
}
