package traceexport

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

func TestMalformedEndpointShowsNoPassword(t *testing.T) {
	for _, endpoint := range []string{"http://u:leak?x@127.0.0.1:1", "http://localhost:1/leak@127.0.0.1:1", "u:leak@127.0.0.1:1"} {
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint)
		var env cmdutil.Env
		env.LookupEnv = os.LookupEnv
		var log strings.Builder
		options := &core.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		Start(t.Context(), &env, options)()
		if got := log.String(); len(options.Middleware) > 0 || !strings.Contains(got, "OTEL_EXPORTER_OTLP_ENDPOINT") || strings.Contains(got, "leak") {
			t.Errorf("%s gives %d middleware and the log %q", endpoint, len(options.Middleware), got)
		}
	}
}
