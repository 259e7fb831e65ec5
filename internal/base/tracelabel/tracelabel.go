// Package tracelabel names the labels in which a task carries its W3C trace context.
package tracelabel

import "maps"

// Parent and State have the names and the values of the W3C headers.
const (
	Parent = "traceparent"
	State  = "tracestate"
	Link   = "tracelink" // replaces Parent if the task starts a trace of its own
)

// Has reports whether labels hold a trace context.
func Has(labels map[string]string) bool { return labels[Parent] != "" || labels[Link] != "" }

// Without returns labels without the trace context. It does not modify its argument.
func Without(labels map[string]string) map[string]string {
	if !Has(labels) {
		return labels
	}
	rest := maps.Clone(labels)
	delete(rest, Parent)
	delete(rest, State)
	delete(rest, Link)
	return rest
}
