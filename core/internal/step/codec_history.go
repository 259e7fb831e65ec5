package step

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

const (
	maxBriefText   = 200 // maximum bytes of the error, and of the reason, in an incident
	maxBriefParams = 400 // an incident omits parameter values that have more bytes
)

// HistoryOf converts the outcomes of a state transition into entries for the record's history.
//
// An unsuccessful outcome with long details is written twice. The full form goes into the job's own
// history. A brief form goes into the incident list, which must hold 10,000 incidents however much
// output handlers produce. Both entries use the same slot and the later write wins, so the brief
// entry comes first. If an Op has no room for all entries, the oldest outcomes get only the brief
// one, because the history keeps the newest.
func HistoryOf(spec *jobdef.Spec, outcomes []EndedRun, pod func(session string) string) []storetype.Entry {
	keep := spec.HistorySize()
	if len(outcomes) > storetype.MaxEntries { // first drop the details of runs that never started
		outcomes = slices.DeleteFunc(slices.Clone(outcomes), func(o EndedRun) bool { return o.Run.Fresh() && o.Kind != jobtype.Lost })
	}
	outcomes = outcomes[max(0, len(outcomes)-storetype.MaxEntries):]

	room := storetype.MaxEntries - len(outcomes)
	var entries []storetype.Entry // in reverse order
	for i := range slices.Backward(outcomes) {
		o := &outcomes[i]
		hasDestination := keep != 0 || o.Kind != jobtype.Succeeded // the history or the incident list
		if !o.hasDetails() || !hasDestination {
			continue
		}
		out := OutcomeOf(spec, o, pod)
		entry := storetype.Entry{Slot: SlotOf(o.Seq, max(keep, 1)), Time: o.End.Time(), Incident: o.Kind != jobtype.Succeeded}
		if entry.Incident && spec.IsTask() {
			out.Queue, out.Group = spec.QueueName(), spec.Group
		}
		if brief, truncated := out.brief(); truncated && entry.Incident {
			if room > 0 && keep > 0 {
				room--
				entries = append(entries, storetype.Entry{Slot: entry.Slot, Time: entry.Time, Data: encodeOutcome(out)})
			}
			entry.Data = EncodeBrief(&brief)
		} else {
			entry.Data = encodeOutcome(out)
		}
		entries = append(entries, entry)
	}
	slices.Reverse(entries)
	return entries
}

// SlotOf returns the slot of outcome number seq in a ring buffer of keep entries.
func SlotOf(seq uint64, keep int) int { return int(seq % uint64(keep)) }

// OutcomeOf converts ended to a [jobtype.Outcome]. The pod function returns the pod name for a session, or
// "" if the name is unknown.
func OutcomeOf(spec *jobdef.Spec, ended *EndedRun, pod func(session string) string) *StoredOutcome {
	out := &StoredOutcome{
		Job: spec.ID, Fire: ended.Run.Fire.Time(),
		Count:    ended.Count,
		Kind:     ended.Kind,
		Nominal:  ended.Run.Nominal.Time(),
		Attempt:  ended.Run.Attempt,
		Token:    ended.Run.Token,
		Cause:    ended.Run.Cause,
		Work:     ended.Work,
		Session:  ended.Session,
		Started:  ended.Start.Time(),
		Ended:    ended.End.Time(),
		Reason:   ended.Reason,
		Error:    ended.Error,
		Output:   ended.Output,
		Wrote:    ended.Wrote,
		Params:   ended.Run.Params,
		Pod:      pod(ended.Session),
		Attempts: jobtype.AttemptsOf(AttemptsOf(&ended.Run, pod)),
	}
	if ended.Count > 1 {
		out.Through = ended.Through.Time()
	}
	return out
}

// RecordOp builds the store operation for a state transition of rec. The caller fills in the
// encoded state. The pod function returns the pod name for a session, or "" if the name is unknown.
func RecordOp(rec storetype.Record, spec *jobdef.Spec, effects *Effects, pod func(session string) string) storetype.Op {
	rec.Spec = nil
	rec.State = nil
	op := storetype.Op{Old: rec, New: rec, Announce: effects.Announce, Delete: effects.Remove}
	if effects.Remove {
		return op
	}
	op.New.Queue = cmp.Or(effects.Queue, spec.QueueName())
	op.New.Due = effects.Due.Time()
	switch {
	case effects.Discarded:
	case effects.Terse:
		op.History = terseHistoryOf(spec, effects.Ended, pod)
	default:
		op.History = HistoryOf(spec, effects.Ended, pod)
	}
	return op
}

// brief returns the shortened form of o that is stored in the incident list. It also reports
// whether anything was removed.
func (o *StoredOutcome) brief() (b StoredOutcome, truncated bool) {
	b = *o
	b.Reason = textutil.Head(o.Reason, maxBriefText)
	b.Error = textutil.Head(o.Error, maxBriefText)
	b.Output = ""
	b.Wrote = 0
	b.Attempts = jobtype.Attempts{}
	if len(o.Params) > maxBriefParams {
		b.Params = ""
	}
	shortened := b.Reason != o.Reason || b.Error != o.Error || b.Params != o.Params
	return b, shortened || o.Output != "" || o.Attempts != jobtype.Attempts{}
}

// erasedError replaces an error that was erased.
const erasedError = "(erased)"

// HasHandlerText reports whether o has an error or output that [EncodeErased] would remove.
func (o *StoredOutcome) HasHandlerText() bool {
	return o.Error != "" && o.Error != erasedError || o.Output != "" || o.Attempts != jobtype.Attempts{}
}

// EncodeErased returns the incident of o without the handler's text. It is not marked as truncated, so
// readers do not complete it from a history.
func EncodeErased(o *StoredOutcome) []byte {
	erased, _ := o.brief()
	erased.Error = erasedError
	erased.Group = ""
	return encodeOutcome(&erased)
}
