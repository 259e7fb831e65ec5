package pod

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// BenchmarkBurst measures the time from a shared fire time until all handlers have returned. This
// time determines how late the runs of a burst start.
func BenchmarkBurst(b *testing.B) {
	const runs = 10_000
	var returned atomic.Int64
	all := make(chan struct{})
	work := func(context.Context, ClaimedRun) *Failure {
		if returned.Add(1)%runs == 0 {
			all <- struct{}{}
		}
		return nil
	}
	opts := &Options{Name: "a", Queues: []string{jobdef.DefaultQueue}, Concurrency: 1000, SessionTTL: time.Minute}
	p := New(opts, storeio.NewClient(sessionStore{}, clock.New(nil), false), 1, map[string]Handler{"work": work}, silentHost{})
	p.values = handlerParent(b.Context())
	p.shared.maintenance.Store(&records.Maintenance{}) // a pod starts nothing until it knows the holds
	p.sessionWG.Go(func() { p.fleet.sessions.Run(b.Context()) })
	b.Cleanup(p.sessionWG.Wait)
	for p.session.id == "" {
		<-p.inbox.wake
		p.session.id = p.fleet.sessions.Session().ID
	}
	p.loops.Go(func() { p.runs.dispatcher.loop(p.stopDispatcher) })
	defer p.loops.Wait()
	defer close(p.stopDispatcher)

	done := step.State{Recent: []step.RecentOutcome{{Kind: step.Succeeded, Start: 1, End: 2}}}
	for b.Loop() {
		b.StopTimer()
		due := p.clock.Now().Store + 50*clock.Millisecond
		for i := range runs {
			sp := jobdef.NewSpec(jobdef.Job{ID: strconv.Itoa(i), Handler: "work", Schedule: schedule.Every(time.Second)}, 1)
			p.start(&heldJob{spec: sp, state: done}, step.Run{Claim: p.session.nextClaim(), Fire: due}, p.session.id, p.clock.Now())
		}
		b.StartTimer()
		<-all
		p.inbox.take()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*runs), "ns/run")
}

// A sessionStore accepts a pod's heartbeats, and supports nothing else.
type sessionStore struct{ storeio.Store }

func (sessionStore) Apply(context.Context, []storetype.Op) (storetype.Applied, error) {
	return storetype.Applied{}, nil
}
func (sessionStore) Sessions(context.Context) ([]storetype.Session, error) { return nil, nil }

func (sessionStore) OpenSession(_ context.Context, s storetype.Session) (storetype.Session, error) {
	return s, nil
}

func (sessionStore) RenewSession(_ context.Context, s storetype.Session) (storetype.Session, error) {
	return s, nil
}

// A silentHost wants no events.
type silentHost struct{ Host }

func (silentHost) Wants(EventKind) bool { return false }
func (silentHost) Describe(*fleet.Info) {}
