//go:build belfrysim

package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A transition is one commit to a job's record, with the states before and after it.
type transition struct {
	*change

	c      *checker
	j      *jobWatch
	old    core.SimState
	oldJob core.Job
	plan   plan // schedule before the commit
	new    core.SimState
	known  bool           // whether the record existed before the commit
	ends   []core.Outcome // outcomes that the commit recorded
	whole  bool           // whether ends is complete

	rolledBack bool // a failover has lost the previous commit that the checker saw
}

// jobCommit checks one change of a job's record.
func (c *checker) jobCommit(ch *change) {
	j := c.watch(strings.TrimPrefix(ch.key, "job/"))
	s := &transition{change: ch, c: c, j: j, known: ch.before.Version != 0}
	if s.known {
		s.rolledBack = j.version != ch.before.Version
		s.old = j.state
		if s.rolledBack {
			s.old = decode(ch.before.State)
		}
		j.define(ch.key, ch.before.Spec)
		s.oldJob, s.plan = j.job, j.plan
	}
	if s.known && s.old.Mode == "deleted" && ch.now.Version != 0 && decode(ch.now.State).Mode != "deleted" { // a re-created job restarts its counters
		s.old.Counts = core.Counts{Fires: uint64(len(s.old.Runs)), Pending: uint64(len(s.old.Runs))}
	}
	if ch.now.Version == 0 {
		if len(s.old.Runs) > 0 {
			s.fail("removed", "the record was removed with %d live runs", len(s.old.Runs))
		}
		s.checkTaskRemoved()
		j.state, j.version = core.SimState{}, 0
		return
	}
	s.new = decode(ch.now.State)
	j.define(ch.key, ch.now.Spec)
	n := int(s.new.Seq - s.old.Seq)
	s.whole = n >= 0 && n <= len(s.new.Recent)
	if s.whole {
		s.ends = s.new.Recent[len(s.new.Recent)-n:]
	}
	j.state, j.version = s.new, ch.now.Version
	s.note()
	if s.new.Rev != s.old.Rev {
		s.c.w.note(j.id, "%s is now %s", j.id, j.spec)
	}
	for i := range s.ends {
		c.w.ledger.ended(j.id, &s.ends[i])
	}
	if !j.job.IsTask() { // a task has no plan, because the engine chooses its fire time
		s.adjustForSkips()
	}
	s.checkSum()
	s.checkCursor()
	if !j.job.IsTask() {
		s.checkDecided()
	}
	s.checkClaims()
	s.checkEveryPod()
	s.checkGone()
	s.checkOverlaps()
	s.checkRevision()
	s.checkProgress()
	s.checkTask()
	if c.w.Timing {
		s.checkAfterCompletion()
		s.checkJoins()
	}
}

func decode(b []byte) core.SimState {
	st, err := core.SimDecode(b)
	if err != nil {
		panic(err)
	}
	return st
}

func (s *transition) fail(check, format string, args ...any) {
	s.c.w.fail(check, s.j.id, format, args...)
}

// note adds the commit to the history.
func (s *transition) note() {
	var b strings.Builder
	for i := range s.new.Runs {
		r := &s.new.Runs[i]
		b.WriteString(" " + stamp(r.Fire) + "#" + string(rune('0'+min(r.Attempt, 9))) + ":")
		b.WriteString(cmp.Or(r.Claim, "waits"))
		b.WriteString("<" + stamp(r.Due))
	}
	for i := range s.ends {
		b.WriteString(" -" + stamp(s.ends[i].Fire) + " " + s.ends[i].Kind.String())
	}
	late := ""
	if d := time.Since(s.sent); d > 20*time.Millisecond {
		late = " (sent " + d.String() + " ago)"
	}
	s.c.w.note(s.j.id, "commit by %s: %s v%d rev %d %s last %s cursor %s due %s in %s%s%s", s.conn.name, s.j.id, s.now.Version%1e9, s.new.Rev, s.new.Mode,
		stamp(s.new.Last), stamp(s.new.Cursor), stamp(s.now.Due), s.now.Queue, b.String(), late)
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Format("04:05.000")
}

