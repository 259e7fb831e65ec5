//go:build belfrysim

package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A handover is the instant at which a pod learns that another pod is full, and so takes over a
// part of that pod's waiting tasks (R38).
type handover struct {
	pod int // the pod that takes the tasks over
	at  time.Duration
}

// A tickRead is a read of the job "tick" from the due index.
type tickRead struct {
	pod        int
	due, at    time.Duration
	prefetched bool // otherwise the pod's sweep has found the job
}

// A handoverRecorder is a pod's connection. It records the reads through which the pod takes over
// work from a full pod.
type handoverRecorder struct {
	*conn

	overload *overload
	pod      int
	full     map[string]bool // by session, as of the pod's latest read; guarded by overload.mu
}

func (r *handoverRecorder) Sessions(ctx context.Context) ([]core.Session, error) {
	sessions, err := r.conn.Sessions(ctx)
	if err != nil {
		return nil, err
	}

	o := r.overload
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, session := range sessions {
		if session.Ended || session.Pod == strconv.Itoa(r.pod) {
			continue
		}
		var heartbeat struct {
			Full bool `json:"full"`
		}
		if err := json.Unmarshal(session.Info, &heartbeat); err != nil {
			return nil, fmt.Errorf("decode the heartbeat of pod %s: %w", session.Pod, err)
		}
		if heartbeat.Full && !r.full[session.ID] {
			o.handovers = append(o.handovers, handover{pod: r.pod, at: o.now()})
		}
		r.full[session.ID] = heartbeat.Full
	}
	return sessions, nil
}

func (r *handoverRecorder) Due(ctx context.Context, query core.DueQuery) ([]core.Record, error) {
	recs, err := r.conn.Due(ctx, query)

	o := r.overload
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, rec := range recs {
		if rec.Key == "job/tick" {
			prefetched := query.From.Equal(rec.Due) // a prefetch starts at the whole second
			o.tickReads = append(o.tickReads, tickRead{pod: r.pod, due: rec.Due.Sub(o.w.start), at: o.now(), prefetched: prefetched})
		}
	}
	return recs, err
}

// assignedSince returns the time from which a call was both due and assigned to the pod that ran
// it. A pod keeps the order only among the work that is assigned to it.
func (o *overload) assignedSince(c *handlerCall) time.Duration {
	if c.series == "" {
		return o.tickAssignedSince(c)
	}
	since := c.due
	for _, h := range o.handovers {
		if h.pod == c.pod && h.at < c.start {
			since = max(since, h.at)
		}
	}
	return since
}

// tickAssignedSince returns the fire time if the pod alone has prefetched it, and otherwise the time
// of the sweep that took it over. Two pods prefetch it while they disagree about which pod is full.
func (o *overload) tickAssignedSince(c *handlerCall) time.Duration {
	var prefetchedBy []int
	swept := c.due
	for _, read := range o.tickReads {
		switch {
		case read.prefetched && read.due == c.due:
			prefetchedBy = append(prefetchedBy, read.pod)
		case read.pod == c.pod && read.at <= c.start:
			swept = max(swept, read.at)
		}
	}
	if slices.Equal(prefetchedBy, []int{c.pod}) {
		return c.due
	}
	return swept
}
