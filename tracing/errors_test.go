package tracing_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/metrics"
	"github.com/belfry-io/belfry/tracing"
)

type brokenError struct{}

func (*brokenError) Error() string { panic("broken") }

// TestUnusualErrors checks that a typed nil error counts as a success and that an error whose
// method panics counts as a failure. This must hold with tracing, with metrics and in belfrytest.
func TestUnusualErrors(t *testing.T) {
	for want, result := range map[core.OutcomeKind]error{core.Succeeded: (*brokenError)(nil), core.Failed: &brokenError{}} {
		register := func(s *core.Scheduler) { s.Handle("a", func(context.Context, core.Run) error { return result }) }
		belfrytest.Run(t, register, func(t *testing.T, c *belfrytest.Cluster) {
			if got := c.Once(core.Job{Handler: "a"}); got.Kind != want {
				t.Errorf("belfrytest: got %v, want %v", got, want)
			}
		})
		bubble.Test(t, func(t *testing.T) {
			spans := tracetest.NewSpanRecorder()
			traced := tracing.Middleware(trace.NewTracerProvider(trace.WithSpanProcessor(spans)))
			s, err := core.New(memory.New(), &core.Options{Middleware: []core.Middleware{traced}, OnEvent: metrics.New().Observe})
			if err != nil {
				t.Fatal(err)
			}
			register(s)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := errors.Join(s.Put(ctx, core.Job{ID: "a", Schedule: core.At(time.Now().Add(time.Second))}), s.Run(ctx)); err != nil {
				t.Fatal(err)
			}
			if got := spans.Ended(); len(got) != 1 || (got[0].Status().Code == codes.Error) != (want == core.Failed) {
				t.Errorf("spans of a run that %v: %v", want, got)
			}
		})
	}
}
