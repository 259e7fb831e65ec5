package tracing_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/tracing"
	"github.com/belfry-io/belfry/web"
)

const (
	clientTrace  = "0af7651916cd43dd8448eb211c80319c"
	clientSpan   = "b7ad6b7169203331"
	clientParent = "00-" + clientTrace + "-" + clientSpan + "-01"
)

func tracedOptions(provider trace.TracerProvider) *core.Options {
	return &core.Options{OnEnqueue: tracing.OnEnqueue(provider), Middleware: []core.Middleware{tracing.Middleware(provider)}}
}

// A tracedCluster records the spans of a cluster with the handler "mail".
type tracedCluster struct {
	*belfrytest.Cluster

	t     *testing.T
	spans *tracetest.SpanRecorder
}

func withTracedCluster(t *testing.T, test func(t *testing.T, c *tracedCluster)) {
	t.Helper()
	spans := tracetest.NewSpanRecorder()
	register := func(s *core.Scheduler) { s.Handle("mail", func(context.Context, core.Run) error { return nil }) }
	belfrytest.RunWithOptions(t, tracedOptions(sdk.NewTracerProvider(sdk.WithSpanProcessor(spans))), register, func(t *testing.T, c *belfrytest.Cluster) {
		test(t, &tracedCluster{c, t, spans})
	})
}

// ended returns the spans of a kind, of which there must be count.
func (c *tracedCluster) ended(kind trace.SpanKind, count int) (spans []sdk.ReadOnlySpan) {
	c.t.Helper()
	for _, span := range c.spans.Ended() {
		if span.SpanKind() == kind {
			spans = append(spans, span)
		}
	}
	if len(spans) != count {
		c.t.Fatalf("got %d %s spans, want %d", len(spans), kind, count)
	}
	return spans
}

func wantAttributes(t *testing.T, span sdk.ReadOnlySpan, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for _, a := range span.Attributes() {
		got[string(a.Key)] = fmt.Sprint(a.Value.AsInterface())
	}
	for key, value := range want {
		if got[key] != value {
			t.Errorf("span %s: %s is %q, want %q", span.Name(), key, got[key], value)
		}
	}
}

func linksTo(span sdk.ReadOnlySpan, id trace.SpanID) bool {
	return len(span.Links()) == 1 && span.Links()[0].SpanContext.SpanID() == id
}

