package core_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestLongerHoldErrorOmitsEmptyParts(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Client()
		soon, later := time.Now().Add(time.Minute), time.Now().Add(time.Hour)
		check := func(err error, terms string) {
			t.Helper()
			if want := "a longer hold already exists (" + terms + "), so"; !errors.Is(err, core.ErrExists) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %s", err, want)
			}
		}
		for group, old := range map[string]struct {
			until             time.Time
			by, reason, terms string
		}{
			"neither": {until: later, terms: "until 2000-01-01T01:00:00Z"},
			"actor":   {by: "ann", terms: "without an end, by ann"},
			"reason":  {reason: "busy", terms: `without an end: "busy"`},
			"both":    {until: later, by: "ann", reason: "busy", terms: `until 2000-01-01T01:00:00Z, by ann: "busy"`},
		} {
			_, err := s.SetOverride(core.WithActor(t.Context(), old.by), core.Override{Group: group, Hold: true, Until: old.until, Reason: old.reason})
			c.Must(err)
			_, err = s.SetOverride(t.Context(), core.Override{Group: group, Hold: true, Until: soon})
			check(err, old.terms)
		}
		c.Must(admin.New(s).Hold(t.Context(), admintype.Hold{Reason: "repair"}))
		check(admin.New(s).Hold(t.Context(), admintype.Hold{Reason: "deploy", Until: soon}), `without an end: "repair"`)
	})
}

// The handlers use backOff, which the guide quotes. Each asks for a shorter hold than the one before,
// so all but the first get ErrExists. The tasks have no retries, so a counted failure would end them.
func TestHandlersHoldTheirGroupAtOnce(t *testing.T) {
	const tasks, limit, longest = 10, 4, time.Minute
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Client()
		var calls, delivered atomic.Int64
		allRunning := make(chan struct{})
		work := func(ctx context.Context, run core.Run) error {
			call := calls.Add(1)
			if call > limit {
				delivered.Add(1)
				return nil
			}
			if call == limit {
				close(allRunning)
			}
			<-allRunning
			time.Sleep(time.Duration(call) * time.Millisecond)
			return backOff(ctx, s, run, "acme", longest/time.Duration(call))
		}
		c.Start(core.Options{Name: "a"}, work)
		c.Start(core.Options{Name: "b"}, work)
		task := core.Task{Group: "acme", GroupLimit: limit, Retry: core.Retry{Max: core.NoTaskRetries}}
		c.EnqueueMany(limit, task)
		<-allRunning
		time.Sleep(2 * time.Second) // the pods obey a hold within this time
		c.EnqueueMany(tasks-limit, task)

		time.Sleep(longest - 3*time.Second)
		if n := calls.Load(); n != limit {
			t.Errorf("%d attempts have started before the longest hold ended, want %d", n, limit)
		}
		time.Sleep(10 * time.Second)
		if n, failed := delivered.Load(), c.FailedTasks(); n != tasks || len(failed) > 0 {
			t.Errorf("%d of %d tasks were delivered, and %d have failed", n, tasks, len(failed))
		}
	})
}
