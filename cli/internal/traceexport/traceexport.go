// Package traceexport sets up the OpenTelemetry exporter of a pod or a server from the standard
// environment variables.
package traceexport

import (
	"context"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	traceapi "go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/tracing"
)

// wantsTraces reports whether the OpenTelemetry variables enable the OTLP exporter. Tracing is off
// by default, or every pod would warn that there is no collector on localhost.
func wantsTraces(env *cmdutil.Env, log *slog.Logger) bool {
	if otelSetting(env, "OTEL_SDK_DISABLED") == "true" {
		return false
	}
	if otelSetting(env, "OTEL_TRACES_EXPORTER") != "" {
		return slices.Contains(traceChoices(env, log, "OTEL_TRACES_EXPORTER", "otlp", "none"), "otlp")
	}
	return otelSetting(env, "OTEL_EXPORTER_OTLP_ENDPOINT")+otelSetting(env, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") != ""
}

// malformedEndpoint returns the name of an endpoint variable that is invalid or has an "@" outside
// its user information, or "". The exporter would print such a value, including any password.
func malformedEndpoint(env *cmdutil.Env) string {
	for _, name := range []string{"OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"} {
		u, err := url.Parse(otelSetting(env, name))
		if err != nil || strings.Contains(u.Opaque+u.EscapedPath()+u.RawQuery+u.Fragment, "@") {
			return name
		}
	}
	return ""
}

// traceChoices returns the supported values in a comma-separated variable. It warns about the
// others and ignores them, as the OpenTelemetry specification requires.
func traceChoices(env *cmdutil.Env, log *slog.Logger, name string, supported ...string) []string {
	var chosen []string
	for _, value := range cmdutil.ParseList(otelSetting(env, name)) {
		if slices.Contains(supported, value) {
			chosen = append(chosen, value)
			continue
		}
		log.Warn("ignoring an unsupported OpenTelemetry setting",
			slog.String("variable", name), slog.String("value", value), slog.Any("supported", supported))
	}
	return chosen
}

// otelSetting returns the value of an environment variable, trimmed and in lower case, or "" if it
// is unset.
func otelSetting(env *cmdutil.Env, name string) string {
	value, _ := env.LookupEnv(name)
	return strings.ToLower(strings.TrimSpace(value))
}

// Start makes a Scheduler record a span for each enqueue and each attempt, if tracing is enabled.
// Otherwise its tasks only carry the trace context of their clients. No tracing setting stops the
// process. The returned function flushes the remaining spans.
func Start(ctx context.Context, env *cmdutil.Env, options *core.Options) (end func()) {
	log := options.Logger
	options.OnEnqueue = tracing.OnEnqueue(noop.NewTracerProvider())
	if !wantsTraces(env, log) {
		return func() {}
	}
	if name := malformedEndpoint(env); name != "" {
		log.Warn("tracing is disabled, because the endpoint is malformed; use a URL such as https://collector:4318",
			slog.String("variable", name))
		return func() {}
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("tracing: OpenTelemetry reported an error", slog.Any("error", err)) }))
	exporter, err := otlptrace.New(ctx, traceClient(env, log))
	if err != nil {
		log.Warn("tracing is disabled; check the OTEL_EXPORTER_OTLP variables", slog.Any("error", err))
		return func() {}
	}
	about, err := resource.New(ctx, resource.WithTelemetrySDK(),
		resource.WithAttributes(attribute.String("service.name", "belfry"), attribute.String("service.version", env.Version)), resource.WithFromEnv())
	if err != nil {
		log.Warn("ignoring part of OTEL_RESOURCE_ATTRIBUTES; use key=value,key=value", slog.Any("error", err))
	}
	provider := trace.NewTracerProvider(trace.WithBatcher(exporter), trace.WithResource(about))
	options.Middleware = append(options.Middleware, tracing.Middleware(provider))
	options.OnEnqueue = tracing.OnEnqueue(provider)
	if chosen := traceChoices(env, log, "OTEL_PROPAGATORS", "tracecontext", "baggage", "none"); len(chosen) > 0 && !slices.Contains(chosen, "tracecontext") {
		options.Middleware = append(options.Middleware, withoutPropagation)
		options.OnEnqueue = nil
	}
	return func() {
		const flushTimeout = 5 * time.Second
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			log.Warn("cannot send the remaining trace spans", slog.Any("error", err))
		}
	}
}

// withoutPropagation hides the span from the handler, so the handler cannot pass it on.
func withoutPropagation(next core.Handler) core.Handler {
	return func(ctx context.Context, run core.Run) error {
		return next(traceapi.ContextWithSpanContext(ctx, traceapi.SpanContext{}), run)
	}
}

func traceClient(env *cmdutil.Env, log *slog.Logger) otlptrace.Client {
	name := "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"
	if otelSetting(env, name) == "" {
		name = "OTEL_EXPORTER_OTLP_PROTOCOL"
	}
	if slices.Contains(traceChoices(env, log, name, "http/protobuf", "http/json", "grpc"), "grpc") {
		return otlptracegrpc.NewClient()
	}
	return otlptracehttp.NewClient()
}
