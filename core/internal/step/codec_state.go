package step

import (
	"strconv"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// A state's JSON form is one object. The encoder and decoder avoid reflection, because a state
// is written and read twice per trigger. The format has these rules:
//
//   - Fields are written in declaration order, and zero values are omitted.
//   - The decoder accepts any field order and any white space, so a record can be repaired
//     manually.
//   - Times are integer microseconds since the Unix epoch. Outcomes use milliseconds instead; see
//     appendRecents.
//   - Unknown top-level fields are preserved and written back at the end.
//   - Unknown nested data is not preserved. A new field in a run or a backfill, a new outcome kind
//     or a ninth counter needs a new format number.
//
// To add a field to State, add a line to appendJSONState and a case to decoder.stateField.

func appendJSONState(b []byte, state *State) []byte {
	b = strconv.AppendInt(append(b, `{"f":`...), int64(state.Format), 10)
	b = strconv.AppendUint(append(b, `,"r":`...), state.SpecRev, 10)
	b = fastjson.AppendText(b, `,"e":`, state.Epoch)
	b = fastjson.AppendNumber(b, `,"m":`, uint64(state.Mode))
	b = fastjson.AppendText(b, `,"why":`, state.PauseReason)
	b = fastjson.AppendInt(b, `,"since":`, int64(state.Since))
	b = fastjson.AppendInt(b, `,"until":`, int64(state.Until))
	b = fastjson.AppendInt(b, `,"g":`, int64(state.RemoveAt))
	b = fastjson.AppendInt(b, `,"c":`, int64(state.Cursor))
	b = fastjson.AppendInt(b, `,"l":`, int64(state.Last))
	b = fastjson.AppendInt(b, `,"ma":`, int64(state.Manual))
	b = fastjson.AppendInt(b, `,"b":`, int64(state.BusySince))
	b = fastjson.AppendInt(b, `,"ov":`, int64(state.OverlapUntil))
	b = fastjson.AppendNumber(b, `,"t":`, state.Token)
	b = fastjson.AppendNumber(b, `,"cl":`, state.Claimed)
	b = fastjson.AppendNumber(b, `,"s":`, state.Seq)
	b = fastjson.AppendInt(b, `,"ls":`, int64(state.SuccessFire))
	b = fastjson.AppendInt(b, `,"wt":`, int64(state.WorkTime))
	b = fastjson.AppendInt(b, `,"iv":`, int64(state.IntervalStart))
	b = fastjson.AppendText(b, `,"h":`, state.Holder)
	b = fastjson.AppendText(b, `,"w":`, state.Lane)
	b = appendPlace(b, `,"pl":`, state.Place)
	b = fastjson.AppendList(b, `,"runs":`, state.Runs, appendRun)
	b = appendPastAttempts(b, `,"tr":`, state.Runs)
	b = appendOrigins(b, `,"af":`, state.Runs)
	b = fastjson.AppendList(b, `,"bf":`, state.Backfills, appendBackfill)
	b = fastjson.AppendList(b, `,"acts":`, state.RequestIDs, appendRequestID)
	b = fastjson.AppendList(b, `,"by":`, state.Audit, appendAuditEntry)
	b = appendRecents(b, `,"o":`, state.Recent)
	b = appendWorks(b, `,"ow":`, state.Recent)
	b = appendCounts(append(b, `,"n":`...), &state.Counts)
	b = appendStreak(b, `,"fs":`, &state.streak)
	if state.IrregularFailure != nil {
		b = append(append(b, `,"xf":`...), format.MarshalPlain(state.IrregularFailure)...)
	}
	if state.Checkpoint != nil {
		b = append(append(b, `,"cp":`...), format.MarshalPlain(state.Checkpoint)...)
	}
	if state.Chain != nil {
		b = append(append(b, `,"fo":`...), format.MarshalPlain(state.Chain)...)
	}
	b = appendJoin(b, state.Join)
	b = fastjson.AppendInt(b, `,"jh":`, int64(state.JoinHeldFrom))
	if state.JoinCheck != nil {
		b = append(append(b, `,"jc":`...), format.MarshalPlain(state.JoinCheck)...)
	}
	if state.Transit != nil {
		b = appendTransit(append(b, `,"mv":`...), state.Transit)
	}
	if state.hasParams() {
		b = append(append(b, `,"pv":`...), encodeParams(state)...)
	}
	if state.extended() {
		b = append(append(b, `,"ext":`...), encodeExtension(state)...)
	}
	for i := range state.extra {
		b = append(fastjson.AppendString(append(b, ','), state.extra[i].name), ':')
		b = append(b, state.extra[i].value...)
	}
	return append(b, '}')
}

// appendPlace appends a place as [fire, rank, kind].
func appendPlace(b []byte, key string, place Place) []byte {
	if place == (Place{}) {
		return b
	}
	b = strconv.AppendInt(append(append(b, key...), '['), int64(place.Fire), 10)
	b = strconv.AppendInt(append(b, ','), int64(place.Rank), 10)
	b = strconv.AppendInt(append(b, ','), int64(place.Kind), 10)
	return append(b, ']')
}

func appendRun(b []byte, run *Run) []byte {
	b = strconv.AppendInt(append(b, `{"f":`...), int64(run.Fire), 10)
	b = fastjson.AppendInt(b, `,"n":`, int64(run.Nominal))
	b = strconv.AppendInt(append(b, `,"a":`...), int64(run.Attempt), 10)
	b = fastjson.AppendNumber(b, `,"k":`, uint64(run.Takeovers))
	b = fastjson.AppendNumber(b, `,"c":`, uint64(run.Cause))
	b = fastjson.AppendText(b, `,"id":`, run.Claim)
	b = fastjson.AppendNumber(b, `,"t":`, run.Token)
	b = fastjson.AppendInt(b, `,"at":`, int64(run.At))
	b = strconv.AppendInt(append(b, `,"d":`...), int64(run.Due), 10)
	b = fastjson.AppendText(b, `,"x":`, run.Cancel)
	return append(b, '}')
}

func appendBackfill(b []byte, backfill *BackfillRange) []byte {
	b = strconv.AppendInt(append(b, `{"n":`...), int64(backfill.Next), 10)
	b = strconv.AppendInt(append(b, `,"to":`...), int64(backfill.To), 10)
	b = fastjson.AppendText(b, `,"s":`, backfill.Schedule)
	b = fastjson.AppendInt(b, `,"from":`, int64(backfill.From))
	return append(b, '}')
}

func appendTransit(b []byte, t *Transit) []byte {
	b = strconv.AppendInt(append(b, `{"in":`...), int64(t.Arrived), 10)
	if t.Local {
		b = append(b, `,"own":true`...)
	}
	if t.Waiting {
		b = append(b, `,"wait":true`...)
	}
	b = fastjson.AppendInt(b, `,"hold":`, int64(t.Hold))
	b = fastjson.AppendInt(b, `,"skip":`, int64(t.SkippedUntil))
	b = fastjson.AppendInt(b, `,"from":`, int64(t.From))
	return append(fastjson.AppendInt(b, `,"to":`, int64(t.To)), '}')
}

func appendRequestID(b []byte, id *string) []byte { return fastjson.AppendString(b, *id) }

func appendAuditEntry(b []byte, entry *auditEntry) []byte {
	b = strconv.AppendInt(append(b, `{"at":`...), int64(entry.At), 10)
	b = fastjson.AppendString(append(b, `,"d":`...), entry.Action)
	b = fastjson.AppendString(append(b, `,"by":`...), entry.Actor)
	b = fastjson.AppendInt(b, `,"f":`, int64(entry.Fire))
	return append(b, '}')
}

// appendRecents appends the recent outcomes, oldest first. Each outcome is an array:
//
//	[fire, kind, late, took, session, text, attempt, count, through]
//
// Trailing default values are omitted, so an ordinary success is as short as [5000,1,3,12].
//
//   - fire is the exact fire time in milliseconds. It is relative to the Unix epoch for the first
//     outcome, and to the previous fire time for the others. Manual triggers have a fractional
//     part.
//   - late is the time from the fire time to the start, or null if the run never started. The
//     default is 0.
//   - took is the time from the start to the end, or null if there is no end. For a run that never
//     started, it is measured from the fire time. The default is 0.
//   - text is 1 if the history has more details. The default is 0.
//   - attempt defaults to 1 if the run started, and to 0 otherwise.
//   - count defaults to 1.
//   - through is the exact end of a skipped range, in milliseconds after fire. The default, null,
//     means that the outcome is not a range.
//
// Both late and took are truncated to whole milliseconds. A decoded start time is therefore
// accurate to within 1 ms, and a decoded end time to within 2 ms.
func appendRecents(b []byte, key string, list []RecentOutcome) []byte {
	if len(list) == 0 {
		return b
	}
	b = append(append(b, key...), '[')
	var before clock.Micros
	for i := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendRecent(b, &list[i], before)
		before = list[i].Fire
	}
	return append(b, ']')
}

