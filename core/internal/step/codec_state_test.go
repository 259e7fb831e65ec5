package step

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand"
	"reflect"
	"strings"
	"testing"
	"testing/quick"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// golden returns a state that sets every field outside the extension, together with its stored
// form. The stored form must not change, because later versions have to read it.
func golden() (State, string) {
	st := State{
		Format: 1, SpecRev: 2, Epoch: "e1", Mode: ModePaused, PauseReason: `by ann: "frost" <é>`, Since: 1767225600000001,
		Until: 1767225600000002, RemoveAt: 1767225600000003, Cursor: 1767225600000004, Last: 1767225600000005,
		Manual: 1767225600000006, BusySince: 1767225600000007, OverlapUntil: 1767225600000008, Token: math.MaxUint64, Claimed: 9, Seq: 10, Holder: "s8",
		Runs: []Run{
			{
				Fire: 1767225600000000, Nominal: 1767225500000000, Attempt: 2, Takeovers: 1, Cause: jobtype.CauseBackfill,
				Claim: "s7.42", Token: 1767225600000123, At: 1767225600000200, Due: 1767225610000200, Cancel: "replaced",
				Origin: &origin{"backup", 1767225500000000, 2, 0, false},
			},
			{Fire: 1767225601000000, Attempt: 1, Due: 1767225601000000},
		},
		Backfills:  []BackfillRange{{Next: 1767225600000000, To: 1767229200000000}},
		RequestIDs: []string{"a1", "a2"},
		Audit:      []auditEntry{{At: 1767225600000009, Action: "run", Actor: "ann", Fire: 1767225600000500}},
		Recent: []RecentOutcome{
			{Fire: 1767225600000000, Kind: jobtype.Succeeded, Count: 1, Attempt: 1, Start: 1767225600003000, End: 1767225600015000},
			{Fire: 1767225605000000, Kind: jobtype.Succeeded, Count: 1, Attempt: 1, Start: 1767225605000000, End: 1767225605000000},
			{Fire: 1767225605000120, Kind: jobtype.Failed, Count: 1, Attempt: 3, Start: 1767225605001120, End: 1767225605003120, Session: "s7", HasDetails: true},
			{Fire: 1767225605000000, Kind: jobtype.SkippedMisfire, Count: 17, Through: 1767225621000000, End: 1767225705000000},
			{Fire: 1767225605000000, Kind: jobtype.Cancelled, Count: 1, Attempt: 2, End: 1767225605000000},
			{Fire: 1767225605000000, Kind: jobtype.Lost, Count: 1, Attempt: 1, Start: 1767225605000000},
		},
		Counts: Counts{Fires: 30, Succeeded: 8, Failed: 1, TimedOut: 0, Cancelled: 1, Lost: 1, SkippedMisfire: 17},
		Chain: &ChainState{
			Newest: 1767225600000009, RedeliverAt: 1767225600000010, Receipts: []DeliveryReceipt{{"backup", 1767225600000011}},
			Outbox: []outboxEntry{{ID: 1767225600000009, Fire: 1767225600000000, Nominal: 1767225500000000, Kind: jobtype.Failed, Corrects: jobtype.Lost, Depth: 3}},
		},
		extra: []rawField{{"later", []byte(`{"x":[1, "}"]}`)}},
	}
	return st, `{"f":1,"r":2,"e":"e1","m":1,"why":"by ann: \"frost\" <é>","since":1767225600000001,` +
		`"until":1767225600000002,"g":1767225600000003,"c":1767225600000004,"l":1767225600000005,` +
		`"ma":1767225600000006,"b":1767225600000007,"ov":1767225600000008,"t":18446744073709551615,"cl":9,"s":10,"h":"s8",` +
		`"runs":[{"f":1767225600000000,"n":1767225500000000,"a":2,"k":1,"c":3,"id":"s7.42","t":1767225600000123,` +
		`"at":1767225600000200,"d":1767225610000200,"x":"replaced"},{"f":1767225601000000,"a":1,"d":1767225601000000}],` +
		`"af":[{"f":1767225600000000,"j":"backup","o":1767225500000000,"d":2}],` +
		`"bf":[{"n":1767225600000000,"to":1767229200000000}],"acts":["a1","a2"],"by":[{"at":1767225600000009,"d":"run","by":"ann","f":1767225600000500}],` +
		`"o":[[1767225600000,1,3,12],[5000,1],[0.12,2,1,2,"s7",1,3],` +
		`[-0.12,6,null,100000,"",0,0,17,16000],[0,4,null,0,"",0,2],[0,5,0,null]],` +
		`"n":[30,8,1,0,1,1,17],"fo":{"id":1767225600000009,"at":1767225600000010,` +
		`"o":[{"id":1767225600000009,"f":1767225600000000,"n":1767225500000000,"k":"failed","w":"lost","d":3}],"t":[{"j":"backup","id":1767225600000011}]},"later":{"x":[1, "}"]}}`
}

