package step

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// A decoder decodes the stored form of a state.
type decoder struct {
	fastjson.Decoder

	lastSession string       // most recently decoded session ID
	lastFire    clock.Micros // fire time of the most recently decoded outcome

	attempts  []runAttempt // earlier attempts, not yet attached to their runs
	origins   []runOrigin
	params    []storedParams
	works     storedWorks
	extension *extension
}

// instant reads a time in integer microseconds.
func (d *decoder) instant() clock.Micros { return clock.Micros(d.Signed(int64(clock.MaxInstant))) }

// millis reads a number of milliseconds with up to three decimal places, without rounding.
func (d *decoder) millis() clock.Micros { return clock.Micros(d.Thousandths(int64(clock.MaxInstant))) }

// wholeMillis reads an integer number of milliseconds. It returns false if the value is null.
func (d *decoder) wholeMillis() (clock.Micros, bool) {
	if d.Null() {
		return 0, false
	}
	return clock.Micros(d.Signed(int64(clock.MaxInstant/clock.Millisecond))) * clock.Millisecond, true
}

// decodeJSONState returns [errs.ErrFormat] if the state has a newer format. Any other error names
// the invalid field and its byte offset.
func decodeJSONState(b []byte) (State, error) {
	var state State
	d := decoder{Decoder: fastjson.Decode(b)}
	for n := 0; d.Item(n, '{', '}'); n++ {
		name := d.Key()
		d.stateField(&state, name)
		if state.Format > format.Version {
			return State{}, fmt.Errorf("the job's state has format version %d, but this build supports only versions up to %d: %w",
				state.Format, format.Version, errs.ErrFormat)
		}
		d.Within(name)
	}
	d.End()

	for i := range d.attempts {
		d.attempts[i].attach(&state)
	}
	for i := range d.origins {
		d.origins[i].attach(state.Runs)
	}
	if d.extension != nil && d.Err() == nil {
		d.mergeExtension(&state)
	}
	for i := range d.params {
		d.params[i].attach(&state)
	}
	d.works.attach(state.Recent)

	if d.Err() == nil && state.Format < 1 {
		d.Fail("the field is missing")
		d.Within([]byte("f"))
	}
	if err := d.Err(); err != nil {
		return State{}, fmt.Errorf("cannot decode the job's state: %w", err)
	}
	return state, nil
}

func (d *decoder) stateField(state *State, name []byte) {
	switch string(name) {
	case "f":
		state.Format = d.Int(maxStoredCount)
	case "r":
		state.SpecRev = d.Uint(math.MaxUint64)
	case "e":
		state.Epoch = d.Text()
	case "m":
		state.Mode = Mode(d.Uint(uint64(ModeDeleted)))
	case "why":
		state.PauseReason = d.Text()
	case "since":
		state.Since = d.instant()
	case "until":
		state.Until = d.instant()
	case "g":
		state.RemoveAt = d.instant()
	case "c":
		state.Cursor = d.instant()
	case "l":
		state.Last = d.instant()
	case "ma":
		state.Manual = d.instant()
	case "b":
		state.BusySince = d.instant()
	case "ov":
		state.OverlapUntil = d.instant()
	case "t":
		state.Token = d.Uint(math.MaxUint64)
	case "cl":
		state.Claimed = d.Uint(math.MaxUint64)
	case "s":
		state.Seq = d.Uint(math.MaxUint64)
	case "ls":
		state.SuccessFire = d.instant()
	case "wt":
		state.WorkTime = d.instant()
	case "xf":
		state.IrregularFailure = decodeJSON[IrregularFailure](d)
	case "iv":
		state.IntervalStart = d.instant()
	case "jn":
		state.Join = state.Join.with(*decodeJSON[Join](d)...)
	case "ja":
		state.Join = state.Join.with(d.abridgedSuccesses()...)
	case "jh":
		state.JoinHeldFrom = d.instant()
	case "jc":
		state.JoinCheck = decodeJSON[JoinCheck](d)
	case "cp":
		state.Checkpoint = decodeJSON[Checkpoint](d)
	case "h":
		state.Holder = d.session()
	case "w":
		state.Lane = d.Text()
	case "pl":
		state.Place = d.place()
	case "runs":
		state.Runs = decodeList(d, simswitch.StoredRuns, 0, (*decoder).run)
	case "fo":
		state.Chain = decodeJSON[ChainState](d)
	case "mv":
		state.Transit = decodeJSON[Transit](d)
	case "bf":
		state.Backfills = decodeList(d, maxBackfills, 0, (*decoder).backfill)
	case "acts":
		state.RequestIDs = decodeList(d, MaxRequestIDs, 0, (*decoder).Text)
	case "by":
		state.Audit = decodeList(d, MaxAuditEntries, 0, (*decoder).auditEntry)
	case "o":
		state.Recent = d.recents()
	case "n":
		state.Counts = d.counts()
	case "fs":
		state.streak = d.streak()
	default:
		d.detachedField(state, name)
	}
}

