package notify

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
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A receiver is a test HTTP server that records messages.
type receiver struct {
	*httptest.Server

	mu     sync.Mutex
	status int
	got    []Message
}

func startReceiver(t *testing.T) *receiver {
	t.Helper()
	r := &receiver{status: http.StatusOK}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		r.mu.Lock()
		defer r.mu.Unlock()
		var m Message
		if err := json.NewDecoder(q.Body).Decode(&m); err != nil || q.Header.Get("Idempotency-Key") != m.ID {
			t.Errorf("got %+v with %v: %v", m, q.Header, err)
		}
		if r.status == http.StatusOK {
			r.got = append(r.got, m)
		}
		w.WriteHeader(r.status)
		_, _ = io.WriteString(w, "thanks")
	}))
	t.Cleanup(r.Close)
	return r
}

// take returns the messages received since the last call and sets the status of future responses.
func (r *receiver) take(status int) []Message {
	r.mu.Lock()
	defer r.mu.Unlock()
	got := r.got
	r.got, r.status = nil, status
	return got
}

// startPod runs a pod whose handler "bad" fails while broken returns true.
func startPod(t *testing.T, store core.Store, broken func() bool, handle func(*core.Scheduler)) *core.Scheduler {
	t.Helper()
	s, err := core.New(store, &core.Options{OnEvent: func(core.Event) {}, Concurrency: 16})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("bad", func(context.Context, core.Run) error {
		if broken() {
			return errors.New("no route to host")
		}
		return nil
	})
	if handle != nil {
		handle(s)
	}
	return runPod(t, s)
}

// runPod runs a scheduler until the test ends.
func runPod(t *testing.T, s *core.Scheduler) *core.Scheduler {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return s
}

// outcomes counts the jobs whose latest run ended with the given kind.
func outcomes(t *testing.T, s *core.Scheduler, kind core.OutcomeKind) int {
	t.Helper()
	n := 0
	for j, err := range s.Jobs(t.Context(), core.JobQuery{Prefix: "job-"}) {
		if err != nil {
			t.Fatal(err)
		}
		if len(j.Recent) > 0 && j.Recent[0].Kind == kind {
			n++
		}
	}
	return n
}

