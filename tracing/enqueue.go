package tracing

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/belfry-io/belfry/core"
)

// maxBatchLinks is the default limit of the OpenTelemetry SDK for the links of a span.
const maxBatchLinks = 128

// OnEnqueue returns a function for [core.Options.OnEnqueue]. It creates a producer span for each
// call of Enqueue or EnqueueAll, and stores the span's context in the labels of the tasks, where
// [Middleware] finds it. If the provider argument is nil, the spans come from the global tracer
// provider. With a provider that creates no spans, the tasks carry the caller's own span context.
//
// A task that already has the label "traceparent" keeps it, and the producer span links to that
// context. A task without room for another label is stored without a trace context.
func OnEnqueue(provider trace.TracerProvider) func(context.Context, []core.Task) func([]core.EnqueueResult) {
	tracer := tracerOf(provider)
	return func(ctx context.Context, tasks []core.Task) func([]core.EnqueueResult) {
		if len(tasks) == 0 {
			return nil
		}
		name, attributes := describeSend(tasks)
		_, span := tracer.Start(ctx, exportable(name), trace.WithSpanKind(trace.SpanKindProducer),
			trace.WithAttributes(attributes...), trace.WithLinks(linksOf(tasks)...))
		attach(span.SpanContext(), tasks)
		return func(results []core.EnqueueResult) {
			recordResults(span, results)
			span.End()
		}
	}
}

// describeSend returns the name and the attributes of a producer span. They include the queue and
// the handler only if all tasks share them.
func describeSend(tasks []core.Task) (string, []attribute.KeyValue) {
	name, attributes := operationSend, messagingAttributes(operationSend)
	queue := cmp.Or(tasks[0].Queue, core.DefaultQueue)
	if !slices.ContainsFunc(tasks, func(t core.Task) bool { return cmp.Or(t.Queue, core.DefaultQueue) != queue }) {
		name += " " + queue
		attributes = append(attributes, textAttribute(keyDestination, queue))
	}
	if !slices.ContainsFunc(tasks, func(t core.Task) bool { return t.Handler != tasks[0].Handler }) {
		attributes = append(attributes, textAttribute("belfry.handler", tasks[0].Handler))
	}
	if len(tasks) > 1 {
		attributes = append(attributes, keyBatchSize.Int(len(tasks)))
	}
	return name, attributes
}

// linksOf returns links to the trace contexts that tasks already carry.
func linksOf(tasks []core.Task) (links []trace.Link) {
	for i := 0; i < len(tasks) && len(links) < maxBatchLinks; i++ {
		if origin, _ := originOf(tasks[i].Labels); origin.IsValid() {
			links = append(links, trace.Link{SpanContext: origin})
		}
	}
	return links
}

func recordResults(span trace.Span, results []core.EnqueueResult) {
	var firstErr error
	duplicates, failures := 0, 0
	for i := range results {
		switch result := &results[i]; {
		case result.Err != nil:
			firstErr = cmp.Or(firstErr, result.Err)
			failures++
		case result.Duplicate:
			duplicates++
		}
	}

	span.SetAttributes(attribute.Int("belfry.duplicates", duplicates))
	switch {
	case firstErr != nil:
		span.SetAttributes(attribute.Int("belfry.failures", failures), keyErrorType.String(errorTypeOf(firstErr)))
		span.SetStatus(codes.Error, exportable(firstErr.Error()))
	case len(results) == 1:
		span.SetAttributes(textAttribute(keyMessageID, results[0].Job))
	}
}

// errorTypeOf returns one of a few values, so that a backend can group spans by it.
func errorTypeOf(err error) string {
	switch {
	case errors.Is(err, core.ErrUncertain):
		return "uncertain"
	case errors.Is(err, core.ErrInvalid):
		return "invalid"
	case errors.Is(err, core.ErrForbidden):
		return "forbidden"
	case errors.Is(err, core.ErrFull):
		return "full"
	}
	return "_OTHER"
}
