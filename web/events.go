package web

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// An eventResponse is one event in the cluster's event stream.
type eventResponse struct {
	// Kind is the type of the event: started, retry, snoozed, ended, skipped, added, deleted,
	// paused, resumed, pod-started or pod-ended.
	Kind    string            `json:"kind"`
	Time    time.Time         `json:"time"`
	Job     string            `json:"job,omitempty"`
	Fire    time.Time         `json:"fire,omitzero"`
	Pod     string            `json:"pod,omitempty"`
	Attempt int               `json:"attempt,omitempty"`
	Outcome *core.OutcomeKind `json:"outcome,omitempty"`
	Count   int               `json:"count,omitempty"` // number of fire times in an ended or skipped event; Fire is absent if they have left the history
	Error   string            `json:"error,omitempty"`
}

// sendEvents sends the events that occurred since the snapshot seen, and returns the current
// snapshot. The first call, with a nil snapshot, only establishes the starting point.
func (a *api) sendEvents(w http.ResponseWriter, r *http.Request, s *stream, seen *snapshot) (*snapshot, error) {
	q, cancel := a.request(w, r)
	defer cancel()
	now, err := q.snapshot()
	if err != nil {
		return seen, s.send("problem", problemOf(err))
	}
	if now.Survey.Census != nil && (seen == nil || seen.Survey.Census == nil) {
		if err := s.send("partial", map[string]any{"now": now.Now, "census": now.censusNote()}); err != nil {
			return seen, err
		}
	}
	if seen != nil && seen != now {
		for _, ev := range now.events.get(seen.number, func() []eventResponse { return eventsBetween(seen, now) }) {
			if err := s.send(ev.Kind, &ev); err != nil {
				return seen, err
			}
		}
	}
	if time.Since(s.lastSent) >= heartbeat {
		err = s.send("now", map[string]time.Time{"now": now.Now})
	}
	return now, err
}

// eventsBetween returns the events between two snapshots, in time order. A run that both started
// and ended in between produces only an ended event. Every ended run is reported.
//
// In a large cluster, jobs enter and leave the snapshots without being added or deleted. Only the
// events of the jobs in the later snapshot are known.
func eventsBetween(old, now *snapshot) []eventResponse {
	var list []eventResponse
	for i := range now.Jobs {
		j := &now.Jobs[i]
		at, known := old.find(j.ID)
		switch {
		case !known && old.Survey.Census != nil:
			list = append(list, eventsOf(statusAt(j, old.Now), j, now)...)
		case !known || old.Jobs[at].Counts.Fires > j.Counts.Fires: // lower counts mean that the job was deleted and added again
			list = append(list, eventResponse{Kind: "added", Time: old.Now, Job: j.ID}) // use the earlier time, because the job may have run since
			list = append(list, eventsOf(&core.JobStatus{}, j, now)...)
		case old.Jobs[at].Version != j.Version:
			list = append(list, eventsOf(&old.Jobs[at], j, now)...)
		}
	}
	for i := range old.Jobs {
		if _, ok := now.find(old.Jobs[i].ID); !ok && now.Survey.Census == nil {
			list = append(list, eventResponse{Kind: "deleted", Time: now.Now, Job: old.Jobs[i].ID})
		}
	}
	for i := range now.Pods {
		if p := &now.Pods[i]; old.pod(p.Session) == nil {
			list = append(list, eventResponse{Kind: "pod-started", Time: p.Started, Pod: p.Name})
		}
	}
	for i := range old.Pods {
		if p := &old.Pods[i]; now.pod(p.Session) == nil {
			list = append(list, eventResponse{Kind: "pod-ended", Time: now.Now, Pod: p.Name})
		}
	}
	slices.SortStableFunc(list, func(a, b eventResponse) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Job, b.Job)) })
	return list
}

// censusLag is how long after its pause a job may first appear in the snapshot of a large cluster.
const censusLag = 5 * time.Second