// checkSum checks that the job's counters balance (guarantee 2) and that they grew by exactly the
// recorded outcomes.
func (s *transition) checkSum() {
	if !s.new.Counts.Balanced() {
		s.fail("sum", "%+v", s.new.Counts)
	}
	if !s.whole {
		return
	}
	grown, unlisted := s.corrected()
	may := map[core.OutcomeKind]uint64{core.Succeeded: unlisted, core.Lost: unlisted}
	for i := range s.ends {
		grown[s.ends[i].Kind] += uint64(s.ends[i].Count)
	}
	for kind, of := range map[core.OutcomeKind]func(*core.Counts) uint64{
		core.Succeeded: func(c *core.Counts) uint64 { return c.Succeeded }, core.Lost: func(c *core.Counts) uint64 { return c.Lost },
		core.SkippedMisfire: func(c *core.Counts) uint64 { return c.SkippedMisfire }, core.SkippedOverlap: func(c *core.Counts) uint64 { return c.SkippedOverlap },
	} {
		more := of(&s.new.Counts) - of(&s.old.Counts) - grown[kind]
		if kind == core.Lost {
			more = -more
		}
		if more > may[kind] {
			s.fail("sum", "%d outcomes %s were recorded, but their count went from %d to %d", grown[kind], kind, of(&s.old.Counts), of(&s.new.Counts))
		}
	}
}

// corrected returns the counter changes caused by outcomes that replaced an earlier "lost" outcome.
// It checks that a handler really succeeded for each such success.
//
// The unlisted result counts the lost outcomes that left the list of recent outcomes in this
// commit. They may have been corrected before they left.
func (s *transition) corrected() (grown map[core.OutcomeKind]uint64, unlisted uint64) {
	grown = map[core.OutcomeKind]uint64{}
	for i := range s.old.Recent {
		old := &s.old.Recent[i]
		if old.Kind != core.Lost {
			continue
		}
		at := slices.IndexFunc(s.new.Recent, func(o core.Outcome) bool { return o.Fire.Equal(old.Fire) && o.Attempt == old.Attempt })
		if at < 0 {
			unlisted++
			continue
		}
		if now := &s.new.Recent[at]; now.Kind != core.Lost {
			grown[core.Lost]--
			grown[now.Kind]++
			if now.Kind == core.Succeeded && !s.j.good[attempt{now.Fire.UnixMicro(), now.Attempt}] {
				s.fail("evidence", "%v attempt %d was corrected to succeeded, but no handler succeeded", now.Fire, now.Attempt)
			}
		}
	}
	return grown, unlisted
}

// checkCursor checks that the job never returns to a fire time that is already decided (rule R3),
// and that its token never decreases.
func (s *transition) checkCursor() {
	if !s.new.Cursor.IsZero() && !s.new.Cursor.After(s.new.Last) {
		s.fail("cursor", "the cursor %v is not after the last decided fire time %v", s.new.Cursor, s.new.Last)
	}
	if s.new.Last.Before(s.old.Last) {
		s.fail("last", "the last decided fire time went back from %v to %v", s.old.Last, s.new.Last)
	}
	if s.new.Token < s.old.Token {
		s.fail("token", "the record's token went back from %d to %d", s.old.Token, s.new.Token)
	}
}

// adjustForSkips adjusts the old state for a commit that skips fire times or undoes skips, so that
// the other checks see the cursor from which the commit really started.
func (s *transition) adjustForSkips() {
	s.takeBackSkips()
	s.resumeAfterRefund()
}

