package cmdutil

import (
	"context"
	"net/http"

	"go.opentelemetry.io/otel/propagation"
)

// withTraceContext returns a copy of ctx with the trace context in TRACEPARENT and TRACESTATE, which
// the exec handler and many CI systems set. An invalid value is ignored.
func (env *Env) withTraceContext(ctx context.Context) context.Context {
	carrier := propagation.MapCarrier{}
	for key, variable := range map[string]string{"traceparent": "TRACEPARENT", "tracestate": "TRACESTATE"} {
		if value, ok := env.LookupEnv(variable); ok {
			carrier[key] = value
		}
	}
	return propagation.TraceContext{}.Extract(ctx, carrier)
}

// A traceTransport sends the trace context of each request's context in its headers.
type traceTransport struct{ next http.RoundTripper }

// RoundTrip implements [http.RoundTripper].
func (t traceTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context()) // a RoundTripper must not modify the request
	propagation.TraceContext{}.Inject(r.Context(), propagation.HeaderCarrier(r.Header))
	return t.next.RoundTrip(r)
}
