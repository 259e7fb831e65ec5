package dispatch

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core/internal/simswitch"
)

const (
	busyLaneRead = 500 * time.Millisecond // a lane that is read again this soon gets larger pages

	// A lane loads as many records in advance as it has used in about this time.
	minLoadWindow        = 10 * time.Millisecond
	loadWindowRoundTrips = 4
)

// BusyInterval is the longest time between the turns of a busy lane. A busy lane is prefetched, and
// the host should keep a group slot for its next task for this long.
const BusyInterval = 1400 * time.Millisecond

// A pace measures how fast a lane is used.
type pace struct {
	page      int
	readAt    time.Duration // when the latest read began
	taskBytes int           // estimated size of a definition; 0 if none has been read

	loadedTurns     int           // turns until the next prefetch of records
	turnAt          time.Duration // 0 if the lane has had no turn
	busy            bool          // the latest two turns were less than BusyInterval apart
	windowEnd       time.Duration
	turns, previous int // in the current and the previous window
}

// nextPage returns the size of the page for a read that begins now.
func (p *pace) nextPage(now time.Duration, workers, limit int) int {
	if p.readAt != 0 && now-p.readAt < busyLaneRead {
		p.page *= 4
	} else {
		p.page /= 2
	}
	p.page = max(simswitch.LanePage, min(max(p.page, workers), limit))
	p.readAt = now
	return p.page
}

func (p *pace) noteSize(size int) { p.taskBytes = max(size, p.taskBytes-p.taskBytes/16) }

// noteTurn returns the number of recent turns, or 0 if the lane is slow.
func (p *pace) noteTurn(now, window time.Duration) int {
	if now >= p.windowEnd {
		p.previous = p.turns
		p.turns = 0
		p.windowEnd = now + window
	}
	p.turns++
	p.busy = p.turnAt != 0 && now-p.turnAt < BusyInterval
	p.turnAt = now
	if !p.busy {
		return 0
	}
	return max(p.turns, p.previous)
}

// prefetch reads the entries and the records for the next turns of a busy lane, so that a worker
// waits only for the claim.
func (d *Dispatcher) prefetch(l *laneState) {
	window := max(minLoadWindow, loadWindowRoundTrips*d.host.RoundTrip())
	var slack time.Duration
	if interval := d.now.Mono - l.pace.turnAt; interval > 2*window { // many such lanes would each need a call
		slack = window
	}
	turns := l.pace.noteTurn(d.now.Mono, window)
	if turns == 0 {
		return
	}
	next := d.nextOwn(l)
	d.readAhead(l, next+2*turns)

	// Loads are cheaper in batches, so the next one waits until half of the previous batch is used.
	l.pace.loadedTurns--
	if l.pace.loadedTurns > 0 {
		return
	}
	fitting := maxLoadBytes / len(d.lanes) / cmp.Or(l.pace.taskBytes, unknownTaskBytes)
	n := min(2*turns-1, 2*d.config.Workers, fitting)
	upcoming := make([]*Task, 0, n)
	for i := 0; len(upcoming) < n && d.canStart(l, i); i++ {
		if t := l.tasks[i]; i == next || !t.leftToOthers(d.now.Mono+window) {
			upcoming = append(upcoming, t)
		}
	}
	upcoming = append(upcoming, l.guests[:min(n-len(upcoming), len(l.guests))]...)
	for _, t := range upcoming {
		d.load(t, slack)
	}
	l.pace.loadedTurns = len(upcoming) / 2
}

func (t *Task) prefetched() bool { return t.loading || t.record != nil }

// readAhead starts a read unless the head has more than n usable tasks, or ends in the future.
func (d *Dispatcher) readAhead(l *laneState, n int) {
	n = min(n, d.headLimit(l)/2-1)
	last := min(n, len(l.tasks)) - 1
	if (last < 0 || l.tasks[last].readyAt() <= d.now.Store) && l.needsRead(n, d.now.Store) {
		d.requestRead(l)
	}
}
