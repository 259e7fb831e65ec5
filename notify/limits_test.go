package notify

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A rig connects a notifier to in-process webhooks, so that it can run in simulated time.
type rig struct {
	t     *testing.T
	store *memory.Store
	s     *core.Scheduler
	n     *Notifier
	jobs  int

	// respond, if set, runs before a webhook accepts a message. An error rejects the message.
	respond func(host string, m *Message) error

	mu  sync.Mutex
	got map[string][]Notice // by host
}

func newRig(t *testing.T, receivers ...Receiver) *rig {
	t.Helper()
	r := &rig{t: t, store: memory.New(), got: map[string][]Notice{}}
	r.s = startPod(t, r.store, func() bool { return true }, func(s *core.Scheduler) {
		s.Handle("report", func(_ context.Context, run core.Run) error {
			if string(run.Payload.Bytes()) == "0" {
				return errors.New("no such customer")
			}
			return nil
		})
		s.Handle("page", func(_ context.Context, run core.Run) error {
			var m Message
			err := json.Unmarshal(run.Payload.Bytes(), &m)
			r.accept("page", &m)
			return err
		})
	})
	r.n = notifier(t, r.store, r.s, receivers...)
	r.n.client.Transport = r
	return r
}

func (r *rig) RoundTrip(q *http.Request) (*http.Response, error) {
	var m Message
	err := errors.Join(q.Context().Err(), json.NewDecoder(q.Body).Decode(&m))
	if err == nil && r.respond != nil {
		err = r.respond(q.Host, &m)
	}
	if err != nil {
		return nil, err
	}
	r.accept(q.Host, &m)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func (r *rig) accept(host string, m *Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got[host] = append(r.got[host], m.Notices...)
}

// fail adds n jobs with the given number of incompressible labels, and waits until they fail.
func (r *rig) fail(n, labels int) {
	r.t.Helper()
	jobs := make([]core.Job, n)
	for i := range jobs {
		r.jobs++
		jobs[i] = core.Job{
			ID: fmt.Sprint("job-", r.jobs), Handler: "bad", Labels: map[string]string{},
			Schedule: core.Every(24 * time.Hour).From(time.Now().Add(time.Second)),
		}
		for k := range labels {
			for range 7 {
				jobs[i].Labels[fmt.Sprint("label-", k)] += rand.Text()
			}
		}
	}
	if err := r.s.Put(r.t.Context(), jobs...); err != nil {
		r.t.Fatal(err)
	}
	<-time.After(5 * time.Second) // simulated time
}

// run runs the notifier once, under its job's timeout. want is part of the error, or "" for none.
func (r *rig) run(want string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), Job().Timeout)
	defer cancel()
	if err := r.n.Run(ctx, core.Run{}); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		r.t.Fatalf("got error %v, want %q", err, want)
	}
}

// wantAll checks that the host has received exactly one notice per job, with the job's error.
func (r *rig) wantAll(host string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	jobs := map[string]bool{}
	for _, n := range r.got[host] {
		if n.Problem == "no route to host" {
			jobs[n.Job] = true
		}
	}
	if len(jobs) != r.jobs || len(r.got[host]) != r.jobs {
		r.t.Errorf("%s got %d notices with the errors of %d jobs, want %d", host, len(r.got[host]), len(jobs), r.jobs)
	}
}

// down rejects the messages to one host.
func down(name string) func(string, *Message) error {
	return func(host string, _ *Message) error {
		if host == name {
			return errors.New("unavailable")
		}
		return nil
	}
}

func TestRelease_ThousandsOfJobsFailAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://batch"}, Receiver{URL: "http://each", Each: true})
		r.fail(5000, 0)
		r.respond = down("batch")
		r.run("unavailable")
		r.wantAll("each")
		r.respond = nil
		r.run("")
		r.wantAll("each")
		r.wantAll("batch")
	})
}

func TestHeavy_NoticesExceedRecordAndPayload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://hook"}, Receiver{Handler: "page"})
		r.fail(350, 32)
		r.respond = down("hook")
		r.run("unavailable")
		r.respond = nil
		r.run("")
		time.Sleep(5 * time.Second)
		r.wantAll("hook")
		r.wantAll("page")
		if recs, err := r.store.List(t.Context(), core.ListQuery{Prefix: admintype.NotifierKey, Limit: 10}); err != nil || len(recs) != 1 {
			t.Errorf("%d records remain, want 1: %v", len(recs), err)
		}
	})
}

func TestSlowReceiverOutlastsTheTimeout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://slow", Each: true}, Receiver{URL: "http://fast"})
		r.fail(50, 0)
		r.respond = func(host string, _ *Message) error {
			if host == "slow" {
				time.Sleep(7 * time.Second)
			}
			return nil
		}
		for range 7 {
			r.run("")
			r.wantAll("fast")
		}
		r.wantAll("slow")
	})
}

func TestCancelledRunRepeatsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://each", Each: true})
		r.fail(5, 0)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		r.respond = func(string, *Message) error { cancel(); return nil }
		if err := r.n.Run(ctx, core.Run{}); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a cancellation", err)
		}
		r.run("")
		r.wantAll("each")
	})
}

// A receiver may have processed a message whose response was lost. It can deduplicate the retry
// only if the message ID is unchanged.
func TestRetriedMessageKeepsItsID(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://hook"})
		ids := map[string]bool{}
		r.respond = func(_ string, m *Message) error { ids[m.ID] = true; return errors.New("no response") }
		for range 3 {
			r.fail(2, 0)
			r.run("no response")
		}
		if len(ids) != 1 {
			t.Errorf("the first message was sent under %d IDs", len(ids))
		}
		r.respond = nil
		r.run("")
		r.wantAll("hook")
	})
}

func TestSuccessorRepeatsOnlyTheMessageInFlight(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://each", Each: true})
		r.fail(5, 0)
		r.n.store = r.store.Connect()
		r.respond = func(_ string, m *Message) error {
			if m.Notices[0].Job == "job-4" {
				return errors.Join(errors.New("killed"), r.n.store.Close())
			}
			return nil
		}
		r.run("killed")
		r.n.store, r.respond = r.store, nil
		r.run("")
		r.wantAll("each")
	})
}