// takeBackSkips handles a client's commit that undoes skipped fire times. It checks that those fire
// times had not passed and never ran. It then rewinds the old state, so that the other checks see a
// forward transition.
func (s *transition) takeBackSkips() {
	if !s.known || !s.whole && s.new.Mode != "deleted" || s.c.w.podOf(s.conn) != nil {
		return
	}
	n := int(s.old.Counts.SkippedMisfire) - int(s.new.Counts.SkippedMisfire)
	for i := range s.ends {
		if s.ends[i].Kind == core.SkippedMisfire {
			n += s.ends[i].Count
		}
	}
	if n <= 0 {
		s.reapplySkips()
		return
	}
	ahead := s.plan.fires(&s.oldJob, s.sent.Add(-s.c.w.slack()), s.old.Last)
	if s.plan.Rest > 0 {
		ahead = s.skippedAhead()
	}
	if n > len(ahead) {
		s.fail("last", "%d skips were taken back, but only %d decided fire times had not passed", n, len(ahead))
		return
	}
	undone := ahead[len(ahead)-n:]
	for _, f := range undone {
		if s.j.lives[f*1000] != nil && !s.c.w.Weak {
			s.fail("last", "the fire time %v was taken back, but it became a run", time.UnixMilli(f))
		}
		delete(s.j.decided, f)
	}
	s.old.Counts.Fires -= uint64(n)
	s.old.Counts.SkippedMisfire -= uint64(n)
	s.old.Last = s.new.Last
	if i := slices.IndexFunc(s.ends, func(o core.Outcome) bool { return o.Attempt == 0 }); i >= 0 { // skipped again
		s.old.Cursor, s.old.Last, s.oldJob = s.ends[i].Fire, s.ends[i].Fire.Add(-time.Millisecond), s.j.job
	} else if s.old.Mode == "enabled" {
		s.old.Cursor = time.UnixMilli(undone[0])
	}
}

// reapplySkips adjusts the expected state for a client's commit that both changes the excluded dates
// and skips fire times. The engine applies the new dates first, so the checker compares the skipped
// fire times with the new definition. If the first of them lies before the old cursor, on a date that
// was excluded until this commit, the old cursor moves back to that fire time.
func (s *transition) reapplySkips() {
	i := slices.IndexFunc(s.ends, func(o core.Outcome) bool { return o.Kind == core.SkippedMisfire })
	if i < 0 || s.new.Rev == s.old.Rev {
		return
	}
	switch first := s.ends[i].Fire; {
	case first.Before(s.old.Cursor) && s.plan.dayOff(&s.oldJob, first):
		s.old.Cursor, s.oldJob = first, s.j.job
	case first.After(s.old.Cursor) && s.plan.dayOff(&s.j.job, s.old.Cursor) && !scheduleChanged(&s.oldJob, &s.j.job):
		s.oldJob = s.j.job
	}
}

// resumeAfterRefund handles a client's commit that skips the queued runs of a job that has reached
// MaxRuns. Skipped runs do not count towards the limit, so the schedule resumes, and the same commit
// may skip the next fire times. It moves the old cursor to the first of those fire times.
func (s *transition) resumeAfterRefund() {
	limit := uint64(s.oldJob.MaxRuns)
	refunded := s.old.Claimed >= limit && s.new.Claimed < limit
	if !refunded || s.old.Mode != "enabled" || !s.old.Cursor.IsZero() || s.new.Rev != s.old.Rev {
		return
	}
	i := slices.IndexFunc(s.new.Recent, func(o core.Outcome) bool { return o.Kind == core.SkippedMisfire && o.Fire.After(s.old.Last) })
	if i < 0 {
		return
	}
	s.old.Cursor = s.new.Recent[i].Fire
	if s.old.Cursor.Before(s.sent.Add(-s.c.w.slack())) {
		s.fail("restart", "at %v the schedule resumes in the past, at %v", s.sent, s.old.Cursor)
	}
}

// slack returns how long before sending a change a client may have read the record that the change
// is based on. On Raft a read blocks until a member has caught up, which can take as long as the
// client's timeout.
func (w *world) slack() time.Duration {
	if w.raft != nil {
		return clientTimeout + w.Offset
	}
	return 3500 * time.Millisecond
}

