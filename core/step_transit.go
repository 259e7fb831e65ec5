package core

// A transit is the part of a job's state that belongs to a migration or a restore (R33). It is
// immutable, and its methods accept nil. The JSON names are part of the stored format.
type transit struct {
	// Arrived is the ID of the move that brought the job. The record is not removed until that move
	// has settled, because a resumed move would otherwise bring the job again.
	Arrived micros `json:"in,omitempty"`
	Local   bool   `json:"own,omitempty"` // the job was created in this store during the move

	// Waiting marks a job that was created while the store was receiving jobs. The source may have a
	// job with the same ID, so the job does not run until the migration has checked that.
	Waiting bool `json:"wait,omitempty"`

	Hold micros `json:"hold,omitempty"` // no run starts before this time, so that the job can be sealed

	// The migration has delayed the fire times that were due in this range. They are not misfires.
	From micros `json:"from,omitempty"`
	To   micros `json:"to,omitempty"`
}

func (t *transit) waits() bool             { return t != nil && t.Waiting }
func (t *transit) holds(now micros) bool   { return t != nil && now < t.Hold }
func (t *transit) excuses(due micros) bool { return t != nil && t.From <= due && due <= t.To }

func (t *transit) value() transit {
	if t == nil {
		return transit{}
	}
	return *t
}

// transitRecheck is how long the removal of a record is postponed while its move has not settled.
const transitRecheck = 2 * minute

// held reports whether a migration keeps the job from starting new triggers.
func (s *stepper) held() bool { return s.st.Transit.holds(s.env.Now) }

// inTransit reports whether the record must be kept for a migration.
func (s *stepper) inTransit() bool {
	t := s.st.Transit
	return t != nil && (t.Waiting || !s.env.Move.settled(t.Arrived, s.env.Now))
}

// endTransit drops the job's transit once it has no effect.
func (s *stepper) endTransit() {
	if t := s.st.Transit; t != nil && !s.inTransit() && !s.held() && (s.st.Cursor == 0 || s.st.Cursor > t.To) {
		s.st.Transit = nil
	}
}

// awaitMigration marks a job that is being created as waiting, if the source of a migration could
// have a job with the same ID.
func (s *stepper) awaitMigration(e *event) {
	if s.env.Move.incoming() && !e.uniqueID && s.st.Transit.value().Arrived != s.env.Move.ID && !breakWaiting {
		s.st.Transit = &transit{Waiting: true}
	}
}

// skipPassed skips the fire times up to e.until, because they may have run in another store. It reports
// whether it decided all of them.
func (s *stepper) skipPassed(e *event) bool {
	return s.spec.atLeastOnceTask() || s.decideThrough(e.until, e.reason)
}