func TestStateGolden(t *testing.T) {
	st, want := golden()
	if got := string(EncodeState(&st)); got != want {
		t.Errorf("encodeState\n got %s\nwant %s", got, want)
	}
	got, err := DecodeState([]byte(want))
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, st) {
		t.Errorf("decodeState\n got %+v\nwant %+v", got, st)
	}
	const least = `{"f":1,"r":0,"n":[]}`
	if got := string(EncodeState(&State{Format: 1})); got != least {
		t.Errorf("the minimal state is %s, want %s", got, least)
	}
}

// TestStateFields round-trips each field on its own, to detect a field that the encoder or decoder
// omits.
func TestStateFields(t *testing.T) {
	eachField(t, reflect.TypeFor[State](), func(v reflect.Value) State {
		st := v.Interface().(State) //nolint:forcetypeassert // by construction
		st.Format = 1
		for i := range st.Recent {
			st.Recent[i].Work = jobtype.RegularWork // the compact form is for tasks, which have no other work
		}
		return st
	})
	eachField(t, reflect.TypeFor[Run](), func(v reflect.Value) State {
		return State{Format: 1, Runs: []Run{v.Interface().(Run)}} //nolint:forcetypeassert // by construction
	})
	eachField(t, reflect.TypeFor[PastAttempt](), func(v reflect.Value) State {
		return State{Format: 1, Runs: []Run{{Fire: 7, PastAttempts: []PastAttempt{v.Interface().(PastAttempt)}}}} //nolint:forcetypeassert // by construction
	})
	eachField(t, reflect.TypeFor[BackfillRange](), func(v reflect.Value) State {
		return State{Format: 1, Backfills: []BackfillRange{v.Interface().(BackfillRange)}} //nolint:forcetypeassert // by construction
	})
	eachField(t, reflect.TypeFor[Counts](), func(v reflect.Value) State {
		return State{Format: 1, Counts: v.Interface().(Counts)} //nolint:forcetypeassert // by construction
	})
}

// eachField checks, for each exported field of typ, the round trip of a value in which only that
// field is set.
func eachField(t *testing.T, typ reflect.Type, within func(reflect.Value) State) {
	t.Helper()
	for i := range typ.NumField() {
		f := typ.Field(i)
		if !f.IsExported() {
			continue
		}
		v := reflect.New(typ).Elem()
		setSome(v.Field(i))
		st := within(v)
		b := EncodeState(&st)
		got, err := DecodeState(b)
		if err != nil || !reflect.DeepEqual(got, st) {
			t.Errorf("%s.%s: from %+v through %s to %+v, %v", typ.Name(), f.Name, st, b, got, err)
		}
		checkCompact(t, st)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name != "" && name != "-" && !bytes.Contains(b, []byte(`"`+name+`":`)) {
			t.Errorf("%s.%s: no %q in %s", typ.Name(), f.Name, name, b)
		}
	}
}

// setSome sets v to a nonzero value.
func setSome(v reflect.Value) {
	switch v.Kind() { //nolint:exhaustive // records use only these kinds
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("some")
		if v.Type() == reflect.TypeFor[jobtype.ParamValues]() {
			v.SetString(`{"some":"value"}`)
		}
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint8, reflect.Uint64:
		v.SetUint(1)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setSome(v.Index(0))
	case reflect.Map:
		v.Set(reflect.ValueOf(map[int]string{1: "some"}))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		if v.Type().Elem().Field(0).IsExported() {
			setSome(v.Elem())
		} else if o, ok := reflect.TypeAssert[*origin](v); ok {
			*o = origin{"some", 1, 1, 1, true}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.Type.Kind() != reflect.Bool || f.Tag.Get("json") != "-" {
				setSome(v.Field(i))
			}
		}
		if o, ok := reflect.TypeAssert[*RecentOutcome](v.Addr()); ok { // only whole milliseconds round-trip exactly
			o.Start, o.End = o.Fire+clock.Millisecond, o.Fire+2*clock.Millisecond
		}
	default:
		panic("add " + v.Kind().String())
	}
}

// stored returns o as it is after a round trip, with its lateness and duration truncated to whole
// milliseconds.
func stored(o RecentOutcome) RecentOutcome {
	from := o.Fire
	kept := o
	if o.Start != 0 {
		from = o.Start
		kept.Start = o.Fire + (o.Start-o.Fire)/1000*1000
	}
	if o.End != 0 {
		kept.End = max(kept.Start, min(o.Fire, from)) + (o.End-from)/1000*1000
	}
	return kept
}

