package traceexport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

func TestInvalidTextLosesNoSpan(t *testing.T) {
	var received bytes.Buffer
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { io.Copy(&received, r.Body) }))
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", collector.URL)
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "site=resource%FF")
	var env cmdutil.Env
	env.LookupEnv = os.LookupEnv
	options := &core.Options{Logger: slog.New(slog.DiscardHandler)}
	flush := Start(t.Context(), &env, options)

	traced := options.Middleware[0]
	traced(func(context.Context, core.Run) error { return nil })(t.Context(), core.Run{Handler: "bystander"})
	traced(func(ctx context.Context, _ core.Run) error {
		trace.SpanFromContext(ctx).AddEvent("event\xff", trace.WithAttributes(attribute.StringSlice("key\xff", []string{"item\xff"})))
		return errors.New("error\xff")
	})(t.Context(), core.Run{})
	flush()
	collector.Close()

	// The exporter repairs names, and sends an invalid attribute value as bytes.
	for _, want := range []string{"bystander", "resource\xff", "event\uFFFD", "key\uFFFD", "item\xff", "error\uFFFD"} {
		if !bytes.Contains(received.Bytes(), []byte(want)) {
			t.Errorf("the collector did not receive %q", want)
		}
	}
}
