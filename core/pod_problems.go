package core

import "github.com/belfry-io/belfry/internal/base/textutil"

// Limits on the problems that a pod publishes, because a heartbeat is small.
const (
	maxProblems    = 8
	maxProblemText = 200 // bytes
)

// describeProblems returns the problems for a heartbeat.
func (s *Scheduler) describeProblems() []string {
	report := s.internals.Problems.Load()
	if report == nil {
		return nil
	}
	all := (*report)()
	var texts []string
	for _, text := range all[:min(len(all), maxProblems)] {
		texts = append(texts, textutil.Head(text, maxProblemText))
	}
	return texts
}
