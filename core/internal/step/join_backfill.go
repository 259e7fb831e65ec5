package step

import (
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/rules"
)

// A backfill can produce successes much faster than a join's other upstream jobs. The join cannot
// refuse them, because the job's scheduled runs share the outbox. Instead, the pod that delivers the
// outbox checks every join downstream, and its acknowledgement makes the backfill wait (R45).

// A BackfillWait stops a job's backfills until a join has room. It is immutable, and its JSON names
// are part of the stored format.
type BackfillWait struct {
	Join    string       `json:"j"`
	Missing string       `json:"m"` // a required job that has to catch up
	After   clock.Micros `json:"a"` // earlier fire times may run, because other backfills may be waiting for them
	Sent    clock.Micros `json:"s"` // sequence number of the delivery that found the join full

	Except clock.Micros `json:"x,omitempty"` // end of a backfill that may run, because it completes stored rounds
}

// Blocks reports whether the backfill has to wait. A nil BackfillWait blocks nothing.
func (w *BackfillWait) Blocks(backfill BackfillRange) bool {
	return w != nil && backfill.Next > w.After && backfill.To != w.Except
}

// ReadyBackfill returns the index of the oldest backfill that waits for no join, or -1.
func (state *State) ReadyBackfill() int {
	return slices.IndexFunc(state.Backfills, func(b BackfillRange) bool { return !state.BackfillWait.Blocks(b) })
}

// updateBackfillWait stores the result of a delivery's check, unless a later delivery began the wait.
func (s *stepper) updateBackfillWait(ack *DeliveryAck) {
	var old, found BackfillWait
	if s.state.BackfillWait != nil {
		old = *s.state.BackfillWait
	}
	if ack.BackfillWait != nil {
		found = *ack.BackfillWait
		found.Sent = old.Sent // finding the same wait again needs no write
	}
	if ack.Sent <= old.Sent || found == old {
		return
	}

	s.effects.Changed = true
	s.state.BackfillWait = nil
	if ack.BackfillWait != nil {
		found.Sent = ack.Sent
		s.state.BackfillWait = &found
	}
}

// endBackfillWait removes the wait of a job that has no backfills left.
func (s *stepper) endBackfillWait() {
	if s.state.BackfillWait != nil && len(s.state.Backfills) == 0 {
		s.state.BackfillWait = nil
		s.effects.Changed = true
	}
}

// A fullJoin is a join in which the backfilled successes have used up their shares.
type fullJoin struct {
	spec      *jobdef.Spec
	successes Join
}

// backfillShare returns how many backfilled successes each required job may always store. It leaves
// room for the runs in progress, and for one job to use all shares before the others begin.
func backfillShare(join *jobdef.Spec) int {
	inProgress := rules.MaxLiveRuns + rules.MaxOutbox
	return ((maxJoinSuccesses-maxWaitingSuccesses)/len(join.Requires) - inProgress) / 2
}

// fullJoinOf returns nil unless the job is a full join. A paused job makes no backfill wait.
func fullJoinOf(spec *jobdef.Spec, state *State) *fullJoin {
	if len(spec.Requires) == 0 || state.Mode != ModeEnabled {
		return nil
	}
	backfilled := state.Join.backfilled()
	if len(backfilled) < len(spec.Requires)*backfillShare(spec) {
		return nil
	}
	return &fullJoin{spec: spec, successes: state.Join}
}

// missingAt returns the required jobs that have no success for a nominal time, apart from the
// supplied ones.
func (j *fullJoin) missingAt(nominal clock.Micros, supplied []string) []string {
	missing := j.successes.near(j.spec, nominal).Missing(j.spec)
	return slices.DeleteFunc(missing, func(job string) bool { return slices.Contains(supplied, job) })
}

// backlog returns the time of the oldest backfilled success of jobs that lacks a success of another
// job. It returns false if there is none, or if jobs are within their shares.
func (j *fullJoin) backlog(jobs ...string) (oldest clock.Micros, found bool) {
	own := j.successes.where(func(u UpstreamSuccess) bool { return u.Backfill && slices.Contains(jobs, u.Job) })
	if len(own) < len(jobs)*backfillShare(j.spec) {
		return 0, false
	}
	for _, u := range own {
		if len(j.missingAt(u.Nominal, jobs)) > 0 {
			return u.Nominal, true
		}
	}
	return 0, false
}