func TestTaskContinuesTheTraceOfAnHTTPRequest(t *testing.T) {
	t.Parallel()
	withTracedCluster(t, func(t *testing.T, c *tracedCluster) {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api/v1/tasks", strings.NewReader(`{"handler": "mail", "id": "1", "queue": "urgent"}`))
		r.Header.Set("Traceparent", clientParent)
		r.Header.Set("Tracestate", "vendor=1")
		w := httptest.NewRecorder()
		if web.Handler(c.Scheduler, &web.Options{Trust: func(*http.Request) bool { return true }}).ServeHTTP(w, r); w.Code != http.StatusCreated {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		c.Advance(5 * time.Second)

		producer, consumer := c.ended(trace.SpanKindProducer, 1)[0], c.ended(trace.SpanKindConsumer, 1)[0]
		if producer.Name() != "send urgent" || producer.Parent().SpanID().String() != clientSpan {
			t.Errorf("the producer span is %q, with the parent %v", producer.Name(), producer.Parent())
		}
		if id := producer.SpanContext().SpanID(); consumer.Parent().SpanID() != id || !linksTo(consumer, id) {
			t.Errorf("the consumer span has the parent %v and the links %v", consumer.Parent(), consumer.Links())
		}
		if got := consumer.SpanContext(); got.TraceID().String() != clientTrace || got.TraceState().String() != "vendor=1" {
			t.Errorf("the consumer span has the context %v", got)
		}
		for operation, span := range map[string]sdk.ReadOnlySpan{"send": producer, "process": consumer} {
			wantAttributes(t, span, map[string]string{
				"messaging.system": "belfry", "messaging.operation.name": operation, "messaging.operation.type": operation,
				"messaging.destination.name": "urgent", "messaging.message.id": "mail~1", "messaging.batch.message_count": "",
			})
		}
	})
}

func TestBatchesAndLateTasksLinkToTheProducer(t *testing.T) {
	t.Parallel()
	withTracedCluster(t, func(t *testing.T, c *tracedCluster) {
		labels := map[string]string{"team": "shop"}
		_, err := c.Scheduler.EnqueueAll(t.Context(), []core.Task{
			{Handler: "mail", ID: "1", Labels: labels}, {Handler: "mail", ID: "1"}, {Handler: "mail", ID: "2"}, {Handler: "mail", ID: "a,b"},
		})
		if err == nil || len(labels) != 1 {
			t.Fatalf("got the error %v, and the caller's labels are %v", err, labels)
		}
		if _, err := c.Scheduler.Enqueue(t.Context(), core.Task{Handler: "mail", At: time.Now().Add(time.Hour)}); err != nil {
			t.Fatal(err)
		}
		c.Advance(2 * time.Hour)

		producers := c.ended(trace.SpanKindProducer, 2)
		wantAttributes(t, producers[0], map[string]string{
			"messaging.batch.message_count": "4", "messaging.message.id": "", "error.type": "invalid", "belfry.duplicates": "1", "belfry.failures": "1",
		})
		if producers[0].Status().Code != codes.Error || producers[1].Status().Code == codes.Error {
			t.Errorf("the statuses are %v and %v", producers[0].Status(), producers[1].Status())
		}
		for i, consumer := range c.ended(trace.SpanKindConsumer, 3) {
			if consumer.Parent().IsValid() || !linksTo(consumer, producers[i/2].SpanContext().SpanID()) {
				t.Errorf("consumer span %d has the parent %v and the links %v", i, consumer.Parent(), consumer.Links())
			}
		}
	})
}

func TestTaskKeepsItsOwnTraceContext(t *testing.T) {
	t.Parallel()
	withTracedCluster(t, func(t *testing.T, c *tracedCluster) {
		if _, err := c.Scheduler.Enqueue(t.Context(), core.Task{Handler: "mail", Labels: map[string]string{"traceparent": clientParent}}); err != nil {
			t.Fatal(err)
		}
		c.Advance(5 * time.Second)
		producer, parent := c.ended(trace.SpanKindProducer, 1)[0], c.ended(trace.SpanKindConsumer, 1)[0].Parent().SpanID()
		if parent.String() != clientSpan || !linksTo(producer, parent) {
			t.Errorf("the consumer span has the parent %v, and the producer span has the links %v", parent, producer.Links())
		}
	})
}

func TestTracingNeverFailsAnEnqueue(t *testing.T) {
	t.Parallel()
	withTracedCluster(t, func(t *testing.T, c *tracedCluster) {
		for _, test := range []struct{ labels, stateBytes, want int }{{30, 10, 32}, {31, 10, 32}, {32, 10, 32}, {0, 198, 2}, {0, 199, 1}} {
			labels := map[string]string{}
			for i := range test.labels {
				labels[fmt.Sprint("label", i)] = "x"
			}
			state, err := trace.ParseTraceState("v=" + strings.Repeat("x", test.stateBytes))
			if err != nil {
				t.Fatal(err)
			}
			ctx := trace.ContextWithSpanContext(t.Context(), trace.NewSpanContext(trace.SpanContextConfig{
				TraceID: trace.TraceID{1}, SpanID: trace.SpanID{1}, TraceFlags: trace.FlagsSampled, TraceState: state,
			}))
			task, err := c.Scheduler.Enqueue(ctx, core.Task{Handler: "mail", Labels: labels})
			if err != nil {
				t.Fatalf("%+v: %v", test, err)
			}
			if stored, err := c.Scheduler.Job(ctx, task.Job); err != nil || len(stored.Labels) != test.want {
				t.Errorf("%+v: the task has %d labels: %v", test, len(stored.Labels), err)
			}
		}
	})
}
