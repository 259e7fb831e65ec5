package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// A Turn describes one of the pods returned by [Client.Order]. The pods take turns trying to
// claim a run.
type Turn struct {
	Pod     string `json:"pod"`
	Session string `json:"session"`
	Able    bool   `json:"able"`          // whether the pod has the job's handler and features; if not, it leaves the fire time to the next pod
	Idle    string `json:"idle,omitzero"` // why the pod is not claiming: "draining", "cordoned", "full", "silent" or "clock off"; empty if it is claiming
}

// Order returns the pods that serve the job's queue, in the order in which they may claim a run.
// The due argument is the time at which the run is due. The order can differ from one due time to
// another.
//
// The first pod may claim the run immediately. The second pod waits one grace period, the third
// waits two, and so on. The grace period is 150 ms, or longer on a slow store. Once a run is
// overdue by more than three grace periods, the pods compute their order from the current time (in
// whole seconds) instead of the due time.
//
// If the due time is in the past, Order uses session records to find the pods that were running at
// that time. Session records are kept for a day.
func (c *Client) Order(ctx context.Context, job core.Job, due time.Time) ([]Turn, error) {
	fail := func(err error) ([]Turn, error) {
		return nil, fmt.Errorf("cannot compute the order in which pods claim runs of job %q: %w", job.ID, err)
	}
	stripes, err := c.client.StripeCount(ctx)
	if err != nil {
		return fail(err)
	}
	now, err := c.Now(ctx)
	if err != nil {
		return fail(err)
	}
	all, err := c.store.Sessions(ctx)
	if err != nil {
		return fail(err)
	}

	at := clock.FromTime(due)
	definition := (*jobdef.Job)(&job)
	var pods []assign.Assignee
	turns := map[string]Turn{}
	for i := range all {
		info, err := fleet.DecodeInfo(all[i].Info)
		if err != nil || !wasAssignable(&all[i], &info, definition.QueueName(), min(at, clock.FromTime(now))) {
			continue
		}
		t := Turn{
			Pod:     all[i].Pod,
			Session: all[i].ID,
			Able:    info.HasHandler(definition.HandlerName()) && info.HasFeatures(definition.Features()),
			Idle:    idleReason(&all[i], &info, min(at, clock.FromTime(now))),
		}
		turns[t.Session] = t
		pods = append(pods, assign.NewAssignee(t.Session, info.Sticky))
	}

	d := assign.New(assign.Key{Queue: definition.QueueName(), Bucket: assign.BucketOf(at)}, stripes, pods)
	order := make([]Turn, 0, len(pods))
	for _, p := range d.Ranking(core.StripeOf(keyspace.JobPrefix+job.ID, stripes)) {
		order = append(order, turns[d.Pods[p].Session])
	}
	return order, nil
}

// wasAssignable reports whether jobs in the queue could be assigned to the session at the given
// time.
func wasAssignable(s *core.Session, info *fleet.Info, queue string, at clock.Micros) bool {
	switch {
	case info.Started > at:
		return false
	case s.Ended && info.Draining:
		at -= clock.FromDuration(fleet.HeartbeatInterval) // the pod ended its own session soon after its last heartbeat
	case s.Ended:
		at -= clock.FromDuration(s.TTL)
	}
	wasOpen := !s.Ended || at <= info.HeartbeatTime()
	return slices.Contains(info.Queues, queue) && wasOpen
}

// idleReason returns the reason why a pod was not claiming at the given time, or "" if there is
// none. Only the status in the pod's latest heartbeat is available.
func idleReason(s *core.Session, info *fleet.Info, at clock.Micros) string {
	latest := at >= info.HeartbeatTime()-clock.FromDuration(fleet.HeartbeatInterval)
	switch {
	case at-info.HeartbeatTime() > clock.FromDuration(min(fleet.SuspectAfter, s.TTL/4)):
		return "silent"
	case latest && info.Draining && at >= info.ClaimsUntil:
		return "draining"
	case latest && info.Cordoned:
		return "cordoned"
	case latest && info.Full:
		return "full"
	case latest && info.ClockOff:
		return "clock off"
	}
	return ""
}
