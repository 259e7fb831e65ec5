//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"time"

	"github.com/belfry-io/belfry/core"
)

var errWork = errors.New("simulated handler failure")

// A result is the way in which a handler ended.
type result string

const (
	resultSucceeded result = "success"
	resultFailed    result = "failure"
	resultPermanent result = "permanent failure"
	resultSnoozed   result = "snooze"
)

// handle is the handler of every job. Its behaviour is derived from the seed, the trigger and the
// attempt, so it does not depend on which pod runs it.
func (p *pod) handle(ctx context.Context, run core.Run) error {
	h := fnv.New64a()
	_, _ = h.Write([]byte(run.String()))
	r := rand.New(rand.NewPCG(p.w.opts.Seed, h.Sum64()+uint64(run.Attempt)))
	p.wait()
	x := p.w.check.started(ctx, p, &run)
	end := resultFailed
	defer func() { p.w.check.ended(x, end) }()
	if run.Labels["probe"] != "" {
		end = resultSucceeded
		return nil
	}
	slowToCancel, d, n := r.IntN(20) == 0, p.duration(r), r.IntN(12)
	saves := r.IntN(8) == 0 || d > p.w.Slow // long runs are the most likely to be superseded
	if saves {
		p.save(ctx, x, "before")
	}
	done := p.work(ctx, d, slowToCancel)
	if saves {
		p.save(context.WithoutCancel(ctx), x, "after")
	}
	if !done {
		return context.Cause(ctx)
	}
	switch n {
	case 0:
		return errWork
	case 1:
		end = resultPermanent
		return core.Permanent(errWork)
	case 2:
		return core.RetryAfter(errWork, time.Duration(r.IntN(2000))*time.Millisecond)
	case 3:
		panic("simulated handler panic")
	case 4:
		end = resultSnoozed
		return core.Snooze(time.Duration(r.IntN(1000)) * time.Millisecond)
	}
	end = resultSucceeded
	return nil
}

// save saves a checkpoint. The handler continues whatever the result is.
func (p *pod) save(ctx context.Context, x *activeRun, stage string) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	value := fmt.Sprint(stage, "-", x.run.Token)
	check := p.w.check.saving(x, value)
	check(x.run.SaveCheckpoint(ctx, core.Bytes([]byte(value))))
}

// duration returns a random handler duration. After the faults have ended, it returns at most 50
// ms.
func (p *pod) duration(r *rand.Rand) time.Duration {
	d := time.Duration(0)
	switch n := r.IntN(20); {
	case n < 8:
	case n < 14:
		d = time.Duration(r.Int64N(int64(50 * time.Millisecond)))
	case n < 17:
		d = time.Duration(r.Int64N(int64(time.Second)))
	case n < 19:
		d = time.Duration(r.Int64N(int64(p.w.Slow)))
	default:
		d = time.Duration(r.Int64N(int64(3 * p.w.TTL)))
	}
	if !p.w.faulty() {
		d = min(d, 50*time.Millisecond)
	}
	return d
}

// work sleeps for d and returns true, or returns false if ctx ends or the pod dies first. If
// slowToCancel is set, it reacts to cancellation late, sometimes after the engine has stopped
// waiting.
func (p *pod) work(ctx context.Context, d time.Duration, slowToCancel bool) bool { //nolint:revive // the flag describes the simulated handler
	defer p.wait()
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-p.dead:
		return false
	case <-ctx.Done():
	}
	if slowToCancel {
		select {
		case <-time.After(d % (8 * time.Second)):
		case <-p.dead:
		}
	}
	return false
}