func appendRecent(b []byte, o *RecentOutcome, before clock.Micros) []byte {
	b = fastjson.AppendThousandths(append(b, '['), int64(o.Fire-before))
	b = strconv.AppendUint(append(b, ','), uint64(o.Kind), 10)
	for i, last := recentLate, o.lastField(); i <= last; i++ {
		b = o.appendField(append(b, ','), i)
	}
	return append(b, ']')
}

// These are the positions of the fields in the array that stores a recent outcome.
const (
	recentFire = iota
	recentKind
	recentLate
	recentTook
	recentSession
	recentText
	recentAttempt
	recentCount
	recentThrough
)

// lastField returns the position of the last field that differs from its default.
func (o *RecentOutcome) lastField() int {
	switch {
	case o.Through != 0:
		return recentThrough
	case o.Count != 1:
		return recentCount
	case o.Attempt != o.defaultAttempt():
		return recentAttempt
	case o.HasDetails:
		return recentText
	case o.Session != "":
		return recentSession
	case o.End <= 0 || o.durationMillis() != 0:
		return recentTook
	case o.Start <= 0 || o.lateMillis() != 0:
		return recentLate
	}
	return recentKind
}

func (o *RecentOutcome) appendField(b []byte, position int) []byte {
	switch position {
	case recentLate:
		return fastjson.AppendUnless(b, o.Start <= 0, o.lateMillis())
	case recentTook:
		return fastjson.AppendUnless(b, o.End <= 0, o.durationMillis())
	case recentSession:
		return fastjson.AppendString(b, o.Session)
	case recentText:
		if o.HasDetails {
			return append(b, '1')
		}
		return append(b, '0')
	case recentAttempt:
		return strconv.AppendInt(b, int64(o.Attempt), 10)
	case recentCount:
		return strconv.AppendInt(b, int64(o.Count), 10)
	case recentThrough:
		if o.Through != 0 {
			return fastjson.AppendThousandths(b, int64(o.Through-o.Fire))
		}
	}
	return append(b, "null"...)
}