// checkDecided checks that the commit decided exactly the fire times between the old cursor and the
// new last decided fire time (guarantees 1 and 2).
func (s *transition) checkDecided() {
	from := s.old.Cursor
	if s.old.Mode == "paused" {
		from = s.old.Until
		if next := s.old.Last.Add(time.Millisecond); !from.IsZero() && next.After(from) {
			from = next // claimed before the pause
		}
	}
	kept := s.keptByPause()
	if kept {
		from = time.UnixMilli(s.plan.At)
	}
	var fires []int64
	if s.new.Last.After(s.old.Last) && !from.IsZero() {
		fires = s.plan.fires(&s.oldJob, from, s.new.Last)
	}
	fires = s.withEditedSchedule(s.withoutNewlyExcluded(fires))
	if s.plan.Rest > 0 || s.j.plan.Rest > 0 {
		fires = append(fires, s.completionFires(fires)...)
	} else if at := s.j.plan.At; s.new.Rev != s.old.Rev && at != s.plan.At && at == s.new.Last.UnixMilli() && find(s.new.Runs, s.new.Last) != nil && find(s.old.Runs, s.new.Last) == nil {
		fires = slices.Compact(append(fires, at)) // a late one-off, queued by the commit that stores it
	}
	manual := 0
	for i := range s.new.Runs {
		r := &s.new.Runs[i]
		if (manualCause(r.Cause) || madeForPod(r.Fire)) && find(s.old.Runs, r.Fire) == nil {
			manual++
		}
	}
	for i := range s.ends { // downstream runs that were created and skipped in the same commit
		o := &s.ends[i]
		if madeForPod(o.Fire) && find(s.old.Runs, o.Fire) == nil && o.Count == 1 {
			manual++
		}
	}
	if got, want := int(s.new.Counts.Fires-s.old.Counts.Fires), len(fires)+manual; s.known && (got < want || got != want && s.whole) {
		s.fail("count", "%d fire times were decided, but the schedule names %d from %v to %v, and %d triggers are manual", got, len(fires), from, s.new.Last, manual)
	}
	s.c.tot.Fires += uint64(len(fires) + manual)
	for _, f := range fires {
		if _, twice := s.j.decided[f]; twice && !s.c.w.Weak {
			s.fail("decided twice", "fire time %v", time.UnixMilli(f).UTC())
		}
		s.j.decided[f] = struct{}{}
	}
	if s.known && s.old.Mode == "enabled" && !s.old.Cursor.IsZero() && (s.plan.At == 0 || s.new.Mode != "paused") {
		s.checkSkipped()
	}
	if !kept {
		s.checkRestart()
	}
}

// withoutNewlyExcluded removes the overdue fire times of a union that the commit has excluded
// instead of deciding them. The first one stays due. Any other schedule loses such fire times too,
// but it has no part that could carry the commit past them.
func (s *transition) withoutNewlyExcluded(fires []int64) []int64 {
	allDecided := uint64(len(fires)) <= s.new.Counts.Fires-s.old.Counts.Fires
	if s.plan.Parts == nil || allDecided || s.new.Rev == s.old.Rev || scheduleChanged(&s.oldJob, &s.j.job) {
		return fires
	}
	first := fires[0]
	return slices.DeleteFunc(fires, func(f int64) bool { return f != first && s.plan.dayOff(&s.j.job, time.UnixMilli(f)) })
}

// keptByPause reports whether a one-off job was paused before its only fire time was decided. That
// fire time is decided when the pause ends.
func (s *transition) keptByPause() bool {
	return s.plan.At > 0 && s.old.Mode == "paused" && s.plan.At > s.old.Last.UnixMilli()
}

// madeForPod reports whether a trigger does not come from the schedule. Such a trigger is either
// manual or the copy of an every-pod trigger for another pod.
func madeForPod(fire time.Time) bool { return fire.Nanosecond()%int(time.Millisecond) != 0 }

func manualCause(c core.Cause) bool { return c == core.CauseManual || c == core.CauseBackfill }

// checkSkipped checks that the cursor did not pass a fire time without recording a decision for it.
func (s *transition) checkSkipped() {
	from := explain.Later(s.old.Cursor, s.new.Last.Add(time.Millisecond))
	if s.new.Rev == s.old.Rev && s.new.Mode == "enabled" {
		to := s.new.Cursor.Add(-time.Millisecond)
		if s.new.Cursor.IsZero() {
			if s.oldJob.MaxRuns > 0 && s.new.Claimed >= uint64(s.oldJob.MaxRuns) {
				return
			}
			to = s.at.Add(3 * time.Minute)
		}
		if f := s.plan.fires(&s.oldJob, from, to); len(f) > 0 {
			s.fail("silent loss", "the cursor went from %v to %v, last decided %v, but the schedule names %v", s.old.Cursor, s.new.Cursor, s.new.Last, time.UnixMilli(f[0]).UTC())
		}
		return
	}
	to := s.sent.Add(-s.c.w.slack() - s.oldJob.Jitter)
	if due := s.dueAfterEdit(to); len(due) > 0 {
		to = time.UnixMilli(due[0] - 1)
	}
	if f := s.plan.fires(&s.oldJob, from, to); len(f) > 0 && (s.new.Mode != "enabled" || scheduleChanged(&s.oldJob, &s.j.job)) {
		s.fail("silent loss", "the schedule was removed at about %v, but fire time %v is not decided", s.sent, time.UnixMilli(f[0]).UTC())
	}
}