func TestStateRoundTrip(t *testing.T) {
	const seed = 1
	property := func(s randomState) bool {
		st := State(s)
		checkCompact(t, st)
		b := EncodeState(&st)
		for i := range st.Recent {
			kept, o := stored(st.Recent[i]), st.Recent[i]
			if o.Start-kept.Start >= clock.Millisecond || o.End-kept.End >= 2*clock.Millisecond || o.End-kept.End <= -2*clock.Millisecond {
				t.Errorf("%+v is kept as %+v", o, kept)
			}
			st.Recent[i] = kept
		}
		got, err := DecodeState(b)
		switch {
		case err != nil:
			t.Errorf("%s: %v", b, err)
		case !json.Valid(b):
			t.Errorf("not JSON: %s", b)
		case !reflect.DeepEqual(got, st):
			t.Errorf("%s\n got %+v\nwant %+v", b, got, st)
		case !bytes.Equal(EncodeState(&got), b):
			t.Errorf("%s\nis written back as %s", b, EncodeState(&got))
		default:
			return true
		}
		return false
	}
	if err := quick.Check(property, &quick.Config{MaxCount: 1000, Rand: rand.New(rand.NewSource(seed))}); err != nil {
		t.Errorf("seed %d: %.200v", seed, err)
	}
}

type (
	plainState State
	plainRun   Run

	// referenceState and referenceRun let encoding/json decode the stored form using the struct
	// tags of state and run.
	referenceState struct {
		plainState
		Runs   []referenceRun    `json:"runs"`
		Recent []json.RawMessage `json:"o"`
		Counts []uint64          `json:"n"`
	}
	referenceRun struct {
		plainRun
		Cause uint8 `json:"c"`
	}
)

// TestStateReference checks that encoding/json decodes the stored form to the same values.
func TestStateReference(t *testing.T) {
	st, text := golden()
	var ref referenceState
	if err := json.Unmarshal([]byte(text), &ref); err != nil {
		t.Fatal(err)
	}
	got := State(ref.plainState)
	for _, r := range ref.Runs {
		r.plainRun.Cause = jobtype.Cause(r.Cause)
		got.Runs = append(got.Runs, Run(r.plainRun))
	}
	list := got.Counts.list()
	for i, n := range ref.Counts {
		*list[i] = n
	}
	if len(ref.Recent) != len(st.Recent) {
		t.Errorf("%d outcomes, want %d", len(ref.Recent), len(st.Recent))
	}
	st.Recent, st.extra, st.Runs[0].Origin = nil, nil, nil
	if !reflect.DeepEqual(got, st) {
		t.Errorf("got %+v\nwant %+v", got, st)
	}
}

// TestAppendRecents checks that only trailing default values are omitted.
func TestAppendRecents(t *testing.T) {
	const at = 1000 * clock.Millisecond
	plain := RecentOutcome{Fire: at, Kind: jobtype.Succeeded, Count: 1, Attempt: 1, Start: at, End: at}
	for _, c := range []struct {
		want   string
		change func(*RecentOutcome)
	}{
		{`[[1000,1]]`, func(*RecentOutcome) {}},
		{`[[1000,1,3]]`, func(o *RecentOutcome) { o.Start, o.End = at+3*clock.Millisecond, at+3*clock.Millisecond }},
		{`[[1000,1,0,4]]`, func(o *RecentOutcome) { o.End = at + 4*clock.Millisecond }},
		{`[[1000,1,-2,4]]`, func(o *RecentOutcome) { o.Start, o.End = at-2*clock.Millisecond, at+2*clock.Millisecond }},
		{`[[1000,1,0,0,"s"]]`, func(o *RecentOutcome) { o.Session = "s" }},
		{`[[1000,2,0,0,"",1]]`, func(o *RecentOutcome) { o.Kind, o.HasDetails = jobtype.Failed, true }},
		{`[[1000,1,0,0,"",0,2]]`, func(o *RecentOutcome) { o.Attempt = 2 }},
		{`[[1000,1,0,0,"",0,0]]`, func(o *RecentOutcome) { o.Attempt = 0 }},
		{`[[1000,1,0,0,"",0,1,5]]`, func(o *RecentOutcome) { o.Count = 5 }},
		{`[[1000,1,0,0,"",0,1,1,0.001]]`, func(o *RecentOutcome) { o.Through = at + 1 }},
		{`[[1000,5,null]]`, func(o *RecentOutcome) { o.Kind, o.Start, o.Attempt = jobtype.Lost, 0, 0 }},
		{`[[1000,5,null,null,"",0,1]]`, func(o *RecentOutcome) { o.Kind, o.Start, o.End = jobtype.Lost, 0, 0 }},
		{`[[1000,7,null,9]]`, func(o *RecentOutcome) {
			o.Kind, o.Start, o.End, o.Attempt = jobtype.SkippedOverlap, 0, at+9*clock.Millisecond, 0
		}},
	} {
		o := plain
		c.change(&o)
		got := string(appendRecents(nil, "", []RecentOutcome{o}))
		d := decoder{Decoder: fastjson.Decode([]byte(got))}
		back := d.recents()
		d.End()
		if got != c.want || d.Err() != nil || len(back) != 1 || back[0] != o {
			t.Errorf("%+v\nis written as %s, want %s, and read as %+v, %v", o, got, c.want, back, d.Err())
		}
	}
}