// statusAt returns j without the outcomes, started runs and pause that began after t.
func statusAt(j *core.JobStatus, t time.Time) *core.JobStatus {
	was := *j
	was.Recent = slices.DeleteFunc(slices.Clone(j.Recent), func(o core.Outcome) bool { return o.Ended.After(t) })
	was.Pending = slices.DeleteFunc(slices.Clone(j.Pending), func(r core.RunStatus) bool { return r.Claimed.After(t) })
	if j.Paused != nil && j.Paused.Since.After(t.Add(-censusLag)) {
		was.Paused = nil
	}
	return &was
}

// eventsOf returns the events that explain the difference between two states of one job.
func eventsOf(old, now *core.JobStatus, x *snapshot) []eventResponse {
	var list []eventResponse
	if (old.Paused == nil) != (now.Paused == nil) {
		kind := "resumed"
		if now.Paused != nil {
			kind = "paused"
		}
		list = append(list, eventResponse{Kind: kind, Time: x.Now, Job: now.ID})
	}
	list = append(list, endsOf(old, now, x)...)
	for i := range now.Pending {
		r := &now.Pending[i]
		if slices.ContainsFunc(old.Pending, func(was core.RunStatus) bool {
			return was.Fire.Equal(r.Fire) && was.State == r.State && was.Attempt == r.Attempt
		}) {
			continue
		}
		switch r.State {
		case core.RunStarted:
			list = append(list, eventResponse{Kind: "started", Time: r.Claimed, Job: r.Job, Fire: r.Fire, Pod: r.Pod, Attempt: r.Attempt})
		case core.RunWaiting:
			kind := "retry"
			if explain.IsSnoozed(r) {
				kind = "snoozed"
			}
			list = append(list, eventResponse{Kind: kind, Time: x.Now, Job: r.Job, Fire: r.Fire, Attempt: r.Attempt})
		case core.RunQueued, core.RunClaimed:
		}
	}
	return list
}

// endsOf returns events for all fire times that ended between two states of one job. Fire times
// that are still in the history get individual events. The rest are derived from the job's counters
// and reported as one event per outcome kind.
func endsOf(old, now *core.JobStatus, x *snapshot) []eventResponse {
	var list []eventResponse
	reported := map[core.OutcomeKind]uint64{}
	for i := range now.Recent {
		o := &now.Recent[i]
		if slices.ContainsFunc(old.Recent, func(was core.Outcome) bool { return was.Fire.Equal(o.Fire) && was.Kind == o.Kind }) {
			continue
		}
		reported[o.Kind] += uint64(o.Count)
		list = append(list, eventResponse{
			Kind: endOf(o.Kind), Time: o.Ended, Job: o.Job, Fire: o.Fire, Pod: o.Pod, Attempt: o.Attempt, Outcome: &o.Kind, Count: o.Count,
			Error: cmp.Or(o.Error, x.textOf(o)),
		})
	}
	for kind := core.Succeeded; kind <= core.SkippedOverlap; kind++ {
		if n := countOf(&now.Counts, kind); n > countOf(&old.Counts, kind)+reported[kind] {
			n -= countOf(&old.Counts, kind) + reported[kind]
			list = append(list, eventResponse{Kind: endOf(kind), Time: x.Now, Job: now.ID, Outcome: &kind, Count: int(n)})
		}
	}
	return list
}

func endOf(kind core.OutcomeKind) string {
	if kind == core.SkippedMisfire || kind == core.SkippedOverlap {
		return "skipped"
	}
	return "ended"
}

func countOf(c *core.Counts, kind core.OutcomeKind) uint64 {
	switch kind {
	case core.Succeeded:
		return c.Succeeded
	case core.Failed:
		return c.Failed
	case core.TimedOut:
		return c.TimedOut
	case core.Cancelled:
		return c.Cancelled
	case core.Lost:
		return c.Lost
	case core.SkippedMisfire:
		return c.SkippedMisfire
	case core.SkippedOverlap:
		return c.SkippedOverlap
	}
	return 0
}
