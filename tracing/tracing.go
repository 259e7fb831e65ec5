// Package tracing creates OpenTelemetry spans for each attempt of a run and for each enqueue. The
// handler's context carries the span, so calls that the handler makes belong to the same trace. The
// spans of tasks follow OpenTelemetry's conventions for messaging.
//
//	s, err := core.New(store, &core.Options{
//		Middleware: []core.Middleware{tracing.Middleware(nil)},
//		OnEnqueue:  tracing.OnEnqueue(nil),
//	})
//
// # Spans
//
// The span of an attempt is named after the job, or after a task's handler. Its "belfry." attributes are job,
// fire_time, trigger, attempt, cause, handler, queue, pod and outcome. The span of an enqueue is named "send
// QUEUE", or "send" for several queues, and has the attributes handler, duplicates and failures.
//
// A task carries the context in the label "traceparent", or in "tracelink" if it starts a new trace. A
// tracestate of more than 200 bytes is dropped, and runs carry no baggage. An embedded web.Handler passes a
// request's context to its tasks only if OnEnqueue is set.
//
// A span's error text is cut to 4 KiB, and bytes that are not UTF-8 become U+FFFD, because either could make
// the export of a whole batch fail.
package tracing

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/belfry-io/belfry/core"
)

const scope = "github.com/belfry-io/belfry/tracing"

// snoozed is the outcome of an attempt that ended with [core.Snooze]. It is not an error.
const snoozed = "snoozed"

// Middleware returns a [core.Middleware] that creates an OpenTelemetry span for each attempt of a
// run. If the provider argument is nil, the spans come from the global tracer provider (see
// [otel.GetTracerProvider]).
//
// The span of a task is a consumer span with a link to the span that enqueued the task (see
// [OnEnqueue]). It is also a child of that span, unless the task was part of a batch or was
// scheduled more than a minute ahead. Any other run starts a new trace.
func Middleware(provider trace.TracerProvider) core.Middleware {
	tracer := tracerOf(provider)
	return func(next core.Handler) core.Handler {
		return func(ctx context.Context, run core.Run) (err error) {
			ctx, options := placeInTrace(ctx, &run)
			ctx, span := tracer.Start(ctx, exportable(nameOf(&run)), append(options, trace.WithAttributes(
				textAttribute("belfry.job", run.Job),
				attribute.String("belfry.fire_time", run.Fire.UTC().Format(time.RFC3339Nano)),
				textAttribute("belfry.trigger", run.String()),
				attribute.Int("belfry.attempt", run.Attempt),
				attribute.String("belfry.cause", run.Cause.String()),
				textAttribute("belfry.handler", run.Handler),
				textAttribute("belfry.queue", run.Queue),
				textAttribute("belfry.pod", run.Pod),
			))...)
			defer span.End()
			// The span keeps these values if the handler, or a method of its error, panics.
			outcome, text := core.Failed.String(), "the handler panicked"
			defer func() {
				span.SetAttributes(attribute.String("belfry.outcome", outcome))
				if outcome != core.Succeeded.String() && outcome != snoozed {
					span.SetAttributes(keyErrorType.String(outcome))
					span.SetStatus(codes.Error, exportable(text))
				}
			}()
			if err = next(ctx, run); err != nil {
				text = err.Error()
			}
			outcome = outcomeOf(ctx, err)
			return err
		}
	}
}

func tracerOf(provider trace.TracerProvider) trace.Tracer {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	return provider.Tracer(scope)
}

// placeInTrace returns the context and the options that give a run's span its parent, its link and
// its kind.
func placeInTrace(ctx context.Context, run *core.Run) (context.Context, []trace.SpanStartOption) {
	if job := (core.Job{ID: run.Job}); !job.IsTask() {
		return ctx, []trace.SpanStartOption{trace.WithNewRoot()}
	}
	options := []trace.SpanStartOption{
		trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithAttributes(messagingAttributes(operationProcess)...),
		trace.WithAttributes(textAttribute(keyDestination, run.Queue), textAttribute(keyMessageID, run.Job)),
	}
	origin, continues := originOf(run.Labels)
	if origin.IsValid() {
		options = append(options, trace.WithLinks(trace.Link{SpanContext: origin}))
	}
	if continues {
		return trace.ContextWithRemoteSpanContext(ctx, origin), options
	}
	return ctx, append(options, trace.WithNewRoot())
}

// nameOf returns the span name, which is the job's ID. A task has a single-use ID, so its span is
// named after its handler, or after the original job for a run with a custom payload.
func nameOf(run *core.Run) string {
	if of := run.Labels[core.LabelRunOf]; of != "" {
		return of
	}
	if strings.HasPrefix(run.Job, core.TaskID(run.Handler, "")) {
		return run.Handler
	}
	return run.Job
}

// outcomeOf derives the attempt's outcome from the handler's error and the context's cancellation
// cause.
func outcomeOf(ctx context.Context, err error) string {
	if err == nil {
		return core.Succeeded.String()
	}
	switch cause := context.Cause(ctx); {
	case errors.Is(err, core.ErrInterrupted), errors.Is(cause, core.ErrSessionLost), errors.Is(cause, core.ErrDrained):
		return core.Lost.String()
	case errors.Is(cause, core.ErrTimeout):
		return core.TimedOut.String()
	case errors.Is(cause, core.ErrCancelled):
		return core.Cancelled.String()
	case errors.Is(err, core.ErrSnoozed):
		return snoozed
	}
	return core.Failed.String()
}
