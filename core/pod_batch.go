package core

import "time"

const (
	maxCommits = 2   // batches under way at once: more add nothing but latency
	maxGroup   = 512 // operations in a batch
	giveUp     = 5 * time.Second
)

// A batch is a group commit under way.
type batch struct {
	jobs    []*heldJob
	ops     []Op
	applied Applied
	err     error
	made    time.Duration // when the loop began it
	sent    time.Duration
	back    time.Duration
	states  []byte // of all ops, one after the other
}

// encode writes a state into the memory that the batch's states share.
func (b *batch) encode(st *state) []byte {
	from := len(b.states)
	b.states = appendState(b.states, st)
	return b.states[from:len(b.states):len(b.states)]
}

// A sentCompletion is one that the store has acknowledged. A fail-over may lose it although it was acknowledged: then the
// record says for ever that its owner, which lives, holds a run that it has forgotten.
type sentCompletion struct {
	key string
	at  time.Duration // by the monotonic clock
	ev  completed
}

// For how long completions are remembered, and about how many.
const (
	completionsFor = time.Minute
	maxCompletions = 50000
)

// completions is the completions of the last minute, oldest first. They lie in pieces, so that neither a new one nor the end of
// an old one moves the others.
type completions struct {
	pieces [][]sentCompletion
	count  int
}

// piece is how many completions lie together.
const piece = 512

// add remembers a completion and forgets what is too old or too much.
func (o *completions) add(key string, ev *event, now time.Duration) {
	last := len(o.pieces) - 1
	if last < 0 || len(o.pieces[last]) == piece {
		o.expire(now)
		o.pieces = append(o.pieces, make([]sentCompletion, 0, piece))
		last = len(o.pieces) - 1
	}
	o.pieces[last] = append(o.pieces[last], sentCompletion{key: key, at: now, ev: ev.completed})
	o.count++
}

// expire forgets pieces of which all is too old, and the oldest if there are too many.
func (o *completions) expire(now time.Duration) {
	n := 0
	for _, p := range o.pieces {
		if now-p[len(p)-1].at <= completionsFor && o.count < maxCompletions {
			break
		}
		o.count -= len(p)
		n++
	}
	clear(o.pieces[:n])
	o.pieces = o.pieces[n:]
}
