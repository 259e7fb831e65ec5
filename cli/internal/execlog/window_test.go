package execlog

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func memoryScheduler(t *testing.T) *core.Scheduler {
	t.Helper()
	store, err := all.Openers().Open(t.Context(), "memory")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestWindowHasSixFireTimes checks that a 30s window contains exactly 6 fire times of "every 5s",
// wherever it starts.
func TestWindowHasSixFireTimes(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC)
	for ms := 0; ms <= 10_000; ms += 125 {
		for _, finer := range []time.Duration{0, 1, time.Microsecond, time.Millisecond, time.Millisecond - 1} {
			w := NewWindow(start.Add(time.Duration(ms)*time.Millisecond+finer), 30*time.Second)
			n := 0
			for f := range core.Every(5 * time.Second).After(w.From.Add(-time.Millisecond)) {
				if f.After(w.To) {
					break
				}
				n++
			}
			if n != 6 {
				t.Fatalf("%s to %s has %d fire times", explain.UTC(w.From), explain.UTC(w.To), n)
			}
		}
	}
}

func TestWindowKeepsNarrowerBounds(t *testing.T) {
	t.Parallel()
	w := NewWindow(time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC), 30*time.Second)
	before, within, after := w.From.Add(-time.Hour), w.From.Add(10*time.Second), w.To.Add(time.Hour)
	for name, c := range map[string]struct{ from, to, wantFrom, wantTo time.Time }{
		"none":   {time.Time{}, time.Time{}, w.From, w.To},
		"wider":  {before, after, w.From, w.To},
		"inside": {within, within, within, within},
		"old":    {before, before, w.From, before},
	} {
		got := w.bound([]core.Job{{NotBefore: c.from, NotAfter: c.to}})[0]
		if !got.NotBefore.Equal(c.wantFrom) || !got.NotAfter.Equal(c.wantTo) {
			t.Errorf("%s: %s to %s", name, explain.UTC(got.NotBefore), explain.UTC(got.NotAfter))
		}
	}
}

// TestWindowReplacesEarlierWindow checks that storing the same jobs again applies the new window,
// and that the expected executions match the stored jobs.
func TestWindowReplacesEarlierWindow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := memoryScheduler(t)
		jobs := []core.Job{
			{ID: "a", Handler: "record", Schedule: core.Every(5 * time.Second)},
			{ID: "b", Handler: "record", Schedule: core.Every(time.Second), Retry: core.Retry{Max: 2}, Recover: core.RecoverRerun},
		}
		seen := map[string]bool{}
		for _, length := range []time.Duration{30 * time.Second, time.Hour, 10 * time.Second} {
			w := NewWindow(time.Now(), length)
			run, err := w.Put(t.Context(), s, jobs, 4)
			if err != nil {
				t.Fatal(err)
			}
			if seen[run.ID] {
				t.Errorf("duplicate run ID %s", run.ID)
			}
			seen[run.ID] = true
			if run.Pods != 4 || len(run.Jobs) != 2 || run.Jobs[0].Attempts != 1 || run.Jobs[1].Attempts != 8 {
				t.Errorf("got %+v", run)
			}
			for _, j := range run.Jobs {
				status, err := s.Job(t.Context(), j.Job)
				if err != nil {
					t.Fatal(err)
				}
				if status.Next.Before(j.From) || !status.NotAfter.Equal(j.To) || !j.To.Equal(w.To) {
					t.Errorf("%s: expected %s to %s, stored: next %s, not after %s", j.Job, explain.UTC(j.From), explain.UTC(j.To), explain.UTC(status.Next), explain.UTC(status.NotAfter))
				}
			}
		}
	})
}

// A slowStore delays its response to each write that changes a job.
type slowStore struct {
	core.Store

	delay time.Duration
}

func (s slowStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	if slices.ContainsFunc(ops, func(op core.Op) bool { return strings.HasPrefix(op.Old.Key, "job/") }) {
		<-time.After(s.delay)
	}
	return applied, err
}

// TestWindowExpectsRunsBeyondHistory checks that Put expects every run even if ten fire times, more
// than the job's history keeps, finish between the write and the read of the job.
func TestWindowExpectsRunsBeyondHistory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		keep int
		late time.Duration // time between creating the window and storing the job
		runs int
	}{
		"default history": {runs: 10},
		"no history":      {keep: -1, runs: 10},
		"stored late":     {late: leadIn + 2500*time.Millisecond, runs: 7},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				data := memory.New()
				defer startPod(t, data.Connect())()
				s, err := core.New(slowStore{Store: data.Connect(), delay: 15 * time.Second}, nil)
				if err != nil {
					t.Fatal(err)
				}
				w := NewWindow(time.Now(), 10*time.Second)
				time.Sleep(c.late)
				run, err := w.Put(t.Context(), s, []core.Job{{ID: "a", Handler: "record", Schedule: core.Every(time.Second), Keep: c.keep}}, 1)
				if err != nil {
					t.Fatal(err)
				}
				status, err := s.Job(t.Context(), "a")
				if err != nil || status.Counts.Succeeded != uint64(c.runs) {
					t.Fatalf("got %+v, %v; want %d runs", status.Counts, err, c.runs)
				}
				if want := w.From.Add(time.Duration(10-c.runs) * time.Second); !run.Jobs[0].From.Equal(want) {
					t.Errorf("runs are expected from %s, want %s", explain.UTC(run.Jobs[0].From), explain.UTC(want))
				}
			})
		})
	}
}

// startPod runs a pod with a "record" handler that does nothing, until stop is called.
func startPod(t *testing.T, store core.Store) (stop func()) {
	t.Helper()
	pod, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	pod.Handle("record", func(context.Context, core.Run) error { return nil })
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- pod.Run(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestWindowRejectsJobThatNeverFires(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := memoryScheduler(t)
		w := NewWindow(time.Now(), 5*time.Second)
		_, err := w.Put(t.Context(), s, []core.Job{{ID: "a", Schedule: core.Every(1000 * time.Hour)}}, 0)
		if err == nil || !strings.Contains(err.Error(), "job a: the schedule") || !errors.Is(err, core.ErrInvalid) {
			t.Errorf("got %v", err)
		}
	})
}

// TestWindowOfPausedJob checks that Put rejects a paused job, which would not fire as expected.
func TestWindowOfPausedJob(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := memoryScheduler(t)
		job := core.Job{ID: "a", Schedule: core.Every(time.Second)}
		if err := s.Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		if err := s.Pause(t.Context(), "a", "freeze", time.Time{}); err != nil {
			t.Fatal(err)
		}
		_, err := NewWindow(time.Now(), 5*time.Second).Put(t.Context(), s, []core.Job{job}, 0)
		if err == nil || !strings.Contains(err.Error(), "paused") {
			t.Errorf("got %v", err)
		}
	})
}
