package tracing_test

import (
	"log"

	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/tracing"
)

func Example() {
	provider := trace.NewTracerProvider() // add an exporter with trace.WithBatcher
	opts := &core.Options{
		OnEnqueue:  tracing.OnEnqueue(provider), // nil means the global provider
		Middleware: []core.Middleware{tracing.Middleware(provider)},
	}
	if _, err := core.New(memory.New(), opts); err != nil {
		log.Fatal(err)
	}
	// Output:
}
