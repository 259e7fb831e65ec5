// Package tracing creates an OpenTelemetry span for each attempt of a run. The handler's context
// carries the span, so calls that the handler makes belong to the same trace.
//
//	s, err := core.New(store, &core.Options{Middleware: []core.Middleware{tracing.Middleware(nil)}})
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
func Middleware(provider trace.TracerProvider) core.Middleware {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	tracer := provider.Tracer(scope)
	return func(next core.Handler) core.Handler {
		return func(ctx context.Context, run core.Run) (err error) {
			ctx, span := tracer.Start(ctx, nameOf(&run), trace.WithNewRoot(), trace.WithAttributes(
				attribute.String("belfry.job", run.Job),
				attribute.String("belfry.fire_time", run.Fire.UTC().Format(time.RFC3339Nano)),
				attribute.String("belfry.trigger", run.String()),
				attribute.Int("belfry.attempt", run.Attempt),
				attribute.String("belfry.cause", run.Cause.String()),
				attribute.String("belfry.handler", run.Handler),
				attribute.String("belfry.queue", run.Queue),
				attribute.String("belfry.pod", run.Pod),
			))
			defer span.End()
			// The span keeps these values if the handler, or a method of its error, panics.
			outcome, text := core.Failed.String(), "the handler panicked"
			defer func() {
				span.SetAttributes(attribute.String("belfry.outcome", outcome))
				if outcome != core.Succeeded.String() && outcome != snoozed {
					span.SetStatus(codes.Error, text)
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
