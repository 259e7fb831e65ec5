package tracing

import (
	"cmp"
	"context"
	"maps"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// maxContinueDelay is the longest planned delay with which a task continues its producer's trace.
// Collectors wait only briefly for the rest of a trace, and a task that enqueues its own successor
// would make the trace endless.
const maxContinueDelay = time.Minute

// attach stores the producer's context in the labels of the tasks that have none. The tasks of a
// batch only link to it, because a trace with thousands of tasks cannot be read.
func attach(producer trace.SpanContext, tasks []core.Task) {
	if !producer.IsValid() {
		return
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(trace.ContextWithSpanContext(context.Background(), producer), carrier) //nolint:forbidigo // only carries a value
	parent, state := carrier[jobfield.TraceParentLabel], carrier[jobfield.TraceStateLabel]

	for i := range tasks {
		task := &tasks[i]
		if jobfield.HasTrace(task.Labels) || len(task.Labels) >= jobfield.MaxLabels {
			continue
		}
		labels := make(map[string]string, len(task.Labels)+2)
		maps.Copy(labels, task.Labels)
		if len(tasks) > 1 || max(time.Until(task.At), task.Debounce) > maxContinueDelay {
			labels[jobfield.TraceLinkLabel] = parent
		} else {
			labels[jobfield.TraceParentLabel] = parent
		}
		if state != "" && len(state) <= jobfield.MaxLabelBytes && len(labels) < jobfield.MaxLabels {
			labels[jobfield.TraceStateLabel] = state
		}
		task.Labels = labels
	}
}

// originOf returns the trace context in a task's labels, which is invalid if they have none. It
// also reports whether the task continues that trace.
func originOf(labels map[string]string) (origin trace.SpanContext, continues bool) {
	if !jobfield.HasTrace(labels) {
		return trace.SpanContext{}, false
	}
	carrier := propagation.MapCarrier{
		jobfield.TraceParentLabel: cmp.Or(labels[jobfield.TraceParentLabel], labels[jobfield.TraceLinkLabel]),
		jobfield.TraceStateLabel:  labels[jobfield.TraceStateLabel],
	}
	origin = trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier)) //nolint:forbidigo // only carries a value
	return origin, origin.IsValid() && labels[jobfield.TraceParentLabel] != ""
}
