package core

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// A Turn describes one of the pods returned by [Scheduler.Order]. The pods take turns trying to
// claim a run.
type Turn struct {
	Pod     string `json:"pod"`
	Session string `json:"session"`
	Able    bool   `json:"able"`          // whether the pod has the job's handler; if not, it leaves the fire time to the next pod
	Idle    string `json:"idle,omitzero"` // why the pod is not claiming: "draining", "cordoned", "full", "silent" or "clock off"; empty if it is claiming
}

// Now returns the current time according to the backend's clock.
//
// If the backend has no clock, the result is the median of the pods' clocks. With an even number of
// pods, the earlier of the two middle values is used. If there is neither a backend clock nor a
// pod, the result is the local clock's time.
func (s *Scheduler) Now(ctx context.Context) (time.Time, error) {
	_, e, err := s.clientEnv(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot read the backend's clock: %w", err)
	}
	return e.Now.time(), nil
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
func (s *Scheduler) Order(ctx context.Context, job Job, due time.Time) ([]Turn, error) {
	fail := func(err error) ([]Turn, error) {
		return nil, fmt.Errorf("cannot compute the order in which pods claim runs of job %q: %w", job.ID, err)
	}
	stripes, err := s.calls.stripeCount(ctx)
	if err != nil {
		return fail(err)
	}
	now, err := s.Now(ctx)
	if err != nil {
		return fail(err)
	}
	all, err := s.store.Sessions(ctx)
	if err != nil {
		return fail(err)
	}
	at := microsOf(due)
	var pods []assignee
	turns := map[string]Turn{}
	for i := range all {
		info, err := decodePodInfo(all[i].Info)
		if err != nil || !wasAssignable(&all[i], &info, job.queue(), min(at, microsOf(now))) {
			continue
		}
		t := Turn{Pod: all[i].Pod, Session: all[i].ID, Able: info.hasHandler(job.handler()), Idle: idleReason(&all[i], &info, min(at, microsOf(now)))}
		turns[t.Session] = t
		pods = append(pods, newAssignee(t.Session, &info))
	}
	d := newAssignment(assignmentKey{queue: job.queue(), bucket: bucketOf(at)}, stripes, pods)
	order := make([]Turn, 0, len(pods))
	for _, p := range d.rank[StripeOf(jobPrefix+job.ID, stripes)] {
		order = append(order, turns[d.pods[p].session])
	}
	return order, nil
}

// wasAssignable reports whether jobs in the queue could be assigned to the session at the given
// time.
func wasAssignable(s *Session, info *podInfo, queue string, at micros) bool {
	switch {
	case info.Started > at:
		return false
	case s.Ended && info.Draining:
		at -= toMicros(heartbeatInterval) // the pod ended its own session soon after its last heartbeat
	case s.Ended:
		at -= toMicros(s.TTL)
	}
	return slices.Contains(info.Queues, queue) && (!s.Ended || at <= info.heartbeatTime())
}

// idleReason returns the reason why a pod was not claiming at the given time, or "" if there is
// none. Only the status in the pod's latest heartbeat is available.
func idleReason(s *Session, info *podInfo, at micros) string {
	latest := at >= info.heartbeatTime()-toMicros(heartbeatInterval)
	switch {
	case at-info.heartbeatTime() > toMicros(min(suspectAfter, s.TTL/4)):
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
