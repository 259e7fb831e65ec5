package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/metrics"
)

func TestMain(m *testing.M) {
	// After an unread request body, net/http sleeps for 500 ms before it closes the connection. That
	// goroutine always ends, but later than goleak waits.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

// A fixture is a Handler for a running pod.
type fixture struct {
	t       *testing.T
	s       *core.Scheduler
	handler http.Handler
	logged  *strings.Builder
	store   core.Store
}

// newFixture runs a pod with the handlers work, bad, chatty, later and slow until the test ends.
// Unless opts has Trust or a shared token, the handler trusts every request.
func newFixture(t *testing.T, opts Options) *fixture {
	t.Helper()
	store := memory.New()
	collector := metrics.New()
	s, err := core.New(store, &core.Options{Name: "p", OnEvent: collector.Observe})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("work", func(_ context.Context, run core.Run) error {
		_, err := io.WriteString(run.Output(), "done with "+string(run.Payload.Bytes()))
		return err
	})
	s.Handle("bad", func(_ context.Context, run core.Run) error {
		_, err := io.WriteString(run.Output(), "copying\nthe disk is full\n")
		return errors.Join(errors.New("no luck"), err)
	})
	s.Handle("chatty", func(ctx context.Context, run core.Run) error {
		fmt.Fprintln(run.Output(), "<b>half</b> of it")
		_ = run.SaveCheckpoint(ctx, core.JSON("half")) // fails if the run is cancelled at once
		<-ctx.Done()
		return context.Cause(ctx)
	})
	s.Handle("later", func(context.Context, core.Run) error { return core.Snooze(time.Minute) })
	s.Handle("slow", func(ctx context.Context, _ core.Run) error { <-ctx.Done(); return context.Cause(ctx) })
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil && !errors.Is(err, core.ErrDrained) {
			t.Error(err)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	logged := &strings.Builder{}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.NewTextHandler(logged, nil))
	}
	if opts.Metrics == nil {
		opts.Metrics = collector
	}
	if opts.Trust == nil && opts.Token == "" && opts.ReadToken == "" {
		opts.Trust = everybody
	}
	return &fixture{t, s, Handler(s, &opts), logged, store}
}

// everybody and nobody are values for Options.Trust.
func everybody(*http.Request) bool { return true }
func nobody(*http.Request) bool    { return false }

// put adds jobs.
func (b *fixture) put(jobs ...core.Job) {
	b.t.Helper()
	if err := b.s.Put(b.t.Context(), jobs...); err != nil {
		b.t.Fatal(err)
	}
}

// send sends a request. The headers are alternating names and values.
func (b *fixture) send(method, path, body string, headers ...string) *httptest.ResponseRecorder {
	b.t.Helper()
	r := httptest.NewRequestWithContext(b.t.Context(), method, path, strings.NewReader(body))
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	return w
}

// read sends a request that must succeed and returns the decoded response.
func (b *fixture) read(method, path, body string, headers ...string) map[string]any {
	b.t.Helper()
	w := b.send(method, path, body, headers...)
	resp := map[string]any{}
	if w.Code >= http.StatusBadRequest {
		b.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	if w.Body.Len() > 0 {
		if err := json.Unmarshal(w.Body.Bytes(), &resp); err != nil {
			b.t.Fatalf("%s %s: %v: %s", method, path, err, w.Body)
		}
	}
	return resp
}

func hourly(id, handler string) core.Job {
	return core.Job{ID: id, Handler: handler, Schedule: core.Every(time.Hour)}
}
