package raft

import "time"

// A stallDetector notices a member that answers pings but accepts no log entries. Such a member
// does not help to commit a write, so it must not be counted towards the quorum.
type stallDetector struct {
	matched uint64        // the last entry that the member has acknowledged
	since   time.Time     // when entries after matched were first seen waiting; zero if none wait
	stalled time.Duration // how long they have waited; 0 below staleAfter
}

// observe records how much of the leader's log, which ends at last, the member has acknowledged.
func (d *stallDetector) observe(matched, last uint64, now time.Time) {
	switch {
	case matched >= last:
		*d = stallDetector{}
	case d.since.IsZero(), matched > d.matched:
		*d = stallDetector{matched: matched, since: now}
	case now.Sub(d.since) >= staleAfter:
		d.stalled = now.Sub(d.since)
	}
}
