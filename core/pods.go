package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// A Turn describes one of the pods returned by [Scheduler.Order]. The pods take turns trying to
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
func (s *Scheduler) Order(ctx context.Context, job Job, due time.Time) ([]Turn, error) {
	fail := func(err error) ([]Turn, error) {
		return nil, fmt.Errorf("cannot compute the order in which pods claim runs of job %q: %w", job.ID, err)
	}
	stripes, err := s.client.StripeCount(ctx)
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

	at := clock.FromTime(due)
	definition := job.internal()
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
	for _, p := range d.Ranking(StripeOf(keyspace.JobPrefix+job.ID, stripes)) {
		order = append(order, turns[d.Pods[p].Session])
	}
	return order, nil
}

// wasAssignable reports whether jobs in the queue could be assigned to the session at the given
// time.
func wasAssignable(s *Session, info *fleet.Info, queue string, at clock.Micros) bool {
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
func idleReason(s *Session, info *fleet.Info, at clock.Micros) string {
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

// A Pod describes a running [Scheduler] as of its latest heartbeat.
type Pod struct {
	Name     string            `json:"name"`
	Session  string            `json:"session"`
	Started  time.Time         `json:"started"`
	Version  string            `json:"version,omitempty"` // Options.Version
	Queues   []string          `json:"queues"`
	Handlers []string          `json:"handlers"`
	Labels   map[string]string `json:"labels,omitempty"` // Options.Labels
	Running  int               `json:"running"`          // number of running handlers
	Stuck    int               `json:"stuck,omitzero"`   // number of handlers that ignore their cancellation; see [EventStuck]
	Slots    int               `json:"slots"`            // maximum number of concurrent handlers
	Skew     time.Duration     `json:"skew"`             // the pod's clock minus the backend's clock
	Beat     time.Time         `json:"beat"`             // time of the latest heartbeat (sent every second), by the pod's estimate of the backend's clock
	Draining bool              `json:"draining,omitzero"`
	ClockOff bool              `json:"clock_off,omitzero"` // the pod is not claiming because its clock disagrees with its peers or is not yet verified; only for backends without a clock

	Ejections    []Ejection `json:"ejections,omitempty"`
	SuspectsWait []string   `json:"suspects_wait,omitempty"` // the queues in which the pod is delaying runs; see [RunStatus.Suspect]
	Isolating    bool       `json:"isolating,omitzero"`      // the pod starts no other task, because a suspect has its last attempt

	Held      []string `json:"held,omitempty"`      // the pod's queues that are on [Hold]
	Finishing []string `json:"finishing,omitempty"` // the queues with runs that a hold or cordon would not let start
	Cordoned  bool     `json:"cordoned,omitzero"`   // see [Cordon]

	Archive *ArchiveStatus `json:"archive,omitempty"` // nil if the pod has no archive

	HeldStrictly []string `json:"held_strictly,omitempty"` // the queues in Held whose hold is strict

	// These fields are always true. A command of version 0.6.0 reports a pod without them as too old.
	Monitors       bool `json:"monitors,omitzero"`
	ObeysOverrides bool `json:"obeys_overrides,omitzero"`

	Features []string `json:"features,omitempty"` // the required features of definitions that the pod supports

	Problems []string `json:"problems,omitempty"` // see [Scheduler.ReportProblems]

	HandlersTruncated bool `json:"-"` // the pod has more handlers than fit in a heartbeat
}

// Serves reports whether the pod serves the given queue and has the given handler.
//
// The pod lists its handlers in its heartbeat, which has room for only a few hundred names. If that
// list was truncated, the pod is assumed to have every handler.
func (p *Pod) Serves(queue, handler string) bool {
	handler, needs := jobdef.SplitHandler(handler) // an unreadable job has a qualified handler
	if !slices.Contains(p.Queues, queue) || len(jobdef.MissingFeatures(needs, p.Features)) > 0 {
		return false
	}
	return p.HandlersTruncated || slices.Contains(p.Handlers, handler)
}

// CanRun reports whether the pod can run the job. The pod must serve the job's queue and have the
// job's handler and features. It must also have any labels that [Job.EveryPod] requires.
func (p *Pod) CanRun(job *Job) bool {
	return p.Serves(cmp.Or(job.Queue, DefaultQueue), cmp.Or(job.Handler, job.ID)) && job.internal().MatchesPod(p.Labels) &&
		len(p.MissingFeatures(job)) == 0
}

// MissingFeatures returns the features that the job needs and that the pod's version lacks.
func (p *Pod) MissingFeatures(job *Job) []string {
	return jobdef.MissingFeatures(job.internal().Features(), p.Features)
}

// Pods returns the pods that have an open session, sorted by name.
func (s *Scheduler) Pods(ctx context.Context) ([]Pod, error) {
	peers, err := fleet.ListPeers(ctx, s.store)
	return publicPods(peers), err
}

func publicPods(peers []*fleet.Peer) []Pod {
	var pods []Pod
	for _, peer := range peers {
		info := &peer.Status
		pods = append(pods, Pod{
			Name:              peer.Pod,
			Session:           peer.ID,
			Started:           info.Started.Time(),
			Version:           info.Version,
			Queues:            info.Queues,
			Handlers:          info.Handlers,
			Features:          info.Features,
			Labels:            info.Labels,
			Running:           info.Running,
			Stuck:             info.Stuck.Handlers,
			Slots:             info.Slots,
			Skew:              info.Skew.Duration(),
			Beat:              info.HeartbeatTime().Time(),
			Draining:          info.Draining,
			ClockOff:          info.ClockOff,
			Ejections:         publicEjections(info.Failures),
			SuspectsWait:      info.Suspects,
			Isolating:         info.Isolating,
			Held:              info.Held,
			HeldStrictly:      info.HeldStrictly,
			ObeysOverrides:    true,
			Monitors:          true,
			Finishing:         info.Finishing,
			Cordoned:          info.Cordoned,
			Archive:           publicArchiveStatus(info.Archive),
			Problems:          info.Problems,
			HandlersTruncated: info.Truncated,
		})
	}
	return pods
}
