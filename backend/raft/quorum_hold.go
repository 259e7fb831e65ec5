package raft

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/fsm"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// These limits bound how long a stopping voter waits for pods that may never be told to stop. The
// wait for a draining pod ends with that pod's drain timeout, or with the limit for Close.
const (
	holdForSignal = 5 * time.Second  // for a serving pod, whose stop signal may be about to arrive
	holdForRuns   = 20 * time.Second // for a serving pod that is running handlers
	holdForSilent = 5 * time.Second  // for the next heartbeat of any pod
	holdPoll      = 100 * time.Millisecond
)

// holdQuorum delays the shutdown of a voter while the quorum depends on it and pods still have
// outcomes to write. It returns at once if the other voters form a quorum, as in a rolling restart.
func (n *node) holdQuorum(pods *podWatch) {
	serving := n.awaitPods(pods, holdRule{forBusy: holdForRuns, forAll: true})
	switch {
	case len(serving) == 0:
	case n.ctx.Err() != nil:
		n.log.Warn("the time for the shutdown has run out, so this member breaks the quorum before other pods have stored their outcomes; "+
			"restart this member, and remove its --drain or give it a drain timeout as long as theirs", slog.Any("pods", serving))
	default:
		n.log.Warn("stopping this member breaks the quorum while other pods are serving; restart this member before stopping them, or their outcomes are lost",
			slog.Any("pods", serving))
	}
}

// A holdRule limits the wait of a stopping voter.
type holdRule struct {
	forBusy time.Duration // the limit for a serving pod that is running handlers
	forAll  bool          // wait until the limits of all pods have passed, and not only the first
}

// awaitPods waits while the quorum depends on this voter and the rule allows it. It returns the
// serving pods that still depend on this voter.
func (n *node) awaitPods(pods *podWatch, rule holdRule) (serving []string) {
	sessions := core.RecordLocker{Records: localRecords{n.fsm}}
	for first := true; ; first = false {
		all, err := sessions.Sessions(n.ctx)
		if err != nil {
			n.log.Warn("stopping without waiting for other pods", slog.Any("error", err))
			return nil
		}
		voters := n.voters()
		waiting, overdue := pods.dependents(all, len(voters), rule.forBusy)
		if len(waiting)+len(overdue) == 0 || !n.pollMembers(voters).pivotal() {
			return nil
		}
		if len(waiting) == 0 || len(overdue) > 0 && !rule.forAll {
			return overdue
		}
		if first {
			n.log.Info("keeping the quorum until other pods have stored their outcomes or another voter returns", slog.Any("pods", waiting))
		}
		if !ctxtime.Sleep(n.ctx, holdPoll) { // the time for Close has run out
			return slices.Concat(waiting, overdue)
		}
	}
}

// A podWatch follows the pods' heartbeats during a shutdown.
type podWatch struct {
	start      time.Time
	forSignal  time.Duration        // holdForSignal, or less to keep time for leaving the cluster
	heartbeats map[string]heartbeat // by session ID
}

func newPodWatch(limit time.Duration) *podWatch {
	return &podWatch{start: time.Now(), forSignal: min(holdForSignal, limit/3), heartbeats: map[string]heartbeat{}}
}

type heartbeat struct {
	number uint64
	seen   time.Time
}

// dependents returns the names of the pods to wait for, and of the pods that could lose outcomes
// after their wait limit has passed.
func (w *podWatch) dependents(sessions []core.Session, voters int, forBusy time.Duration) (waiting, overdue []string) {
	forIdle := w.forSignal
	if voters == 1 { // every ordinary restart of a sole voter gets here, and must stay quick
		forIdle, forBusy = 0, w.forSignal
	}
	waited := time.Since(w.start)
	for i := range sessions {
		s := &sessions[i]
		if w.heartbeats[s.ID].number != s.Beat {
			w.heartbeats[s.ID] = heartbeat{s.Beat, time.Now()}
		}
		running, draining, ok := s.Activity()
		if !ok || time.Since(w.heartbeats[s.ID].seen) > holdForSilent {
			continue
		}
		if draining || waited < forIdle || running > 0 && waited < forBusy {
			waiting = append(waiting, s.Pod)
		} else if running > 0 || voters > 1 { // an idle pod can claim a run at any moment
			overdue = append(overdue, s.Pod)
		}
	}
	return waiting, overdue
}

func (n *node) voters() []hraft.Server {
	return slices.DeleteFunc(slices.Clone(n.servers()), func(s hraft.Server) bool { return s.Suffrage != hraft.Voter })
}

// A voterPoll counts the voters by state.
type voterPoll struct {
	self    bool // this member is a voter
	total   int
	staying int // other voters that are up and are not shutting down
	leaving int // other voters that are removing themselves from the cluster
	down    int // other voters that refused the connection or were replaced

	unreachable []string // IDs of the voters that are down or timed out
}

// pivotal reports whether the cluster may have a quorum that it would lose without this member.
func (p voterPoll) pivotal() bool {
	quorum := p.total/2 + 1
	return p.self && p.staying < quorum && p.total-p.down >= quorum
}

// survivesRemoval reports whether the cluster has a quorum after this member was removed from it.
func (p voterPoll) survivesRemoval() bool {
	return p.total == 1 || p.staying+p.leaving > (p.total-1)/2
}

// pollMembers pings the given members. A standby member counts as a staying voter if it is up and
// may be promoted.
func (n *node) pollMembers(members []hraft.Server) voterPoll {
	ctx, cancel := context.WithTimeout(n.ctx, statusTimeout)
	defer cancel()
	others, self := n.otherServers(members)
	poll := voterPoll{self: self, total: len(members)}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, s := range others {
		requests.Go(func() {
			var p ping
			err := n.client.GetJSON(ctx, addrOf(s), pathPing, &p)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case s.Suffrage != hraft.Voter && (err != nil || p.ID != string(s.ID)): // the quorum does not depend on it
			case err != nil && ctx.Err() != nil:
				poll.unreachable = append(poll.unreachable, string(s.ID))
			case err != nil, p.ID != string(s.ID):
				poll.down++
				poll.unreachable = append(poll.unreachable, string(s.ID))
			case p.Leaving:
				poll.leaving++
			case p.Stopping, p.NonVoter && s.Suffrage != hraft.Voter:
			default:
				poll.staying++
			}
		})
	}
	requests.Wait()
	return poll
}

// localRecords reads this member's state machine directly, so reads also work during an election.
type localRecords struct{ fsm *fsm.FSM }

func (localRecords) Apply(context.Context, []core.Op) (core.Applied, error) {
	return core.Applied{}, core.ErrClosed
}

func (l localRecords) Get(_ context.Context, q core.GetQuery) ([]core.Record, error) {
	return l.fsm.Query(q, (*table.Table).Get)
}

func (l localRecords) List(_ context.Context, q core.ListQuery) ([]core.Record, error) {
	return l.fsm.Query(q, (*table.Table).List)
}
