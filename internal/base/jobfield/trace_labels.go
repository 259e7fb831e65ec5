package jobfield

import "maps"

// A task carries its W3C trace context in these labels. The first two have the names and the values of
// the W3C headers.
const (
	TraceParentLabel = "traceparent"
	TraceStateLabel  = "tracestate"
	TraceLinkLabel   = "tracelink" // replaces TraceParentLabel if the task starts a trace of its own
)

// HasTrace reports whether labels hold a trace context.
func HasTrace(labels map[string]string) bool {
	return labels[TraceParentLabel] != "" || labels[TraceLinkLabel] != ""
}

// WithoutTrace returns labels without the trace context. It does not modify its argument.
func WithoutTrace(labels map[string]string) map[string]string {
	if !HasTrace(labels) {
		return labels
	}
	rest := maps.Clone(labels)
	delete(rest, TraceParentLabel)
	delete(rest, TraceStateLabel)
	delete(rest, TraceLinkLabel)
	return rest
}
