package execlog

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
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
			if run.Pods != 4 || len(run.Jobs) != 2 || run.Jobs[0].Attempts != 1 || run.Jobs[1].Attempts != 6 {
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