// dueAfterEdit returns the fire times up to t with which an edited schedule replaces those that were
// overdue.
func (s *transition) dueAfterEdit(t time.Time) []int64 {
	edited := s.known && s.new.Rev != s.old.Rev && s.new.Mode != "deleted" && scheduleChanged(&s.oldJob, &s.j.job)
	exhausted := s.j.job.MaxRuns > 0 && s.old.Claimed >= uint64(s.j.job.MaxRuns)
	if !edited || s.j.plan.Rest > 0 || exhausted || s.old.Mode != "enabled" || s.old.Cursor.IsZero() {
		return nil
	}
	return s.j.plan.fires(&s.j.job, s.old.Cursor, t)
}

// withEditedSchedule corrects the old schedule's fire times for an edit that has also decided overdue
// fire times of the new schedule.
func (s *transition) withEditedSchedule(fires []int64) []int64 {
	decided := s.dueAfterEdit(s.new.Last)
	skippedByAdoption := s.adopts() && uint64(len(fires)) == s.new.Counts.Fires-s.old.Counts.Fires
	if len(decided) == 0 || decided[0] > s.at.UnixMilli() || skippedByAdoption {
		return fires
	}
	return append(slices.DeleteFunc(fires, func(f int64) bool { return f >= decided[0] }), decided...)
}

// adopts reports whether the commit is the job's first after a rollback. It skips the overdue fire
// times before it applies an edit.
func (s *transition) adopts() bool { return s.new.Epoch != s.old.Epoch }

// catchesUp reports whether the job stays enabled, and continues no earlier than at its old cursor.
func (s *transition) catchesUp() bool {
	enabled := s.known && s.old.Mode == "enabled" && s.new.Mode == "enabled"
	return enabled && !s.old.Cursor.IsZero() && !s.new.Cursor.Before(s.old.Cursor)
}

// scheduleChanged reports whether two job definitions differ in their schedule or time bounds.
func scheduleChanged(a, b *core.Job) bool {
	return a.Labels["plan"] != b.Labels["plan"] || !a.NotBefore.Equal(b.NotBefore) || !a.NotAfter.Equal(b.NotAfter)
}

// checkRestart checks that a new or resumed schedule starts at its next fire time. It must neither
// skip a fire time nor start in the past, except that a job which was behind continues at its old cursor.
func (s *transition) checkRestart() {
	begins := !s.known || s.old.Mode != "enabled" || scheduleChanged(&s.oldJob, &s.j.job)
	if s.new.Mode != "enabled" || !begins || s.old.Mode == "paused" && !s.old.Until.IsZero() {
		return
	}
	late := s.c.w.slack()
	if s.j.plan.At != 0 {
		late += time.Minute // a new one-off may be that late
	}
	if !s.new.Cursor.IsZero() && s.new.Cursor.Before(s.sent.Add(-late)) && !s.catchesUp() {
		s.fail("restart", "at %v the schedule begins in the past, at %v", s.sent, s.new.Cursor)
	}
	from := s.sent.Add(max(2*maxOffset, s.c.w.skewBound()))
	if s.catchesUp() && !s.adopts() && s.j.plan.At == 0 && s.old.Cursor.Before(from) {
		from = s.old.Cursor
	}
	from = explain.Later(from, s.new.Last.Add(time.Millisecond))
	if s.new.Cursor.IsZero() {
		return
	}
	if f := s.j.plan.fires(&s.j.job, from, s.new.Cursor.Add(-time.Millisecond)); len(f) > 0 {
		s.fail("restart", "at %v the schedule begins at %v, but it names %v", s.sent, s.new.Cursor, time.UnixMilli(f[0]).UTC())
	}
}

// checkRevision checks that a job definition is never replaced by an older revision.
func (s *transition) checkRevision() {
	if s.new.Rev < s.old.Rev {
		s.fail("revision", "the definition went from %d to %d", s.old.Rev, s.new.Rev)
	}
}