func notifier(t *testing.T, store core.Store, s *core.Scheduler, receivers ...Receiver) *Notifier {
	t.Helper()
	n, err := New(store, s, &Config{Dashboard: "https://belfry.example.com", Receivers: receivers, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestHundredJobsFailAtOnce checks that 100 failures produce one message. The message stays queued
// while the receiver is down, even if another pod takes over.
func TestHundredJobsFailAtOnce(t *testing.T) {
	t.Parallel()
	all, team := startReceiver(t), startReceiver(t) // servers must run outside the bubble
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		var mu sync.Mutex
		broken := true
		s := startPod(t, store, func() bool { mu.Lock(); defer mu.Unlock(); return broken }, nil)
		var jobs []core.Job
		for i := range 100 {
			labels := map[string]string{"team": "a"}
			if i > 0 {
				labels["team"] = "b"
			}
			jobs = append(jobs, core.Job{ID: fmt.Sprintf("job-%02d", i), Handler: "bad", Schedule: core.Every(24 * time.Hour), Labels: labels})
		}
		run := func() {
			for i := range jobs {
				if _, err := s.RunNow(t.Context(), jobs[i].ID); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := s.Put(t.Context(), jobs...); err != nil {
			t.Fatal(err)
		}
		run()
		waitfor.Condition(t, "all jobs have failed", func() bool { return outcomes(t, s, core.Failed) == 100 })

		receivers := []Receiver{{URL: all.URL + "/secret"}, {Name: "team a", URL: team.URL, Labels: map[string]string{"team": "a"}}}
		all.take(http.StatusBadGateway)
		err := notifier(t, store, s, receivers...).Run(t.Context(), core.Run{})
		if err == nil || !strings.Contains(err.Error(), "receiver 1: ") || !strings.Contains(err.Error(), "responded with 502 Bad Gateway thanks") || strings.Contains(err.Error(), "secret") {
			t.Errorf("a receiver that is down: got %v", err)
		}
		const text = "job-00 failed: no route to host https://belfry.example.com/#/jobs/job-00\n" +
			"  Fix: correct the error that belfry why job-00 shows, and then run belfry job run job-00"
		if got := team.take(http.StatusOK); len(got) != 1 || got[0].Text != text {
			t.Errorf("the receiver for one team's jobs got %+v", got)
		}
		all.take(http.StatusOK)
		for range 3 {
			if err := notifier(t, store, s, receivers...).Run(t.Context(), core.Run{}); err != nil {
				t.Fatal(err)
			}
		}
		if got := all.take(http.StatusOK); len(got) != 1 || got[0].Title != "100 jobs failed" || len(got[0].Notices) != 100 {
			t.Errorf("got %+v, want one message about 100 jobs", got)
		}
		mu.Lock()
		broken = false
		mu.Unlock()
		run()
		waitfor.Condition(t, "all jobs have succeeded", func() bool { return outcomes(t, s, core.Succeeded) == 100 })
		if err := notifier(t, store, s, receivers...).Run(t.Context(), core.Run{}); err != nil {
			t.Fatal(err)
		}
		if got := all.take(http.StatusOK); len(got) != 1 || got[0].Title != "100 jobs recovered" {
			t.Errorf("got %+v, want one message about 100 jobs", got)
		}
	})
}

// TestByHandler checks that a handler receives each message in a separate run, with a payload
// rendered from the template.
func TestByHandler(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store, got := memory.New(), make(chan core.Run, 10)
		s := startPod(t, store, func() bool { return true }, func(s *core.Scheduler) {
			s.Handle("page", func(_ context.Context, run core.Run) error {
				got <- run
				return nil
			})
		})
		if err := s.Put(t.Context(), core.Job{ID: "job-1", Handler: "bad", Schedule: core.Every(24 * time.Hour)}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.RunNow(t.Context(), "job-1"); err != nil {
			t.Fatal(err)
		}
		waitfor.Condition(t, "the job has failed", func() bool { return outcomes(t, s, core.Failed) == 1 })
		n := notifier(t, store, s, Receiver{Handler: "page", Body: `{"text": {{json .Title}}}`})
		for range 2 {
			if err := n.Run(t.Context(), core.Run{}); err != nil {
				t.Fatal(err)
			}
		}
		if run := waitfor.Value(t, "the handler runs", got); string(run.Payload.Bytes()) != `{"text": "job-1 failed"}` {
			t.Errorf("the handler got %s", run.Payload.Bytes())
		}
		time.Sleep(time.Minute)
		if len(got) > 0 {
			t.Error("the handler ran twice")
		}
	})
}

// TestOneMessagePerJob checks Receiver.Each, which paging services need to open and close one
// incident per job.
func TestOneMessagePerJob(t *testing.T) {
	t.Parallel()
	store, r := memory.New(), startReceiver(t)
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := notifier(t, store, s, Receiver{URL: r.URL, Each: true})
	m, err := n.load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m.Pending = map[string]*pending{"1": {Notices: []Notice{{Job: "a", Kind: Failing}, {Job: "b", Kind: Failing}}}}
	if err := n.save(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if err := n.Run(t.Context(), core.Run{}); err != nil {
		t.Fatal(err)
	}
	if got := r.take(http.StatusOK); len(got) != 2 || got[0].Title != "a failed" || got[1].Title != "b failed" {
		t.Errorf("got %+v, want one message per job", got)
	}
	if err := n.save(t.Context(), m); !errors.Is(err, core.ErrConflict) {
		t.Errorf("write with stale state: %v, want a conflict", err)
	}
}
