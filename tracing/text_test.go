package tracing_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/tracing"
)

func TestEveryTextOfASpanIsExportable(t *testing.T) {
	for text, want := range map[string]string{
		"caf\xe9 closed":           "caf\uFFFD closed",
		strings.Repeat("é", 1<<16): strings.Repeat("é", 2046) + "...",
	} {
		spans := tracetest.NewSpanRecorder()
		provider := trace.NewTracerProvider(trace.WithSpanProcessor(spans))
		failure := errors.New(text)
		handler := tracing.Middleware(provider)(func(context.Context, core.Run) error { return failure })
		run := core.Run{
			Handler: text, Queue: text, Pod: text,
			Job: core.TaskID(text, text),
		}
		if err := handler(t.Context(), run); !errors.Is(err, failure) {
			t.Errorf("the middleware returned %v", err)
		}
		done := tracing.OnEnqueue(provider)(t.Context(), []core.Task{{Handler: text, Queue: text}})
		done([]core.EnqueueResult{{Err: failure}})

		if n := len(spans.Ended()); n != 2 {
			t.Fatalf("got %d spans, want 2", n)
		}
		for _, span := range spans.Ended() {
			if got := span.Status().Description; got != want {
				t.Errorf("the status is %.40q, want %.40q", got, want)
			}
			fields := map[string]string{"the name": span.Name()}
			for _, a := range span.Attributes() {
				fields[string(a.Key)] = a.Value.AsString()
			}
			for name, value := range fields {
				if !utf8.ValidString(value) || len(value) > 4096 {
					t.Errorf("%s is %.40q with %d bytes", name, value, len(value))
				}
			}
		}
	}
}
