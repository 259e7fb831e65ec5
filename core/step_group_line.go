package core

// A line is the sequence of parked jobs that share a group, a queue and a handler (R28). All lines
// are stored in the waitingQueue of the due index. An entry's "due time" is a position: its high
// bits identify the line, and its low bits are the second in which the run became due.
//
// Two lines can have the same number. Their jobs then share one line, which only affects the order.
type line int64

// A position must be less than 2^53, because Redis stores it as a floating-point number.
const (
	lineSecondBits = 32
	lineCount      = 1<<21 - 2
)

// lineOf returns the line in which a job waits.
func lineOf(sp *spec) line {
	return line(1 + hashString(sp.Group+"\n"+sp.queue()+"\n"+sp.handler())%lineCount)
}

// lineAt returns the line that contains a position.
func lineAt(position micros) line { return line(position >> lineSecondBits) }

// position returns the position in the line of a run that became due at t.
func (l line) position(t micros) micros {
	return micros(l)<<lineSecondBits | min(t/second, 1<<lineSecondBits-1)
}

// query returns the query for the line's entries, without its stripes.
func (l line) query(limit int) DueQuery {
	return DueQuery{Queue: waitingQueue, From: l.position(0).time(), To: (l + 1).position(0).time(), Limit: limit}
}

// mayPark reports whether the job may wait in a line. Pods of version 0.2.0 and earlier do not read
// the waitingQueue, so these jobs are hidden from them.
func (j *Job) mayPark() bool { return !j.GroupRate.IsZero() || j.enqueued() }

// onlyWaitsForSlot reports whether the record needs no further step until it gets a group slot.
func (s *stepper) onlyWaitsForSlot() bool {
	return !s.timed && len(s.st.Runs) > 0 && s.claimedRuns() == 0 && !s.st.hasOutbox() && len(s.ef.Remaining) == 0 && s.st.OverlapUntil == 0
}
