package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// A skip request is stored as a time range. When the cursor reaches the range, all fire times in
// the range are recorded as skipped, usually in advance, and the cursor moves past them.
//
// The record also keeps the ranges themselves. When an edit changes the job's fire times, the
// skipped outcomes that are still in the future are removed. The ranges are then applied to the new
// fire times.

// maxAhead is an upper bound on how long before a fire time any pod claims it, including clock
// skew.
const maxAhead = 5 * clock.Second

// skips holds the skip requests that reach into the future. It is immutable.
type skips struct {
	Ranges []skipRange `json:"r"`

	// First and Last are the earliest and latest fire times that are already recorded as skipped.
	// The Before field holds the value that state.Last had when the skip was requested.
	//
	// All three fields are valid only while the Last field here equals state.Last.
	Before clock.Micros `json:"b,omitempty"`
	First  clock.Micros `json:"f,omitempty"`
	Last   clock.Micros `json:"l,omitempty"`
}

// recordedAhead reports whether the latest fire times of the job were recorded as skipped in
// advance, and whether the last of them is still in the future.
func (active *skips) recordedAhead(state *State, now clock.Micros) bool {
	return active.First != 0 && active.Last == state.Last && active.Last > now
}

type skipRange struct {
	From    clock.Micros `json:"f"`
	Through clock.Micros `json:"t"`
	Reason  string       `json:"why,omitempty"`
}

// activeSkips returns a copy of the skip requests that have not expired. A skip that was
// stored without its range is reconstructed from the recent outcomes.
func (state *State) activeSkips(now clock.Micros) skips {
	var active skips
	if state.Skips != nil {
		active = *state.Skips
		active.Ranges = slices.DeleteFunc(slices.Clone(active.Ranges), func(r skipRange) bool {
			decided := state.Cursor == 0 || r.Through < state.Cursor
			return r.Through <= now && decided
		})
	}
	if active.Last == state.Last || state.Last <= now+maxAhead {
		return active
	}
	active.Before = 0
	active.First = 0
	active.Last = 0
	for i := range state.Recent {
		o := &state.Recent[i]
		if through := max(o.Fire, o.Through); o.skippedAfter(now) && through <= state.Last {
			active.Ranges = append(active.Ranges, skipRange{From: o.Fire, Through: through})
			active.First = min(cmp.Or(active.First, o.Fire), o.Fire)
			active.Last = state.Last
			active.Before = min(active.First-1, max(now, o.End+MaxLead))
		}
	}
	return active
}

// skippedAfter reports whether the outcome was recorded in advance and skips a fire time after t.
func (o *RecentOutcome) skippedAfter(t clock.Micros) bool {
	through := max(o.Fire, o.Through)
	inAdvance := o.Kind == jobtype.SkippedMisfire && o.Attempt == 0 && through >= o.End
	return inAdvance && through > t
}

// skip handles a skip request. It returns false if the step must be repeated.
func (s *stepper) skip(event *Event) bool {
	if s.state.Mode == ModePaused {
		s.effects.Err = &storetype.FieldError{
			Field:   "job",
			Problem: "the job is paused, so it has no next fire time",
			Remedy:  "resume it first",
		}
		return true
	}

	queued := s.skipQueued(event)
	overlapsRun := s.spec.Overlap == jobtype.OverlapAllow || s.spec.Overlap == jobtype.OverlapQueue
	if queued > 0 && event.Until == 0 && overlapsRun {
		s.runEnded(s.env.Now) // the next due fire time can take the skipped run's position in the queue
		return true
	}

	s.syncCompletionCursor() // a skipped run may have been the only active one
	r := s.rangeToSkip(event, queued)
	awaitsCompletion := s.state.AwaitsCompletion(s.spec)
	noNextFire := s.state.Cursor == 0 || s.spec.Manual()
	emptyRange := noNextFire || s.state.Cursor > r.Through
	switch {
	case queued > 0 && emptyRange: // the request covered only queued runs
	case awaitsCompletion && event.Until > s.env.Now:
		return s.addSkipRange(event, r)
	case awaitsCompletion:
		s.effects.Err = &storetype.FieldError{
			Field:   "job",
			Problem: "the job's next fire time is unknown until its current run ends",
			Remedy:  "wait for the run to end, or skip until a future time",
		}
	case noNextFire:
		s.effects.Err = &storetype.FieldError{Field: "job", Problem: "the job has no next fire time", Remedy: "check its schedule"}
	case s.state.Cursor > r.Through:
		s.effects.Err = &storetype.FieldError{
			Field:   "until",
			Problem: "the time is before the job's next fire time (" + s.state.Cursor.Time().Format(clock.TimeLayout) + ")",
			Remedy:  "specify a time at or after the next fire time",
		}
	default:
		return s.addSkipRange(event, r)
	}
	return true
}

// addSkipRange skips the fire times in span and stores the range. It returns false if the step must
// be repeated.
func (s *stepper) addSkipRange(event *Event, span skipRange) bool {
	active := s.state.activeSkips(s.env.Now)
	if n := len(active.Ranges); n >= jobtype.MaxSkips { // extend the latest range instead of adding one
		span.From = min(span.From, active.Ranges[n-1].From)
		span.Through = max(span.Through, active.Ranges[n-1].Through)
		active.Ranges = active.Ranges[:n-1]
	}
	if !s.applyRange(&active, span) {
		if event.Until == 0 {
			return false // the backlog is too long for one step
		}
		s.effects.Err = &storetype.FieldError{
			Field:   "until",
			Problem: "the range contains too many fire times to skip",
			Remedy:  "pause the job instead",
		}
	}
	span.Reason = textutil.Head(span.Reason, validate.MaxName)
	active.Ranges = append(active.Ranges, span)
	s.state.Skips = &active
	return true
}

