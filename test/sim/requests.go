//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

// The requester is a simulated user who requests runs and expects all of them to execute. Its jobs
// have policies that drop nothing, and no other user changes them.
const (
	labelRequested = "requested"
	sinkJob        = "sink" // downstream of every source job
	sourceJobs     = 5
	oneOffJobs     = 4
)

// requestedJob returns a one-off for the given time, or a manual job if at is zero.
func requestedJob(id string, at time.Time, payload string) core.Job {
	pl := plan{At: at.UnixMilli()}
	if at.IsZero() {
		pl = manualPlan()
	}
	return core.Job{
		ID: id, Handler: "h0", Schedule: pl.schedule(), Payload: core.Bytes([]byte(payload)), Keep: core.MaxSlots,
		Labels:  map[string]string{"plan": pl.label(), labelRequested: "yes"},
		Recover: core.RecoverRerun, Retry: core.Retry{Max: 2, Delay: 700 * time.Millisecond},
	}
}

func (p *user) source(i int) core.Job {
	id := fmt.Sprint("source", i)
	j := requestedJob(id, time.Time{}, id)
	j.OnEnd, j.Overlap = []string{sinkJob}, core.Overlap(p.r.IntN(4))
	if i == 0 {
		j.EveryPod, j.Recover, j.Overlap = core.AllPods, core.RecoverAbandon, core.OverlapSkip
	}
	return j
}

// request requests runs until the fault phase ends.
func (p *user) request(ctx context.Context) {
	p.putWithRetry(ctx, requestedJob(sinkJob, time.Time{}, sinkJob))
	p.w.pause(time.Second) // wait until even stale reads find the sink
	for i := range sourceJobs {
		p.putWithRetry(ctx, p.source(i))
	}
	for n := 0; p.w.faulty() && p.w.pause(time.Duration(p.r.IntN(200))*time.Millisecond); n++ {
		ctx, cancel := context.WithTimeout(ctx, clientTimeout)
		if p.r.IntN(3) == 0 {
			p.requestOneOff(ctx, fmt.Sprint("payload-", n))
		} else {
			p.requestRun(ctx)
		}
		cancel()
	}
}

// requestOneOff creates, reschedules or re-creates a one-off job, even if its previous version is
// running.
func (p *user) requestOneOff(ctx context.Context, payload string) {
	id := fmt.Sprint("once", p.r.IntN(oneOffJobs))
	at := time.Now().Add(time.Duration(p.r.IntN(1500)-300) * time.Millisecond).Truncate(time.Millisecond)
	if !p.w.ledger.announce(id, payload, at) {
		return
	}
	if p.r.IntN(3) == 0 {
		_ = p.c.Delete(ctx, id)
	}
	err := p.c.Put(ctx, requestedJob(id, at, payload))
	p.w.note(id, "the requester puts %s for %s: %v", payload, stamp(at), err)
	if err == nil {
		p.w.ledger.expect(core.Trigger{Job: id, Fire: at})
	}
}

// requestRun runs a source job manually. Sometimes it edits or re-creates the job instead.
func (p *user) requestRun(ctx context.Context) {
	job := p.source(p.r.IntN(sourceJobs))
	switch p.r.IntN(12) {
	case 0:
		p.w.ledger.withdraw(job.ID)
		_ = errors.Join(p.c.Delete(ctx, job.ID), p.c.Put(ctx, job))
	case 1:
		_ = p.c.Put(ctx, job)
	default:
		t, err := p.c.RunNow(ctx, job.ID)
		p.w.note(job.ID, "the requester runs %s: %v", t, err)
		p.w.ledger.requested(t, err)
	}
}
