package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
)

// A world is a fake mail provider and database, which all pods of a test share.
type world struct {
	demoDatabase

	mailError  func(Message) error    // optional
	queryError func(EventQuery) error // optional

	mu   sync.Mutex
	sent []delivery
}

type delivery struct {
	text string
	at   time.Time
}

func (w *world) Send(_ context.Context, _ string, m Message) error {
	if w.mailError != nil {
		if err := w.mailError(m); err != nil {
			return err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sent = append(w.sent, delivery{m.Text, time.Now()})
	return nil
}

func (w *world) Events(ctx context.Context, q EventQuery) ([]Event, error) {
	if w.queryError != nil {
		if err := w.queryError(q); err != nil {
			return nil, err
		}
	}
	return w.demoDatabase.Events(ctx, q)
}

func (w *world) deliveries() []delivery {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.sent)
}

// run runs a test against the service on a belfrytest cluster. The clock starts at midnight UTC.
func (w *world) run(t *testing.T, test func(*testing.T, *belfrytest.Cluster)) {
	t.Helper()
	belfrytest.Run(t, func(s *core.Scheduler) {
		svc := &service{scheduler: s, mailer: w, db: w}
		if err := svc.register(context.Background()); err != nil {
			t.Error(err)
		}
	}, test)
}

// call sends a request to the service's HTTP API, checks the status code and returns the body.
func call(t *testing.T, c *belfrytest.Cluster, method, path, body string, want int) string {
	t.Helper()
	got := httptest.NewRecorder()
	svc := &service{scheduler: c.Scheduler}
	svc.routes().ServeHTTP(got, httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body)))
	if got.Code != want {
		t.Fatalf("%s %s: status %d, want %d: %s", method, path, got.Code, want, got.Body)
	}
	return strings.TrimSpace(got.Body.String())
}

func TestRemindersCanBeRescheduledAndCancelled(t *testing.T) {
	w := &world{}
	w.run(t, func(t *testing.T, c *belfrytest.Cluster) {
		start := time.Now().Truncate(time.Second)
		at := func(d time.Duration) string { return start.Add(d).Format(time.RFC3339) }
		for _, id := range []string{"moved", "cancelled", "moved"} { // the client repeats one request
			call(t, c, "POST", "/reminders/"+id, fmt.Sprintf(`{"to":"ann","text":%q,"at":%q}`, id, at(time.Hour)), http.StatusOK)
		}
		call(t, c, "PATCH", "/reminders/moved", fmt.Sprintf(`{"at":%q}`, at(2*time.Hour)), http.StatusOK)
		call(t, c, "DELETE", "/reminders/cancelled", "", http.StatusOK)

		c.Advance(3 * time.Hour)

		sent := w.deliveries()
		if len(sent) != 1 || sent[0].text != "moved" || sent[0].at.Sub(start).Truncate(time.Minute) != 2*time.Hour {
			t.Errorf("sent %v, want only the moved reminder, after two hours", sent)
		}
		call(t, c, "DELETE", "/reminders/moved", "", http.StatusNotFound)
	})
}

func TestEmailsKeepTheProvidersRate(t *testing.T) {
	w := &world{}
	w.run(t, func(t *testing.T, c *belfrytest.Cluster) {
		for range 250 {
			call(t, c, "POST", "/emails", `{"to":"ann","text":"hello"}`, http.StatusOK)
		}
		c.Advance(5 * time.Minute)

		sent := w.deliveries()
		if len(sent) != 250 {
			t.Fatalf("sent %d emails, want 250", len(sent))
		}
		for i := range len(sent) - 100 {
			if d := sent[i+100].at.Sub(sent[i].at); d < time.Minute {
				t.Fatalf("sent 101 emails in %v", d)
			}
		}
	})
}

func TestEmailWaitsForABusyProvider(t *testing.T) {
	w := &world{mailError: func(Message) error {
		if time.Now().UTC().Hour() == 0 {
			return errBusy
		}
		return nil
	}}
	w.run(t, func(t *testing.T, c *belfrytest.Cluster) {
		call(t, c, "POST", "/emails", `{"to":"ann","text":"hello"}`, http.StatusOK)
		c.Advance(2 * time.Hour)

		// Twenty retries would allow only 21 attempts.
		if got := c.TaskOutcomes(string(Email)); len(got) != 1 || got[0].Attempt <= 21 || len(w.deliveries()) != 1 {
			t.Errorf("outcomes: %+v, sent: %v", got, w.deliveries())
		}
	})
}

