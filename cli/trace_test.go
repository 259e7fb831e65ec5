package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestPodTraces checks that each attempt is exported as a span to the collector in the OTEL
// variables, and that the trace context is passed to programs and HTTP requests.
func TestPodTraces(t *testing.T) {
	proctest.SkipIfShort(t, "runs a pod and a collector in real time")
	var mu sync.Mutex
	spans, parents := map[string][]*trace.Span{}, map[string]string{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		if r.URL.Path != "/v1/traces" { // the job's own request
			parents["request"] = r.Header.Get("Traceparent")
			return
		}
		var sent collector.ExportTraceServiceRequest
		if err != nil || proto.Unmarshal(body, &sent) != nil {
			t.Errorf("the collector got %q: %v", body, err)
		}
		for _, of := range sent.GetResourceSpans() {
			for _, scope := range of.GetScopeSpans() {
				for _, s := range scope.GetSpans() {
					spans[s.GetName()] = append(spans[s.GetName()], s)
				}
			}
		}
		w.Header().Set("Content-Type", "application/x-protobuf")
	}))
	defer server.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "100")
	dir := t.TempDir()
	file := filepath.Join(dir, "jobs.yaml")
	jobs := `jobs:
- {id: program, schedule: every 1s, max_runs: 1, handler: exec, retry: {max: 1, delay: 100ms}, payload: {shell: true, argv: ["printf $TRACEPARENT > ` + dir + `/$BELFRY_ATTEMPT; test $BELFRY_ATTEMPT = 2"]}}
- {id: request, schedule: every 1s, max_runs: 1, handler: http, payload: {url: "` + server.URL + `/called"}}
`
	if err := os.WriteFile(file, []byte(jobs), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan int, 1)
	log := &syncbuf.Buffer{}
	go func() {
		ended <- Main(ctx, []string{"pod", "--backend", "memory", "--jobs-file", file}, Config{
			Backends: all.Openers(), Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: log,
		})
	}()
	waitfor.Condition(t, "three spans have arrived", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(spans["program"]) == 2 && len(spans["request"]) == 1
	})
	stop()
	if code := waitfor.Value(t, "the command exits", ended); code != ExitOK {
		t.Errorf("exit code %d\n%s", code, log)
	}
	mu.Lock()
	defer mu.Unlock()
	for i, s := range spans["program"] {
		text, err := os.ReadFile(filepath.Join(dir, string(rune('1'+i))))
		if err != nil {
			t.Fatal(err)
		}
		checkSpan(t, s, string(text), map[string]string{"belfry.job": "program", "belfry.outcome": []string{"failed", "succeeded"}[i]})
	}
	checkSpan(t, spans["request"][0], parents["request"], map[string]string{"belfry.job": "request", "belfry.outcome": "succeeded"})
}

// A grpcCollector receives spans over gRPC.
type grpcCollector struct {
	collector.UnimplementedTraceServiceServer

	names chan string
}

func (c *grpcCollector) Export(_ context.Context, sent *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	c.names <- sent.GetResourceSpans()[0].GetScopeSpans()[0].GetSpans()[0].GetName()
	return &collector.ExportTraceServiceResponse{}, nil
}

// TestPodTracesByGRPC checks that pending spans are flushed when the pod exits.
func TestPodTracesByGRPC(t *testing.T) {
	proctest.SkipIfShort(t, "runs a pod and a collector in real time")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &grpcCollector{names: make(chan string, 10)}
	server := grpc.NewServer()
	collector.RegisterTraceServiceServer(server, c)
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	defer func() {
		server.Stop()
		<-ended
	}()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+l.Addr().String())
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "3600000")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	const jobs = "jobs: [{id: bell, schedule: every 100ms, handler: log, payload: {message: ding-dong}}]"
	log, exited := &syncbuf.Buffer{}, make(chan int, 1)
	go func() {
		exited <- Main(ctx, []string{"pod", "--backend", "memory", "--jobs-file", "-"}, Config{
			Backends: all.Openers(), Stdin: strings.NewReader(jobs), Stdout: io.Discard, Stderr: log,
		})
	}()
	waitfor.Condition(t, "the job has run", func() bool { return strings.Contains(log.String(), "ding-dong") })
	stop()
	code := waitfor.Value(t, "the command exits", exited)
	if code != ExitOK || len(c.names) == 0 {
		t.Fatalf("exit code %d, %d spans\n%s", code, len(c.names), log)
	}
	if name := <-c.names; name != "bell" {
		t.Errorf("the span is called %q", name)
	}
}

// checkSpan checks a span's status and attributes, and that it matches the traceparent that the run
// received.
func checkSpan(t *testing.T, s *trace.Span, parent string, want map[string]string) {
	t.Helper()
	if traceparent := fmt.Sprintf("00-%x-%x-01", s.GetTraceId(), s.GetSpanId()); parent != traceparent {
		t.Errorf("%s received traceparent %q, want %q", s.GetName(), parent, traceparent)
	}
	failed := s.GetStatus().GetCode() == trace.Status_STATUS_CODE_ERROR
	if failed == (want["belfry.outcome"] == "succeeded") {
		t.Errorf("%s has the status %v", s.GetName(), s.GetStatus())
	}
	for _, a := range s.GetAttributes() {
		if v, ok := want[a.GetKey()]; ok {
			if a.GetValue().GetStringValue() != v {
				t.Errorf("%s: %s is %v, want %s", s.GetName(), a.GetKey(), a.GetValue(), v)
			}
			delete(want, a.GetKey())
		}
	}
	if len(want) > 0 {
		t.Errorf("%s lacks %v", s.GetName(), want)
	}
}
