package core

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	spacePoll            = time.Minute      // how often a pod checks the store's free space
	spaceWarningInterval = 10 * time.Minute // how often a pod repeats its warning
)

// watchSpace warns while the store is close to full. It runs until ctx ends.
func (r *dueReader) watchSpace(ctx context.Context) {
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(ctx, r.g.opts.SessionTTL)
		space, err := r.g.client.Space(call)
		cancel()
		if err != nil || !space.Low { // other calls report an unreachable store
			sleep(ctx, spacePoll)
			continue
		}
		r.g.notifier.emit(Event{Kind: EventSpace, Time: r.g.clock.storeTime().time(), Err: fmt.Errorf(
			"the store uses %d MiB of %d MiB", space.Used>>20, space.Limit>>20)})
		sleep(ctx, spaceWarningInterval)
	}
}

// sessionlessExpiryInterval is how often a pod without a session removes expired records.
const sessionlessExpiryInterval = 15 * time.Second

// expireWithoutSession removes expired tasks and deleted jobs while the pod has no session. A full
// store can reject heartbeats but accept deletions, and the event loop processes no due records
// without a session. It runs until ctx ends.
func (r *dueReader) expireWithoutSession(ctx context.Context) {
	for {
		if sleep(ctx, sessionlessExpiryInterval); ctx.Err() != nil {
			return
		}
		for _, queue := range slices.Concat(r.g.opts.Queues, []string{failedQueue}) {
			if r.g.fleet.sessions.trusted(r.g.clock.now()) || r.removeExpired(ctx, queue) != nil {
				break // the session manager reports an unreachable store
			}
		}
	}
}

// removeExpired deletes the records in a queue of the due index whose retention has ended. It stops
// when the pod has a session again.
func (r *dueReader) removeExpired(ctx context.Context, queue string) error {
	q := DueQuery{Queue: queue, To: r.g.clock.storeTime().time(), Limit: min(pageSize, MaxBatch)}
	for page, err := range indexPages(ctx, r.g.store, r.g.stripes, q) {
		if err != nil || r.g.fleet.sessions.trusted(r.g.clock.now()) {
			return err
		}
		page = slices.DeleteFunc(page, func(rec Record) bool {
			st, err := decodeState(rec.State)
			return err != nil || !st.idle()
		})
		if err := r.g.client.removeExpired(ctx, keysOf(page)); err != nil {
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
	server, e, err := s.clientEnv(ctx)
	if err != nil {
		return err
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return err
	}
	var ops []Op
	for i := range recs {
		st, sp := decodeRecord(&recs[i])
		if sp == nil || sp.problem != nil {
			continue
		}
		if _, ef := step(sp, st, nil, e); ef.Remove && len(ef.Ended) == 0 {
			op := recordOp(recs[i], sp, &ef, noPod)
			op.Server = server
			ops = append(ops, op)
		}
	}
	_, err = s.store.Apply(ctx, ops)
	return err
}