// detachedField decodes a field that is attached to the runs later, or keeps an unknown one.
func (d *decoder) detachedField(state *State, name []byte) {
	switch string(name) {
	case "tr":
		d.attempts = decodeList(d, simswitch.StoredRuns*maxPastAttempts, 0, (*decoder).attempt)
	case "af":
		d.origins = decodeList(d, simswitch.StoredRuns, 0, (*decoder).origin)
	case "pv":
		d.params = *decodeJSON[[]storedParams](d)
	case "ow":
		d.works = *decodeJSON[storedWorks](d)
	case "ext":
		d.extension = decodeJSON[extension](d)
	default:
		state.extra = append(state.extra, rawField{string(name), d.Raw()})
	}
}

func (d *decoder) run() Run {
	var run Run
	for n := 0; d.Item(n, '{', '}'); n++ {
		name := d.Key()
		switch string(name) {
		case "f":
			run.Fire = d.instant()
		case "n":
			run.Nominal = d.instant()
		case "a":
			run.Attempt = d.Int(maxAttempt)
		case "k":
			run.Takeovers = d.Int(maxStoredCount)
		case "c":
			run.Cause = jobtype.Cause(d.Uint(uint64(jobtype.CauseBackfill)))
		case "id":
			run.Claim = d.Text()
		case "t":
			run.Token = d.Uint(math.MaxUint64)
		case "at":
			run.At = d.instant()
		case "d":
			run.Due = d.instant()
		case "x":
			run.Cancel = d.Text()
		default:
			d.Raw()
		}
		d.Within(name)
	}
	return run
}

func (d *decoder) backfill() BackfillRange {
	var f BackfillRange
	for n := 0; d.Item(n, '{', '}'); n++ {
		name := d.Key()
		switch string(name) {
		case "n":
			f.Next = d.instant()
		case "to":
			f.To = d.instant()
		case "s":
			f.Schedule = d.Text()
		case "from":
			f.From = d.instant()
		default:
			d.Raw()
		}
		d.Within(name)
	}
	return f
}

func (d *decoder) auditEntry() auditEntry {
	var entry auditEntry
	for n := 0; d.Item(n, '{', '}'); n++ {
		name := d.Key()
		switch string(name) {
		case "at":
			entry.At = d.instant()
		case "d":
			entry.Action = d.Text()
		case "by":
			entry.Actor = d.Text()
		case "f":
			entry.Fire = d.instant()
		default:
			d.Raw()
		}
		d.Within(name)
	}
	return entry
}

// recents reads the recent outcomes. They make up most of a record, so it counts them first and
// allocates the slice once.
func (d *decoder) recents() []RecentOutcome {
	ahead := d.Ahead(16 << 10)
	if i := bytes.Index(ahead, []byte("]]")); i > 0 {
		ahead = ahead[:i]
	}
	room := min(storetype.MaxSlots, bytes.Count(ahead, []byte("["))-1)
	d.lastFire = 0
	return decodeList(d, storetype.MaxSlots, room, (*decoder).recent)
}

// session reads a session ID. Consecutive outcomes usually have the same session, so it reuses the
// previous string to avoid an allocation.
func (d *decoder) session() string {
	if s := d.Quoted(); string(s) != d.lastSession {
		d.lastSession = string(s)
	}
	return d.lastSession
}

