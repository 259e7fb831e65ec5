// Package tracelabel names the labels in which a task carries its W3C trace context.
package tracelabel

import "maps"

// The labels have the names of the W3C headers.
const (
	Parent = "traceparent"
	State  = "tracestate"
)

// Without returns labels without the trace context. It does not modify its argument.
func Without(labels map[string]string) map[string]string {
	if labels[Parent] == "" {
		return labels
	}
	rest := maps.Clone(labels)
	delete(rest, Parent)
	delete(rest, State)
	return rest
}
