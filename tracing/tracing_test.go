package tracing_test

import (
	"context"
	"errors"
	"testing"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/tracing"
)

// TestOutcomes checks that the span ends with the attempt and records its outcome, for every way in
// which a handler can end.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	fails := func(context.Context, core.Run) error { return errors.New("no route") }
	for want, c := range map[string]struct {
		cause error
		do    core.Handler
	}{
		"succeeded": {nil, func(context.Context, core.Run) error { return nil }},
		"failed":    {nil, fails},
		"timed-out": {core.ErrTimeout, fails},
		"cancelled": {core.ErrCancelled, fails},
		"lost":      {core.ErrSessionLost, fails},
		"panicked":  {nil, func(context.Context, core.Run) error { panic("oh") }},
	} {
		spans := tracetest.NewSpanRecorder()
		handler := tracing.Middleware(trace.NewTracerProvider(trace.WithSpanProcessor(spans)))(c.do)
		ctx, cancel := context.WithCancelCause(t.Context())
		if c.cause != nil {
			cancel(c.cause)
		}
		func() {
			defer func() {
				if p := recover(); (p != nil) != (want == "panicked") {
					t.Errorf("%s: panic %v", want, p)
				}
			}()
			_ = handler(ctx, core.Run{Job: "a:run:1", Labels: map[string]string{core.LabelRunOf: "a"}})
		}()
		cancel(nil)
		ended := spans.Ended()
		if len(ended) != 1 || ended[0].Name() != "a" {
			t.Fatalf("%s: got %v", want, ended)
		}
		if (ended[0].Status().Code == codes.Error) != (want != "succeeded") {
			t.Errorf("%s: the status is %v", want, ended[0].Status())
		}
		got := ""
		for _, a := range ended[0].Attributes() {
			if a.Key == "belfry.outcome" {
				got = a.Value.AsString()
			}
		}
		if want == "panicked" {
			want = "failed"
		}
		if got != want {
			t.Errorf("the outcome is %q, want %q", got, want)
		}
	}
}

// TestSnoozedTask checks that a snooze is not an error, and that a span's name has no task ID.
func TestSnoozedTask(t *testing.T) {
	t.Parallel()
	spans := tracetest.NewSpanRecorder()
	handler := tracing.Middleware(trace.NewTracerProvider(trace.WithSpanProcessor(spans)))(func(context.Context, core.Run) error { return core.Snooze(0) })
	if err := handler(t.Context(), core.Run{Job: "mail~7", Handler: "mail"}); !errors.Is(err, core.ErrSnoozed) {
		t.Errorf("the handler returned %v", err)
	}
	if got := spans.Ended(); len(got) != 1 || got[0].Name() != "mail" || got[0].Status().Code == codes.Error {
		t.Errorf("got %+v", got)
	}
}