// skipQueued skips the scheduled runs that wait for their first attempt, and returns how many it
// skipped. A request without an end time skips only the oldest such run.
func (s *stepper) skipQueued(event *Event) int {
	n := 0
	for i := 0; i < len(s.state.Runs); {
		r := &s.state.Runs[i]
		afterRange := event.Until != 0 && r.Fire > event.Until
		if !r.queuedScheduled() || afterRange {
			i++
			continue
		}
		s.end(i, EndedRun{Kind: jobtype.SkippedMisfire, End: s.env.Now, Reason: jobtype.SkipReasonPrefix + reasonSuffix(event.Reason)})
		s.refundRun()
		n++
		if event.Until == 0 {
			break
		}
	}
	return n
}

// rangeToSkip returns the time range that a skip request covers. A request without an end time
// covers the fire time that would run next, and any overdue fire times that would not get their own
// run.
func (s *stepper) rangeToSkip(event *Event, queued int) skipRange {
	if event.Until != 0 {
		return skipRange{From: min(cmp.Or(s.state.Cursor, s.env.Now), s.env.Now), Through: event.Until, Reason: event.Reason}
	}
	last, due := s.spec.CountDue(s.state.Cursor, s.env.Now, s.budget)
	eachGetsItsOwnRun := s.activeRuns() == 0 && s.spec.Misfire.Mode == jobtype.MisfireAll
	tooManyToCount := due >= s.budget && s.spec.Resolved.Stride() == 0
	allAreOverlaps := s.activeRuns() > 0 && s.spec.Overlap == jobtype.OverlapSkip // they would not run anyway
	switch {
	case queued > 0: // a queued run was next, so only overdue fire times are left to skip
	case due == 0 || eachGetsItsOwnRun:
		last = s.state.Cursor
	case tooManyToCount || allAreOverlaps:
		last = cmp.Or(s.spec.Next(last), last)
	}
	return skipRange{From: s.state.Cursor, Through: last, Reason: event.Reason}
}

// applyRange skips the fire times from the cursor to the end of span. It returns false if the
// step's budget ran out first.
func (s *stepper) applyRange(active *skips, span skipRange) bool {
	if !active.recordedAhead(&s.state, s.env.Now) {
		active.Before = s.state.Last
		active.First = s.state.Cursor
	}
	reason := jobtype.SkipReasonPrefix + reasonSuffix(span.Reason)
	done := true
	if s.spec.AfterCompletion() {
		s.skipCompletionFire(span, reason)
	} else {
		plain := *s.spec
		plain.Jitter = 0 // ranges apply to fire times before jitter
		done = s.skipBy(&plain, span.Through, jobtype.SkippedMisfire, reason)
	}
	active.Last = s.state.Last
	return done
}

// applySkips applies the ranges that the cursor has reached, and reports whether there were any.
func (s *stepper) applySkips() bool {
	if s.state.Skips == nil {
		return false
	}
	active := s.state.activeSkips(s.env.Now)
	reached := false
	for {
		i := slices.IndexFunc(active.Ranges, func(r skipRange) bool {
			return s.state.Cursor != 0 && r.From <= s.state.Cursor && s.state.Cursor <= r.Through
		})
		if i < 0 {
			break
		}
		reached = true
		if !s.applyRange(&active, active.Ranges[i]) {
			break
		}
	}
	s.state.Skips = &active
	if len(active.Ranges) == 0 {
		s.state.Skips = nil
	}
	return reached
}

// rewindSkips removes the skipped outcomes of future fire times, and moves the cursor back to the
// first of those fire times. It keeps the skip ranges.
func (s *stepper) rewindSkips() {
	now := s.env.Now
	active := s.state.activeSkips(now)
	if !active.recordedAhead(&s.state, now) {
		return
	}

	plain := *s.spec
	plain.Jitter = 0
	var history []RecentOutcome
	for _, o := range s.state.Recent {
		if o.skippedAfter(max(active.First-1, now)) {
			o.Through, o.Count = plain.CountDue(o.Fire, now, o.Count)
			if o.Count == 0 {
				continue
			}
		}
		history = append(history, o)
	}

	first := s.spec.Next(max(active.First-1, now))
	restored := s.spec.CountFires(first, active.Last+1)
	if s.spec.AfterCompletion() { // each of its fire times has its own outcome
		restored = max(1, len(s.state.Recent)-len(history))
	}
	n := min(uint64(restored), s.state.Counts.SkippedMisfire)
	s.state.Counts.Fires -= n
	s.state.Counts.SkippedMisfire -= n

	passed, _ := plain.CountDue(active.First, now, jobdef.MaxBackfillFires)
	s.state.Last = max(active.Before, passed)
	s.state.Recent = history
	s.state.Skips = &skips{Ranges: active.Ranges}
	s.effects.Changed = true
	if s.state.Mode == ModeEnabled {
		s.resetCursor(now)
	}
}

// unskip cancels all skip requests for future fire times.
func (s *stepper) unskip() {
	if len(s.state.activeSkips(s.env.Now).Ranges) > 0 {
		s.rewindSkips()
		s.state.Skips = nil
		s.effects.Changed = true
		if s.spec.AfterCompletion() && s.state.Cursor > s.env.Now { // a range outlasts its only skipped fire time
			s.resetCursor(s.env.Now)
		}
	}
}

// forgetSkips discards the skips of the old schedule, so that they do not delay a new schedule.
func (s *stepper) forgetSkips() {
	s.unskip()
	s.state.Last = min(s.state.Last, s.env.Now+maxAhead)
}
