package step

import (
	"fmt"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// An oracle computes a job's fire times from its schedule, independently of the cursor. It sees
// every committed step, and checks that each fire time is decided once, in order and for a valid
// reason.
type oracle struct {
	spec    *jobdef.Spec
	old     *jobdef.Spec // definition before the current step
	next    clock.Micros // next fire time that must be decided; 0 means none
	oldNext clock.Micros // value of next before the current step
	last    clock.Micros // latest decided fire time
	claimed int          // scheduled triggers claimed since the job was created
	before  int          // value of claimed before the current step
	mode    Mode
	until   clock.Micros

	busy      []interval // periods in which a live run could cause overlaps
	retries   map[clock.Micros]int
	decisions int
	early     []clock.Micros // the last fire time not skipped on request, followed by the skipped ones
}

// An interval is a period in which the job had at least one active run. Its to field is 0 until the
// period ends.
type interval struct{ from, to clock.Micros }

// slack is the maximum clock skew between pods.
const slack = 10 * clock.Millisecond

// after returns the first fire time after t, using only the public Schedule API.
func (o *oracle) after(t clock.Micros) clock.Micros {
	if o.spec.MaxRuns > 0 && o.claimed >= o.spec.MaxRuns && o.spec.OneOff() == 0 {
		return 0
	}
	if nb := clock.FromTime(o.spec.NotBefore); t < nb {
		t = nb - 1
	}
	f := clock.FromTime(o.spec.FireSchedule().Next(t.Time()))
	if na := clock.FromTime(o.spec.NotAfter); na != 0 && f > na {
		return 0
	}
	return f
}

// wrote checks a step from before to next that was committed at now.
func (o *oracle) wrote(before, next *State, ef *Effects, events []Event, now clock.Micros, owners func(string) Liveness, held func(string) bool) error {
	if o.mode == ModePaused && o.until != 0 && now >= o.until {
		o.resume(o.until - 1)
	}
	for i := range events {
		if events[i].Type == EventResume && o.mode == ModePaused && (o.spec.Resolved.Fixed() != 0 || before.Skips != nil) {
			o.resume(now) // the same step may decide a one-off's fire time or apply a stored skip
		}
	}
	if ef.Spec != nil && o.spec != nil && o.spec.FireSchedule() != ef.Spec.FireSchedule() || next.Mode == ModeDeleted && o.mode != ModeDeleted {
		o.takeBackSkips(now)
	}
	for i := range ef.Ended {
		if x := &ef.Ended[i]; x.Run.Attempt > 0 && x.Reason == jobtype.SkipReasonPrefix+": test" { // a skipped run does not count
			if o.claimed--; o.next == 0 {
				o.open(now)
			}
		}
	}
	o.before, o.old, o.oldNext = o.claimed, o.spec, o.next
	if sp := ef.Spec; sp != nil && o.spec != nil && next.Mode != ModeDeleted && o.spec.FireSchedule() == sp.FireSchedule() &&
		(!o.spec.NotBefore.Equal(sp.NotBefore) || !o.spec.NotAfter.Equal(sp.NotAfter)) && (o.next == 0 || o.next > now) {
		o.takeBackSkips(now) // the same step applies the skips again, within the new bounds
		if err := o.put(sp, now); err != nil {
			return err
		}
	}
	if sp := ef.Spec; sp != nil && o.mode == ModeDeleted && next.find(sp.OneOff()) != nil && before.find(sp.OneOff()) == nil {
		if err := o.put(sp, now); err != nil { // the put itself queues a late one-off behind a live run
			return err
		}
	}
	if ef.Spec != nil && o.mode == ModeEnabled && o.next != 0 && !o.reschedules(ef.Spec) {
		o.spec = ef.Spec // the step made its decisions under the new definition
	}
	if err := o.decided(before, next, ef, now); err != nil {
		return err
	}
	if err := o.attempts(before, next, ef, events, now, owners, held); err != nil {
		return err
	}
	o.live(next, now)
	return o.administered(next, ef, events, now)
}

func (o *oracle) removed() {
	o.last = 0
	o.next = 0
	o.decisions = 0
}

// takeBackSkips forgets the fire times after now that were skipped on request.
func (o *oracle) takeBackSkips(now clock.Micros) {
	for n := len(o.early); n > 1 && o.early[n-1] == o.last && o.last > now; n-- {
		o.early, o.last = o.early[:n-1], o.early[n-2]
	}
	o.last = min(o.last, now+maxAhead)
}

// open enables the job, with fire times starting after t.
func (o *oracle) open(t clock.Micros) {
	o.mode, o.until = ModeEnabled, 0
	o.next = o.after(max(t, o.last))
}

// resume is like open, but a one-off job keeps a fire time that has already passed.
func (o *oracle) resume(t clock.Micros) {
	if at := o.spec.Resolved.Fixed(); at != 0 {
		t = min(t, at-1)
	}
	o.open(t)
}

// close stops the job's schedule. It fails if a fire time that has passed is still undecided.
func (o *oracle) close(now clock.Micros, why string) error {
	if o.mode == ModeEnabled && o.next != 0 && o.next <= now {
		return fmt.Errorf("%s at %s leaves %s undecided", why, clockText(now), clockText(o.next))
	}
	o.next = 0
	return nil
}

// catchUp switches a job that is behind to its edited schedule sp. That happens once the old fire times
// before the first of the new schedule are decided.
func (o *oracle) catchUp(sp *jobdef.Spec, now clock.Micros) {
	if sp == nil || o.mode != ModeEnabled || o.oldNext == 0 || !o.reschedules(sp) {
		return
	}
	edited := oracle{spec: sp, claimed: o.claimed}
	first := edited.after(max(o.oldNext-1, o.last))
	if first != 0 && first <= now && (o.next == 0 || o.next >= first) {
		o.spec, o.next = sp, first
	}
}

// decided checks the decisions of a step in fire time order.
func (o *oracle) decided(before, next *State, ef *Effects, now clock.Micros) error {
	for {
		o.catchUp(ef.Spec, now)
		f := o.next
		switch r := next.find(f); {
		case f == 0:
			return o.nothingElse(before, next, ef)
		case r != nil && before.find(f) == nil:
			o.claimed++
			if err := o.take(f, f, 1); err != nil {
				return err
			}
			if due := o.spec.DueAt(f); r.Claim != "" && due > now+leadOf(o.spec)+slack {
				return fmt.Errorf("%s is claimed at %s, too early", clockText(f), clockText(now))
			}
			continue
		}
		skip := findSkip(ef, f)
		if skip == nil {
			return o.nothingElse(before, next, ef)
		}
		if err := o.skipped(skip, before, ef, now); err != nil {
			return err
		}
	}
}

func leadOf(sp *jobdef.Spec) clock.Micros {
	if sp.ClaimsAhead() {
		return maxTestLead
	}
	return 0
}

func findSkip(ef *Effects, f clock.Micros) *EndedRun {
	for i := range ef.Ended {
		if x := &ef.Ended[i]; x.Run.Fire == f {
			return x
		}
	}
	return nil
}

// take advances the oracle past the n fire times from f through last.
func (o *oracle) take(f, last clock.Micros, n int) error {
	at := f
	for i := 1; i < n; i++ {
		at = o.after(at)
	}
	if at != last {
		return fmt.Errorf("%d fire times from %s end with %s, not %s", n, clockText(f), clockText(at), clockText(last))
	}
	o.decisions += n
	o.last, o.next = last, o.after(last)
	return nil
}

// nothingElse checks that a step decided no fire time that is outside the schedule or was already
// decided.
func (o *oracle) nothingElse(before, next *State, ef *Effects) error {
	for i := range next.Runs {
		if r := &next.Runs[i]; !r.Manual() && before.find(r.Fire) == nil && r.Fire > o.last {
			return fmt.Errorf("a run was created for %s, but the next fire time is %s", clockText(r.Fire), clockText(o.next))
		}
	}
	for i := range ef.Ended {
		x := &ef.Ended[i]
		if x.Run.Attempt == 0 && x.Run.Fire > o.last {
			return fmt.Errorf("%s was skipped, but the next fire time is %s", clockText(x.Run.Fire), clockText(o.next))
		}
	}
	if next.Last != o.last && o.decisions > 0 {
		return fmt.Errorf("last is %s, but %s was decided last", clockText(next.Last), clockText(o.last))
	}
	if next.Cursor != o.next && next.Mode == ModeEnabled && o.mode == ModeEnabled && ef.Spec == nil {
		return fmt.Errorf("the cursor is %s, but %s comes next", clockText(next.Cursor), clockText(o.next))
	}
	return nil
}

// skipped checks that a range of fire times was skipped for a valid reason.
func (o *oracle) skipped(x *EndedRun, before *State, ef *Effects, now clock.Micros) error {
	if x.Run.Attempt > 0 { // the run was queued and ended in the same step
		o.claimed++
		return o.take(x.Run.Fire, x.Run.Fire, 1)
	}
	sp := o.spec
	if ef.Spec != nil && x.Reason != "edited" { // the schedule is unchanged, or the reason would be "edited"
		sp = ef.Spec
	}
	if x.Through <= before.OverlapUntil { // left over from an earlier step
		sp = o.old
	}
	first, last := sp.DueAt(x.Run.Fire), sp.DueAt(x.Through)
	name := fmt.Sprintf("%s to %s", clockText(x.Run.Fire), clockText(x.Through))
	switch {
	case x.Kind == jobtype.SkippedMisfire && x.Reason == jobtype.SkipReasonPrefix+": test":
		if n := len(o.early); n == 0 || o.early[n-1] != o.last {
			o.early = []clock.Micros{o.last}
		}
		for f := x.Run.Fire; f != 0 && f <= x.Through; f = o.after(f) {
			o.early = append(o.early, f)
		}
	case x.Kind == jobtype.SkippedMisfire && x.Reason != "" && x.Reason != "too old to run":
		if x.Through > now {
			return fmt.Errorf("%s: %s at %s, before they passed", name, x.Reason, clockText(now))
		}
	case x.Kind == jobtype.SkippedMisfire:
		late, following := last, o.spec.DueAt(o.after(x.Through))
		if sp.Misfire.Mode == jobtype.MisfireOnce && x.Reason == "" && following != 0 && following <= now {
			late = first // only the latest due fire time runs
		}
		if now-late <= lateness(sp, x.Run.Fire) {
			return fmt.Errorf("%s were skipped as misfires at %s, but are within the threshold", name, clockText(now))
		}
	case last > now+slack:
		return fmt.Errorf("%s were skipped as overlaps at %s, before they were due", name, clockText(now))
	case sp.Overlap == jobtype.OverlapAllow && x.Through > before.OverlapUntil:
		return fmt.Errorf("%s are overlaps under allow with %d live", name, len(before.Runs))
	case sp.Overlap == jobtype.OverlapAllow:
	case x.Reason == "replaced":
		// A fire time that came due during the run also replaces the backlog.
		if due := sp.DueAt(o.after(x.Through)); due > now+slack || !o.covers(now, now) {
			return fmt.Errorf("%s was replaced at %s without a newer due fire time or without a live run", name, clockText(now))
		}
	case !o.covers(first, last):
		return fmt.Errorf("%s are overlaps, but no run was live all that time: %v", name, o.busy)
	}
	return o.take(x.Run.Fire, x.Through, x.Count)
}

// lateness returns how late fire time f can be before it counts as a misfire.
func lateness(sp *jobdef.Spec, f clock.Micros) clock.Micros {
	if sp.Misfire.After != 0 {
		return clock.FromDuration(sp.Misfire.After)
	}
	limit := clock.Minute
	if until := clock.FromDuration(sp.Misfire.Until); until != 0 {
		limit = min(max(until, 5*clock.Second), limit)
	}
	next := sp.FireSchedule().For(sp.ID).Next(f.Time())
	if next.IsZero() {
		return limit
	}
	return min(max(3*(clock.FromTime(next)-f), 5*clock.Second), limit)
}

// covers reports whether a run was live from a to b.
func (o *oracle) covers(a, b clock.Micros) bool {
	for _, i := range o.busy {
		if i.from <= a+slack && (i.to == 0 || b <= i.to+slack) {
			return true
		}
	}
	return false
}

// live records the periods in which the job has runs that can cause overlaps.
func (o *oracle) live(next *State, now clock.Micros) {
	n := 0
	for i := range next.Runs {
		if r := &next.Runs[i]; !r.Fresh() || !r.Manual() {
			n++
		}
	}
	open := len(o.busy) > 0 && o.busy[len(o.busy)-1].to == 0
	switch {
	case n > 0 && !open:
		o.busy = append(o.busy, interval{from: now})
	case n == 0 && open:
		o.busy[len(o.busy)-1].to = now
	}
}

// attempts checks the takeovers and retries of the runs that were claimed before the step.
func (o *oracle) attempts(before, next *State, ef *Effects, events []Event, now clock.Micros, owners func(string) Liveness, held func(string) bool) error {
	sp := o.spec
	if ef.Spec != nil {
		sp = ef.Spec
	}
	for i := range before.Runs {
		old := &before.Runs[i]
		if old.Claim == "" {
			continue
		}
		r, ev := next.find(old.Fire), eventOf(events, old.Claim)
		taken := r == nil && findEnd(ef, old.Fire, jobtype.Lost) != nil || r != nil && r.Takeovers > old.Takeovers
		switch {
		case taken && (ev == nil || ev.Type != EventReleased) && owners(old.Owner()) != Dead && held(old.Claim) && now <= old.Due+testTTL-slack:
			return fmt.Errorf("%s was taken from %s, which is alive and holds a claim valid until %s", clockText(old.Fire), old.Owner(), clockText(old.Due))
		case r != nil && r.Takeovers > old.Takeovers && (r.Takeovers > maxTakeovers || !mayRerun(sp)):
			return fmt.Errorf("%s was taken over %d times under %s", clockText(old.Fire), r.Takeovers, sp.Recover)
		case r == nil && findEnd(ef, old.Fire, jobtype.Lost) != nil && mayRerun(sp) && old.Takeovers < maxTakeovers && next.Mode != ModeDeleted && findEnd(ef, old.Fire, jobtype.Lost).Run.Retired == nil:
			return fmt.Errorf("%s was lost after only %d takeovers with recover=rerun", clockText(old.Fire), old.Takeovers)
		}
		if err := o.retried(old, r, ev, ef, before.Mode); err != nil {
			return err
		}
	}
	return nil
}

// retried checks that a failed run was retried if and only if it had a retry left.
func (o *oracle) retried(old, r *Run, ev *Event, ef *Effects, m Mode) error {
	if ev == nil || ev.Type != EventFinished || ev.Kind != jobtype.Failed && ev.Kind != jobtype.TimedOut {
		return nil
	}
	left := o.retries[old.Fire] < o.spec.Retry.Max && !ev.Permanent && old.Cancel == "" && m != ModeDeleted && old.Retired == nil
	if again := r != nil || findEnd(ef, old.Fire, jobtype.Cancelled) != nil && left; again != left {
		return fmt.Errorf("%s was tried again: %t, want %t: retry %d of %d", clockText(old.Fire), again, left, o.retries[old.Fire], o.spec.Retry.Max)
	}
	if r == nil {
		return nil
	}
	o.retries[old.Fire]++
	if r.Claim == "" && r.Due < ev.At {
		return fmt.Errorf("the retry of %s is due at %s, before the attempt ended", clockText(old.Fire), clockText(r.Due))
	}
	return nil
}

func eventOf(events []Event, claim string) *Event {
	for i := range events {
		if events[i].Claim == claim {
			return &events[i]
		}
	}
	return nil
}

func findEnd(ef *Effects, fire clock.Micros, kind jobtype.OutcomeKind) *EndedRun {
	for i := range ef.Ended {
		if x := &ef.Ended[i]; x.Run.Fire == fire && x.Kind == kind && x.Run.Attempt > 0 {
			return x
		}
	}
	return nil
}

// administered updates the oracle after administrative requests that were applied completely.
func (o *oracle) administered(next *State, ef *Effects, events []Event, now clock.Micros) error {
	if ef.Remove {
		o.spec, o.mode = nil, ModeDeleted
		return nil
	}
	if len(ef.Remaining) > 0 {
		return nil
	}
	for i := range events {
		switch e := &events[i]; e.Type {
		case EventPut:
			if ef.Spec == nil {
				continue
			}
			if err := o.put(ef.Spec, now); err != nil {
				return err
			}
		case EventPause:
			if o.mode == ModePaused && e.Until != 0 && (o.until == 0 || e.Until < o.until) {
				continue // a pause is never shortened
			}
			if o.spec.Resolved.Fixed() != 0 {
				o.next = 0
			} else if err := o.close(now, "pause"); err != nil {
				return err
			}
			o.mode, o.until = ModePaused, e.Until
		case EventResume:
			if o.mode == ModePaused {
				o.resume(now)
			}
		case EventDelete:
			if err := o.close(now, "delete"); err != nil {
				return err
			}
			o.mode, o.until = ModeDeleted, 0
		case EventFinished, EventClaimRenewed, EventReleased, EventReturned, EventRunNow, EventBackfill, EventEndBackfills, EventCancel, EventDelivery, EventDeliveryAck:
		}
	}
	if next.Mode != o.mode {
		return fmt.Errorf("the mode is %d, want %d", next.Mode, o.mode)
	}
	if o.mode == ModeEnabled && next.Cursor != o.next {
		return fmt.Errorf("the cursor is %s, but %s comes next", clockText(next.Cursor), clockText(o.next))
	}
	return nil
}

// reschedules reports whether the definition sp replaces or ends the current schedule.
func (o *oracle) reschedules(sp *jobdef.Spec) bool {
	old := o.spec
	return old.FireSchedule() != sp.FireSchedule() || !old.NotBefore.Equal(sp.NotBefore) || !old.NotAfter.Equal(sp.NotAfter) ||
		sp.MaxRuns > 0 && o.before >= sp.MaxRuns && sp.OneOff() == 0
}

// put updates the oracle with a new definition.
func (o *oracle) put(sp *jobdef.Spec, now clock.Micros) error {
	fresh := o.spec == nil || o.mode == ModeDeleted
	moved := !fresh && o.reschedules(sp)
	o.spec = sp
	if fresh {
		o.claimed = 0
		o.resume(now) // a new one-off may be late
		return nil
	}
	if o.mode != ModeEnabled {
		return nil
	}
	if !moved && o.next != 0 {
		if sp.MaxRuns > 0 && o.claimed >= sp.MaxRuns && sp.OneOff() == 0 {
			o.next = 0 // a claim after the put reached MaxRuns
		}
		return nil
	}
	if err := o.close(now, "edit"); err != nil {
		return err
	}
	if o.open(now); moved {
		o.resume(now)
	}
	return nil
}

// mayRerun is the oracle's rule for repeating a run whose pod died.
func mayRerun(sp *jobdef.Spec) bool {
	hasRetries := sp.Retry.Max > 0 && sp.EveryPod == "" && !sp.Enqueued()
	return sp.Recover == jobtype.RecoverRerun || sp.Recover == jobtype.RecoverAuto && hasRetries
}
