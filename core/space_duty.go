package core

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

const (
	spacePoll            = time.Minute      // how often a pod checks the store's free space
	spaceWarningInterval = 10 * time.Minute // how often a pod repeats its warning
)

const mebibyte = 1 << 20

// spaceDuty warns while the store is close to full.
func (h *podHost) spaceDuty() duty.Duty {
	return duty.Duty{On: duty.EveryPod, Interval: spacePoll, AtStart: true, Run: h.checkSpace}
}

func (h *podHost) checkSpace(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, h.scheduler.opts.SessionTTL)
	defer cancel()
	space, err := h.scheduler.requests.Space(ctx)
	if err != nil || !space.Low { // other calls report an unreachable store
		return duty.AfterInterval
	}
	usage := fmt.Errorf("the store uses %.0f MiB of %.0f MiB", float64(space.Used)/mebibyte, float64(space.Limit)/mebibyte)
	h.notifier.Emit(Event{Kind: EventSpace, Time: h.scheduler.clock.StoreTime().Time(), Err: usage})
	return spaceWarningInterval
}

// sessionlessExpiryInterval is how often a pod without a session removes expired records.
const sessionlessExpiryInterval = 15 * time.Second

// sessionlessExpiryDuty removes expired tasks and deleted jobs while the pod has no session. A full
// store can reject heartbeats but accept deletions, and the event loop processes no due records
// without a session.
func (h *podHost) sessionlessExpiryDuty() duty.Duty {
	expire := func(ctx context.Context) time.Duration {
		now := h.scheduler.clock.StoreTime()
		queries := []DueQuery{lane.ExpiryLine.Expired(now), lane.MarkerLine.Expired(now), {Queue: keyspace.FailedQueue, To: now.Time()}}
		for _, queue := range h.scheduler.opts.Queues {
			queries = append(queries, DueQuery{Queue: queue, To: now.Time()})
		}
		for _, query := range queries {
			if h.removeExpired(ctx, query) != nil {
				break // the session manager reports an unreachable store
			}
		}
		return duty.AfterInterval
	}
	return duty.Duty{On: duty.PodsWithoutSession, Interval: sessionlessExpiryInterval, Run: expire}
}

// removeExpired deletes the records in a range of the due index whose retention has ended. It stops
// when the pod has a session again.
func (h *podHost) removeExpired(ctx context.Context, q DueQuery) error {
	q.Limit = storeio.PageSize
	for page, err := range h.scheduler.client.IndexPages(ctx, q) {
		if err != nil || h.pod.Status().SessionID() != "" {
			return err
		}
		page = slices.DeleteFunc(page, func(rec Record) bool {
			state, err := step.DecodeState(rec.State)
			return err != nil || !state.Idle()
		})
		if err := h.scheduler.removeExpired(ctx, storeio.KeysOf(page)); err != nil {
			return err
		}
	}
	return nil
}

// removeExpired deletes those of the given job records whose retention has ended. A deletion that
// fails leaves its record in the due index.
func (s *Scheduler) removeExpired(ctx context.Context, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	server, env, err := s.requests.Env(ctx)
	if err != nil {
		return err
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return err
	}
	var ops []Op
	for i := range recs {
		state, spec := step.DecodeRecord(&recs[i])
		if spec == nil || spec.Problem != nil {
			continue
		}
		if _, effects := step.Apply(spec, state, nil, env); effects.Remove && len(effects.Ended) == 0 {
			op := step.RecordOp(recs[i], spec, &effects, step.NoPod)
			op.Server = server
			ops = append(ops, op)
		}
	}
	_, err = s.store.Apply(ctx, ops)
	return err
}