func TestRejectedEmailIsReported(t *testing.T) {
	w := &world{mailError: func(Message) error { return errRejected }}
	w.run(t, func(t *testing.T, c *belfrytest.Cluster) {
		call(t, c, "POST", "/emails", `{"to":"nobody","text":"hello"}`, http.StatusOK)
		c.Advance(90 * time.Minute)

		if got := c.TaskOutcomes(string(Email)); len(got) != 1 || got[0].Kind != core.Failed || got[0].Attempt != 1 {
			t.Errorf("outcomes of the email: %+v", got)
		}
		if got := c.Outcomes("check-failed-tasks"); len(got) != 1 || got[0].Kind != core.Failed {
			t.Errorf("outcomes of the hourly check: %+v", got)
		}
	})
}

func TestDigestsContainEachEventOnce(t *testing.T) {
	// The database fails on the first query for a second page. It is also down for all of 3 January.
	var once sync.Once
	w := &world{queryError: func(q EventQuery) (err error) {
		if q.AfterID != 0 {
			once.Do(func() { err = errors.New("connection reset") })
		}
		if time.Now().UTC().Day() == 3 {
			return errors.New("connection refused")
		}
		return err
	}}
	w.run(t, func(t *testing.T, c *belfrytest.Cluster) {
		call(t, c, "PUT", "/digests/ann", `{"zone":"Nowhere/Special"}`, http.StatusBadRequest)
		call(t, c, "PUT", "/digests/ann", `{"zone":"Europe/Paris"}`, http.StatusOK)
		c.Advance(4 * 24 * time.Hour)

		runs := c.Outcomes(digestID("ann"))
		if len(runs) != 4 || runs[0].Attempt != 2 || runs[2].Kind != core.Failed {
			t.Fatalf("outcomes: %+v", runs)
		}
		var got, want []string
		for _, d := range w.deliveries() {
			got = append(got, strings.Split(d.text, "\n")...)
		}
		for at := runs[0].Fire.AddDate(0, 0, -7); !at.After(runs[3].Fire); at = at.Add(time.Hour) {
			want = append(want, at.Format(time.RFC3339))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("the digests contain %d events, want each of %d once: %v", len(got), len(want), got)
		}
	})
}

func TestCampaignReportsItsProgressAndEnd(t *testing.T) {
	w := &world{mailError: func(m Message) error {
		switch {
		case m.To == "nobody":
			return errRejected
		case m.To == "slow" && time.Now().UTC().Minute() < 2:
			return errBusy
		}
		return nil
	}}
	w.run(t, func(t *testing.T, c *belfrytest.Cluster) {
		expect := func(status string, sent int) {
			t.Helper()
			got := call(t, c, "GET", "/campaigns/spring", "", http.StatusOK)
			if got != status || len(w.deliveries()) != sent {
				t.Fatalf("got %s after sending %v, want %s after %d emails", got, w.deliveries(), status, sent)
			}
		}
		for range 2 { // the client repeats its request
			call(t, c, "POST", "/campaigns/spring", `{"owner":"eve","emails":[{"to":"slow"},{"to":"ann"},{"to":"nobody"}]}`, http.StatusOK)
		}
		c.Advance(time.Minute)
		expect(`{"done":false,"progress":{"total":3,"pending":1,"failed":1}}`, 1)

		c.Advance(4 * time.Minute)
		expect(`{"done":true,"progress":{"total":3,"pending":0,"failed":1}}`, 3)
		if got := w.deliveries()[2].text; got != "Campaign spring has ended: 1 of 3 emails failed" {
			t.Errorf("the report is %q", got)
		}
	})
}

func TestCancelledEmailIsNoSuccess(t *testing.T) {
	new(world).run(t, func(t *testing.T, c *belfrytest.Cluster) {
		call(t, c, "POST", "/campaigns/spring", `{"owner":"eve","emails":[{"to":"ann"},{"to":"bob"}]}`, http.StatusOK)
		if err := c.Scheduler.CancelTask(t.Context(), Email.TaskID(campaignPrefix("spring")+"0")); err != nil {
			t.Fatal(err)
		}
		c.Advance(time.Minute)
		if got := call(t, c, "GET", "/campaigns/spring", "", http.StatusOK); got != `{"done":true,"progress":{"total":2,"pending":0,"failed":1}}` {
			t.Errorf("the status is %s", got)
		}
	})
}
