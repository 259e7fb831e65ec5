package core

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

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

	Ejections    []admintype.Ejection `json:"ejections,omitempty"`
	SuspectsWait []string             `json:"suspects_wait,omitempty"` // the queues in which the pod is delaying runs; see [RunStatus.Suspect]
	Isolating    bool                 `json:"isolating,omitzero"`      // the pod starts no other task, because a suspect has its last attempt

	Held      []string `json:"held,omitempty"`      // the pod's queues that are on [admintype.Hold]
	Finishing []string `json:"finishing,omitempty"` // the queues with runs that a hold or cordon would not let start
	Cordoned  bool     `json:"cordoned,omitzero"`   // see [admintype.Cordon]

	Archive *admintype.ArchiveStatus `json:"archive,omitempty"` // nil if the pod has no archive

	HeldStrictly []string `json:"held_strictly,omitempty"` // the queues in Held whose hold is strict

	// These fields are always true. A command of version 0.6.0 reports a pod without them as too old.
	Monitors       bool `json:"monitors,omitzero"`
	ObeysOverrides bool `json:"obeys_overrides,omitzero"`

	Features []string `json:"features,omitempty"` // the required features of definitions that the pod supports

	Problems []string `json:"problems,omitempty"` // see admin.Client.ReportProblems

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
// job's handler and features. It must also have any labels that [jobtype.Job.EveryPod] requires.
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
