package notify

import "slices"

// maxQueued is the length beyond which a queue is condensed. Waiting for room instead would let one
// dead receiver stop the checks for all.
const maxQueued = 100_000

// condense shortens the queue if it has more than limit notices. It keeps every unresolved problem,
// of which the notifier tracks a bounded number, and counts the removed notices in More. It leaves
// the next message unchanged, because that message may be in flight or may have been received.
func (p *pending) condense(limit int) {
	if len(p.Notices) <= limit {
		return
	}
	end := min(p.Refused+maxNotices, len(p.Notices))
	refused := condensed(p.Notices[:p.Refused], limit/2)
	kept := slices.Concat(refused, p.Notices[p.Refused:end], condensed(p.Notices[end:], limit/2))
	p.More += len(p.Notices) - len(kept)
	p.Notices = kept
	p.Refused = len(refused)
}

// condensed returns each job's last recovery, and its last notice of each kind since then. If those
// exceed room, it also omits the newest recoveries, whose alerts are the least likely to have been
// delivered.
func condensed(notices []Notice, room int) []Notice {
	type topic struct{ job, kind string }
	seen := map[topic]bool{}
	var latest []Notice // newest first
	for _, n := range slices.Backward(notices) {
		if !seen[topic{n.Job, n.Kind}] && !seen[topic{n.Job, Recovered}] {
			seen[topic{n.Job, n.Kind}] = true
			latest = append(latest, n)
		}
	}

	excess := len(latest) - room
	kept := latest[:0]
	for _, n := range latest {
		if excess > 0 && n.Kind == Recovered {
			excess--
			continue
		}
		kept = append(kept, n)
	}
	slices.Reverse(kept)
	return kept
}