func (o *RecentOutcome) lateMillis() int64 { return int64((o.Start - o.Fire) / clock.Millisecond) }

func (o *RecentOutcome) durationMillis() int64 {
	return int64((o.End - o.durationStart()) / clock.Millisecond)
}

// durationStart returns the time from which the stored duration is measured.
func (o *RecentOutcome) durationStart() clock.Micros {
	if o.Start > 0 {
		return o.Start
	}
	return o.Fire
}

func (o *RecentOutcome) defaultAttempt() int {
	if o.Start > 0 {
		return 1
	}
	return 0
}

// appendCounts appends the counters in declaration order, omitting trailing zeros.
func appendCounts(b []byte, c *Counts) []byte {
	list := c.list()
	n := len(list)
	for n > 0 && *list[n-1] == 0 {
		n--
	}
	b = append(b, '[')
	for i, v := range list[:n] {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendUint(b, *v, 10)
	}
	return append(b, ']')
}

// list returns pointers to the counters in their stored order.
func (c *Counts) list() [8]*uint64 {
	return [...]*uint64{
		&c.Fires, &c.Succeeded, &c.Failed, &c.TimedOut, &c.Cancelled, &c.Lost, &c.SkippedMisfire, &c.SkippedOverlap,
	}
}

// appendPastAttempts appends the earlier attempts of all runs as one list. Each attempt includes
// the fire time of its run. The list is a top-level field of the state.
func appendPastAttempts(b []byte, key string, runs []Run) []byte {
	before := len(b)
	for i := range runs {
		for j := range runs[i].PastAttempts {
			if len(b) == before {
				b = append(append(b, key...), '[')
			} else {
				b = append(b, ',')
			}
			b = appendAttempt(b, runs[i].Fire, &runs[i].PastAttempts[j])
		}
	}
	if len(b) > before {
		b = append(b, ']')
	}
	return b
}

func appendAttempt(b []byte, fire clock.Micros, attempt *PastAttempt) []byte {
	b = strconv.AppendInt(append(b, `{"f":`...), int64(fire), 10)
	b = strconv.AppendInt(append(b, `,"a":`...), int64(attempt.Attempt), 10)
	b = strconv.AppendUint(append(b, `,"k":`...), uint64(attempt.Kind), 10)
	b = fastjson.AppendText(b, `,"s":`, attempt.Session)
	b = fastjson.AppendInt(b, `,"b":`, int64(attempt.Start))
	b = fastjson.AppendInt(b, `,"e":`, int64(attempt.End))
	b = fastjson.AppendInt(b, `,"d":`, int64(attempt.Next))
	b = fastjson.AppendText(b, `,"x":`, attempt.Error)
	b = fastjson.AppendText(b, `,"o":`, attempt.Output)
	return append(b, '}')
}

// appendOrigins appends the upstream run of each live run that has one.
func appendOrigins(b []byte, key string, runs []Run) []byte {
	before := len(b)
	for i := range runs {
		o := runs[i].Origin
		if o == nil {
			continue
		}
		if len(b) == before {
			b = append(append(b, key...), '[')
		} else {
			b = append(b, ',')
		}
		b = strconv.AppendInt(append(b, `{"f":`...), int64(runs[i].Fire), 10)
		b = fastjson.AppendText(b, `,"j":`, o.job)
		b = fastjson.AppendInt(b, `,"o":`, int64(o.fire))
		b = fastjson.AppendInt(b, `,"e":`, int64(o.entry))
		if o.backfill {
			b = append(b, `,"b":1`...)
		}
		b = append(fastjson.AppendInt(b, `,"d":`, int64(o.depth)), '}')
	}
	if len(b) > before {
		b = append(b, ']')
	}
	return b
}
