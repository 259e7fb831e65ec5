package fleet

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// Takers returns the pods to which an attempt can be handed over (R46). A nil view has none.
func (v *View) Takers(queue, handler string) iter.Seq[*Peer] {
	return func(yield func(*Peer) bool) {
		if v == nil {
			return
		}
		for _, peer := range v.Eligible {
			info := &peer.Status
			takes := !v.suspected[peer.ID] && slices.Contains(info.Queues, queue) && info.ListsHandler(handler)
			if takes && !yield(peer) {
				return
			}
		}
	}
}

// Audience identifies the kinds of pods that serve a queue but lack a handler, and the pods that are
// ejected for it. It is 0 if there are none, and does not depend on the number of pods of each kind.
func (v *View) Audience(queue, handler string) (hash uint64) {
	for _, session := range v.Ejected(queue, handler) {
		hash ^= keyspace.Hash(session)
	}
	var kinds []uint64
	for _, peer := range v.Eligible {
		info := &peer.Status
		if !slices.Contains(info.Queues, queue) || info.ListsHandler(handler) {
			continue
		}
		if kind := keyspace.Hash(strings.Join(slices.Concat(info.Handlers, info.Features), " ")); !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
			hash ^= kind
		}
	}
	return hash
}

// Kinds returns one eligible pod for each combination of handlers and features.
func (v *View) Kinds() (kinds []*Info) {
	for _, peer := range v.Eligible {
		same := func(kind *Info) bool {
			return slices.Equal(kind.Handlers, peer.Status.Handlers) && slices.Equal(kind.Features, peer.Status.Features)
		}
		if !slices.ContainsFunc(kinds, same) {
			kinds = append(kinds, &peer.Status)
		}
	}
	return kinds
}

// Substitutes returns the pods of a queue that are known to have all handlers and features of a
// session, and are ejected only for handlers for which it is too. The result includes that session, and
// is empty if the session is not eligible.
func (v *View) Substitutes(queue, session string) []assign.Assignee {
	self := slices.IndexFunc(v.Eligible, func(peer *Peer) bool { return peer.ID == session })
	if self < 0 {
		return nil
	}
	own := &v.Eligible[self].Status
	onlyThere := func(f Failure) bool { return f.Queue == queue && !own.leavesShare(queue, f.Handler) }
	lesser := map[string]bool{}
	for i, peer := range v.Eligible {
		lesser[peer.ID] = i != self && (!peer.Status.covers(own) || slices.ContainsFunc(v.Ejections(peer), onlyThere))
	}
	return slices.DeleteFunc(slices.Clone(v.Pods[queue]), func(pod assign.Assignee) bool { return lesser[pod.Session] })
}

// A Handover is an attempt that one pod leaves to another.
type Handover struct {
	From     string // the session that leaves the attempt
	Key      string // of the job's record
	Queue    string
	Handler  string
	Group    string   // the handovers of a group go to the same pod, if pods are equal otherwise
	FailedOn []string // the sessions on which the run has failed, oldest first
}

// TakerOf returns the session that should take an attempt, or "" if there is none. It prefers a pod
// whose handler is not failing, then the pod that has failed the run least recently, and then a pod
// with a free worker.
func (v *View) TakerOf(h *Handover) string {
	takers := slices.DeleteFunc(slices.Collect(v.Takers(h.Queue, h.Handler)), func(peer *Peer) bool { return peer.ID == h.From })
	if len(takers) == 0 {
		return ""
	}
	latestFailure := map[string]int{}
	for i, session := range h.FailedOn {
		latestFailure[session] = i + 1
	}
	key := cmp.Or(h.Group, h.Key)
	return slices.MinFunc(takers, func(a, b *Peer) int {
		return cmp.Or(
			falseFirst(a.Status.Fails(h.Queue, h.Handler), b.Status.Fails(h.Queue, h.Handler)),
			cmp.Compare(latestFailure[a.ID], latestFailure[b.ID]),
			falseFirst(a.Status.Full, b.Status.Full),
			cmp.Compare(keyspace.Score(key, a.ID), keyspace.Score(key, b.ID)),
		)
	}).ID
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
