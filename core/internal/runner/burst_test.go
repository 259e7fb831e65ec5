package runner

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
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
	c := clock.New(nil)
	r := New(Config{
		Clock:    c,
		Workers:  admission.Workers{Total: 1000},
		Handlers: map[string]Handler{"work": work},
		Listener: silentListener{},
		Loop:     eventloop.New(),
		Check:    func(*Call, clock.Reading) error { return nil },
	})
	r.Begin(b.Context())

	done := step.State{Recent: []step.RecentOutcome{{Kind: jobtype.Succeeded, Start: 1, End: 2}}}
	for b.Loop() {
		b.StopTimer()
		now := c.Now()
		for i := range runs {
			spec := jobdef.NewSpec(jobdef.Job{ID: strconv.Itoa(i), Handler: "work", Schedule: jobtype.Schedule(schedule.Every(time.Second))}, 1)
			call := &Call{Spec: spec, Run: step.Run{Claim: spec.ID, Fire: now.Store + 50*clock.Millisecond}}
			r.Add(call, &done, now)
			r.Schedule(call, now)
		}
		b.StartTimer()
		<-all
		r.Results()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*runs), "ns/run")
}

type silentListener struct{ report.Listener }

func (silentListener) Wants(jobtype.EventKind) bool { return false }
func (silentListener) Emit(jobtype.Event)           {}