// BackfillWait returns the strictest wait that a join downstream imposes on the backfills of root,
// or nil if there is none.
func (g ChainGraph) BackfillWait(root string) *BackfillWait {
	if len(g[root].backfills) == 0 {
		return nil
	}
	var strictest *BackfillWait
	supplied := slices.Sorted(maps.Keys(g.postorder(root, nil)))
	for _, id := range supplied {
		if g[id].join == nil {
			continue
		}
		wait := g.waitForJoin(g[id].join, g[root].backfills, supplied)
		if wait == nil {
			continue
		}
		if strictest != nil && strictest.Except != wait.Except { // all joins must allow the exception
			strictest.Except, wait.Except = 0, 0
		}
		if strictest == nil || wait.After < strictest.After {
			strictest = wait
		}
	}
	return strictest
}

// waitForJoin returns the wait for the backfills of one job, or nil. supplied lists
// the jobs that the backfills themselves run, for which they must never wait.
func (g ChainGraph) waitForJoin(join *fullJoin, backfills []BackfillRange, supplied []string) *BackfillWait {
	own := slices.DeleteFunc(slices.Clone(join.spec.Requires), func(job string) bool { return !slices.Contains(supplied, job) })
	surplus := g.surplus(join) // the next delivery releases it
	wanted := fullJoin{spec: join.spec, successes: join.successes.where(func(u UpstreamSuccess) bool { return !surplus.includes(u) })}
	oldest, found := wanted.backlog(own...)
	completing := slices.IndexFunc(backfills, func(b BackfillRange) bool { return len(join.missingAt(b.Next, own)) == 0 })
	if !found || completing == 0 {
		return nil
	}
	missing := join.missingAt(oldest, own)
	for _, other := range g.waitingUpstreams(join) {
		if slices.Contains(missing, other.job) && other.omits(join.spec, oldest) {
			return nil // waiting would be a deadlock, and the next delivery skips the round
		}
	}
	wait := &BackfillWait{Join: join.spec.ID, Missing: missing[0], After: oldest + joinWindow(join.spec)}
	if completing > 0 {
		wait.Except = backfills[completing].To
	}
	return wait
}

// A waitingUpstream is a required job whose backfill waits for a full join. It delivers nothing, so
// the deliveries of the other jobs report which rounds it has passed.
type waitingUpstream struct {
	job     string
	oldest  clock.Micros // see fullJoin.backlog
	pending pendingTimes
}

// omits reports whether the job's backfill has passed a nominal time without a success.
func (w *waitingUpstream) omits(join *jobdef.Spec, nominal clock.Micros) bool {
	return w.pending.backfilledSince(w.oldest) <= nominal && nominal < w.oldest && !w.pending.near(join, nominal)
}

// waitingUpstreams returns the jobs that wait for join, which may be nil.
func (g ChainGraph) waitingUpstreams(join *fullJoin) []waitingUpstream {
	if join == nil {
		return nil
	}
	var waiting []waitingUpstream
	for _, job := range join.spec.Requires {
		if oldest, found := join.backlog(job); found && len(g[job].backfills) > 0 {
			waiting = append(waiting, waitingUpstream{job: job, oldest: oldest, pending: g[job].pending})
		}
	}
	return waiting
}

// skipOmittedRounds stops waiting for the rounds that the waiting jobs have passed.
func (s *stepper) skipOmittedRounds(waiting []waitingUpstream) {
	for _, w := range waiting {
		position := UpstreamSuccess{Job: w.job, Nominal: w.oldest, Backfill: true}
		join := s.skipPassedRounds(s.state.Join, position, w.pending, w.pending.backfilledSince(w.oldest)).abridged()
		s.effects.Changed = s.effects.Changed || !slices.Equal(join, s.state.Join)
		s.state.Join = join
	}
}
