package core

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkBurst measures the time from a shared fire time until all handlers have returned. This
// time determines how late the runs of a burst start.
func BenchmarkBurst(b *testing.B) {
	const runs = 10_000
	var returned atomic.Int64
	all := make(chan struct{})
	work := func(context.Context, claimedRun) *failure {
		if returned.Add(1)%runs == 0 {
			all <- struct{}{}
		}
		return nil
	}
	opts := &Options{Name: "a", Queues: []string{DefaultQueue}, Concurrency: 1000, SessionTTL: time.Minute}
	p := newPod(opts, newStoreCalls(sessionStore{}, newClock(nil), false), 1, map[string]podHandler{"work": work}, silentHost{})
	p.values = b.Context()
	p.sessionWG.Go(func() { p.fleet.sessions.run(b.Context()) })
	b.Cleanup(p.sessionWG.Wait)
	for p.session.id == "" {
		<-p.inbox.wake
		p.session.id = p.fleet.sessions.session().ID
	}
	p.loops.Go(func() { p.runs.dispatcher.loop(p.stopDispatcher) })
	defer p.loops.Wait()
	defer close(p.stopDispatcher)

	done := state{Recent: []recentOutcome{{Kind: Succeeded, Start: 1, End: 2}}}
	for b.Loop() {
		b.StopTimer()
		due := p.clock.now().store + 50*millisecond
		for i := range runs {
			sp := newSpec(Job{ID: strconv.Itoa(i), Handler: "work", Schedule: Every(time.Second)}, 1)
			p.start(&heldJob{spec: sp, st: done}, run{Claim: p.session.nextClaim(), Fire: due}, p.session.id, p.clock.now())
		}
		b.StartTimer()
		<-all
		p.inbox.take()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*runs), "ns/run")
}

// A sessionStore accepts a pod's heartbeats, and supports nothing else.
type sessionStore struct{ Store }

func (sessionStore) Apply(context.Context, []Op) (Applied, error) { return Applied{}, nil }
func (sessionStore) Sessions(context.Context) ([]Session, error)  { return nil, nil }

func (sessionStore) OpenSession(_ context.Context, s Session) (Session, error) { return s, nil }

func (sessionStore) RenewSession(_ context.Context, s Session) (Session, error) { return s, nil }

// A silentHost wants no events.
type silentHost struct{ podHost }

func (silentHost) Wants(EventKind) bool { return false }
func (silentHost) Describe(*podInfo)    {}