// recent reads one recent outcome. See appendRecents for the format.
func (d *decoder) recent() RecentOutcome {
	o := RecentOutcome{Count: 1}
	var late, took, through clock.Micros
	started := true
	ended := true
	attempted := false
	n := 0
	for ; d.Item(n, '[', ']'); n++ {
		switch n {
		case recentFire:
			o.Fire = d.lastFire + d.millis()
			d.Check(o.Fire > 0 && o.Fire <= clock.MaxInstant, "the value is out of range")
			d.lastFire = o.Fire
		case recentKind:
			o.Kind = jobtype.OutcomeKind(d.Uint(uint64(jobtype.SkippedOverlap)))
		case recentLate:
			late, started = d.wholeMillis()
		case recentTook:
			took, ended = d.wholeMillis()
		case recentSession:
			o.Session = d.session()
		case recentText:
			o.HasDetails = d.Uint(1) == 1
		case recentAttempt:
			o.Attempt = d.Int(maxStoredCount)
			attempted = true
		case recentCount:
			o.Count = d.Int(1 << 53)
		case recentThrough:
			if !d.Null() {
				through = o.Fire + d.millis()
			}
		default:
			d.Raw()
		}
		d.WithinItem(n)
	}

	if started {
		o.Start = o.Fire + late
	}
	if ended {
		o.End = o.durationStart() + took
	}
	if !attempted {
		o.Attempt = o.defaultAttempt()
	}
	o.Through = through

	d.Check(n > recentKind && o.Kind != 0, "the value is missing its fire time or kind")
	validStart := !started || o.Start > 0
	validEnd := !ended || o.End > 0
	d.Check(validStart && validEnd && o.Through >= 0, "the value has a time before 1970")
	return o
}

func (d *decoder) counts() Counts {
	var c Counts
	list := c.list()
	for n := 0; d.Item(n, '[', ']'); n++ {
		if n == len(list) {
			d.Fail("the value has more counters than this build supports")
			break
		}
		*list[n] = d.Uint(math.MaxUint64)
		d.WithinItem(n)
	}
	return c
}

// decodeList reads a list of at most limit items. It preallocates space for room items.
func decodeList[T any](d *decoder, limit, room int, item func(*decoder) T) []T {
	var list []T
	if room > 0 {
		list = make([]T, 0, room)
	}
	for n := 0; d.Item(n, '[', ']'); n++ {
		if n == limit {
			d.Fail(fmt.Sprintf("the value has more than %d items", limit))
			break
		}
		list = append(list, item(d))
		d.WithinItem(n)
	}
	if len(list) == 0 {
		return nil
	}
	return slices.Clip(list)
}

// A runAttempt pairs a past attempt with the fire time of its run.
type runAttempt struct {
	fire clock.Micros
	PastAttempt
}

// attach adds the attempt to its run. It drops the attempt if the state no longer has that run.
func (t *runAttempt) attach(state *State) {
	if r := state.find(t.fire); r != nil {
		r.PastAttempts = append(r.PastAttempts, t.PastAttempt)
	}
}

func (d *decoder) attempt() runAttempt {
	var attempt runAttempt
	for n := 0; d.Item(n, '{', '}'); n++ {
		name := d.Key()
		switch string(name) {
		case "f":
			attempt.fire = d.instant()
		case "a":
			attempt.Attempt = d.Int(maxStoredCount)
		case "k":
			attempt.Kind = jobtype.OutcomeKind(d.Uint(uint64(jobtype.SkippedOverlap)))
		case "s":
			attempt.Session = d.Text()
		case "b":
			attempt.Start = d.instant()
		case "e":
			attempt.End = d.instant()
		case "d":
			attempt.Next = d.instant()
		case "x":
			attempt.Error = d.Text()
		case "o":
			attempt.Output = d.Text()
		default:
			d.Raw()
		}
		d.Within(name)
	}
	return attempt
}

// A runOrigin pairs the fire time of a live run with the upstream run that triggered it. Origins
// are stored outside the runs.
type runOrigin struct {
	runFire clock.Micros
	origin
}

func (d *decoder) origin() runOrigin {
	var o runOrigin
	for n := 0; d.Item(n, '{', '}'); n++ {
		name := d.Key()
		switch string(name) {
		case "f":
			o.runFire = d.instant()
		case "j":
			o.job = d.Text()
		case "o":
			o.fire = d.instant()
		case "d":
			o.depth = d.Int(maxStoredCount)
		case "e":
			o.entry = d.Int(maxStoredCount)
		case "b":
			o.backfill = d.Int(1) == 1
		default:
			d.Raw()
		}
		d.Within(name)
	}
	return o
}

// attach sets the origin on the matching run, if that run is still live.
func (o *runOrigin) attach(runs []Run) {
	for i := range runs {
		if runs[i].Fire == o.runFire {
			runs[i].Origin = &o.origin
		}
	}
}

func (d *decoder) place() Place {
	var fields [3]clock.Micros
	copy(fields[:], decodeList(d, len(fields), len(fields), (*decoder).instant))
	return Place{Fire: fields[0], Rank: fields[1], Kind: placeKind(fields[2])}
}
