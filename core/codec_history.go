package core

import (
	"cmp"
	"slices"
)

const (
	maxBriefText          = 200     // maximum bytes of the error, and of the reason, in an incident
	maxBriefIncidentBytes = 2 << 10 // incidents up to this size are assumed to be in brief form
)

// historyOf converts the outcomes of a state transition into entries for the record's history.
//
// An unsuccessful outcome with long details is written twice. The full form goes into the job's own
// history. A brief form goes into the incident list, which must hold 10,000 incidents however much
// output handlers produce. Both entries use the same slot and the later write wins, so the brief
// entry comes first. If an Op has no room for all entries, the oldest outcomes get only the brief one,
// because the history keeps the newest.
func historyOf(sp *spec, outcomes []endedRun, pod func(session string) string) []Entry {
	keep := sp.historySize()
	if len(outcomes) > MaxEntries { // first drop the details of runs that never started
		outcomes = slices.DeleteFunc(slices.Clone(outcomes), func(o endedRun) bool { return o.Run.fresh() && o.Kind != Lost })
	}
	outcomes = outcomes[max(0, len(outcomes)-MaxEntries):]
	room := MaxEntries - len(outcomes)
	var entries []Entry // in reverse order
	for i := range slices.Backward(outcomes) {
		o := &outcomes[i]
		if !o.hasDetails() || keep == 0 && o.Kind == Succeeded {
			continue // no history entry is needed
		}
		out := outcomeOf(sp, o, pod)
		entry := Entry{Slot: slotOf(o.Seq, max(keep, 1)), Time: o.End.time(), Incident: o.Kind != Succeeded}
		if brief, truncated := out.brief(); truncated && entry.Incident {
			if room > 0 && keep > 0 {
				room--
				entries = append(entries, Entry{Slot: entry.Slot, Time: entry.Time, Data: encodeOutcome(out)})
			}
			entry.Data = encodeBrief(&brief)
		} else {
			entry.Data = encodeOutcome(out)
		}
		entries = append(entries, entry)
	}
	slices.Reverse(entries)
	return entries
}

// slotOf returns the slot of outcome number seq in a ring buffer of keep entries.
func slotOf(seq uint64, keep int) int { return int(seq % uint64(keep)) } //nolint:gosec // both are positive

// outcomeOf converts o to a public Outcome. The pod function returns the pod name for a session, or
// "" if the name is unknown.
func outcomeOf(sp *spec, o *endedRun, pod func(session string) string) *Outcome {
	out := &Outcome{
		Trigger: Trigger{Job: sp.ID, Fire: o.Run.Fire.time()}, Count: o.Count, Kind: o.Kind, Nominal: o.Run.Nominal.time(),
		Attempt: o.Run.Attempt, Token: o.Run.Token, Cause: o.Run.Cause, Session: o.Session,
		Started: o.Start.time(), Ended: o.End.time(), Reason: o.Reason, Error: o.Error, Output: o.Output, Wrote: o.Wrote,
		Pod: pod(o.Session), Attempts: attemptList(attemptsOf(&o.Run, pod)),
	}
	if o.Count > 1 {
		out.Through = o.Through.time()
	}
	return out
}

// recordOp builds the store operation for a state transition of rec. The caller fills in the
// encoded state. The pod function returns the pod name for a session, or "" if the name is unknown.
func recordOp(rec Record, sp *spec, ef *effects, pod func(session string) string) Op {
	rec.Spec, rec.State = nil, nil
	op := Op{Old: rec, New: rec, Announce: ef.Announce, Delete: ef.Remove}
	if ef.Remove {
		return op
	}
	op.New.Queue, op.New.Due = cmp.Or(ef.Queue, sp.queue()), ef.Due.time()
	op.History = historyOf(sp, ef.Ended, pod)
	return op
}

// brief returns the shortened form of o that is stored in the incident list. It also reports
// whether anything was removed.
func (o *Outcome) brief() (b Outcome, truncated bool) {
	b = *o
	b.Reason, b.Error = firstBytes(o.Reason, maxBriefText), firstBytes(o.Error, maxBriefText)
	b.Output, b.Wrote, b.Attempts = "", 0, Attempts{}
	return b, b.Reason != o.Reason || b.Error != o.Error || o.Output != "" || o.Attempts != (Attempts{})
}

// ShortIncident returns a compact version of an entry in the incident log. Pass the entry's Data
// field, which holds an encoded [Outcome]. ShortIncident returns its input unchanged if the input
// is already compact or cannot be decoded.
//
// Pods that run belfry 0.1.0 write large entries, with up to 16 KiB of handler output each. To save
// space, a store can compact those entries when it receives them or at any later time.
func ShortIncident(data []byte) []byte {
	if len(data) <= maxBriefIncidentBytes {
		return data
	}
	o, truncated, err := decodeBrief(data)
	if err != nil || truncated {
		return data
	}
	o, _ = o.brief()
	return encodeBrief(&o)
}
