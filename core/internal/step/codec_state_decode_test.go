package step

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

func TestStateManuallyEdited(t *testing.T) {
	const edited = ` {
		"o" : [ [ 1767225600000.5 , 1 ] , [-0.5,2,-4,7,"s\u0031"] ],
		"n" : [ 2, 1 ,1 ], "acts":[], "zz" : [ 1 , {"a":"\"}]"} ],
		"runs":[ { "d":5, "new":{}, "a":1, "f" : 7 } ],
		"\u0072": 3, "why": "\ud83d\udd14 caf\u00e9", "f" : 1
	} `
	want := State{
		Format: 1, SpecRev: 3, PauseReason: "🔔 café", Runs: []Run{{Fire: 7, Attempt: 1, Due: 5}},
		Recent: []RecentOutcome{
			{Fire: 1767225600000500, Kind: jobtype.Succeeded, Count: 1, Attempt: 1, Start: 1767225600000500, End: 1767225600000500},
			{Fire: 1767225600000000, Kind: jobtype.Failed, Count: 1, Attempt: 1, Start: 1767225599996000, End: 1767225600003000, Session: "s1"},
		},
		Counts: Counts{Fires: 2, Succeeded: 1, Failed: 1},
		extra:  []rawField{{"zz", []byte(`[ 1 , {"a":"\"}]"} ]`)}},
	}
	got, err := DecodeState([]byte(edited))
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// TestStateDuplicateField checks that the last value of a duplicated field wins, as in
// encoding/json.
func TestStateDuplicateField(t *testing.T) {
	const twice = `{"f":1,"c":3,"o":[[5,1],[6,1]],"runs":[{"f":1}],"o":[[7,1]],"runs":[],"c":4}`
	at := 7 * clock.Millisecond
	want := State{Format: 1, Cursor: 4, Recent: []RecentOutcome{{Fire: at, Kind: jobtype.Succeeded, Count: 1, Attempt: 1, Start: at, End: at}}}
	got, err := DecodeState([]byte(twice))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestStateCorrupt(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{``, `cannot decode the job's state: the value must begin with {, at byte 0`},
		{`{`, `cannot decode the job's state: the value must be text, at byte 1`},
		{`{}`, `cannot decode the job's state: f: the field is missing, at byte 2`},
		{`{"f":0}`, `cannot decode the job's state: f: the field is missing, at byte 7`},
		{`{"f":1}x`, `cannot decode the job's state: unexpected data after the record, at byte 7`},
		{"{\"f\":1}\x00", `cannot decode the job's state: unexpected data after the record, at byte 7`},
		{`{"f":1,}`, `cannot decode the job's state: the value must be text, at byte 7`},
		{`{"f":1 "r":2}`, `cannot decode the job's state: the value must continue with a comma or }, at byte 7`},
		{`{"f":1,"r" 2}`, `cannot decode the job's state: a field must be a name, a colon and a value, at byte 11`},
		{`{"f":1,"r":-1}`, `cannot decode the job's state: r: the value must be a number, at byte 11`},
		{`{"f":1,"r":18446744073709551616}`, `cannot decode the job's state: r: the value is too large, at byte 11`},
		{`{"f":1,"c":01}`, `cannot decode the job's state: c: the value must not begin with 0, at byte 11`},
		{`{"f":1,"c":1e9}`, `cannot decode the job's state: c: the value must be a whole number, at byte 12`},
		{`{"f":1,"c":253402300800000000}`, `cannot decode the job's state: c: the value is too large, at byte 29`},
		{`{"f":1,"c":-253402300800000000}`, `cannot decode the job's state: c: the value is too small, at byte 30`},
		{`{"f":1,"m":3}`, `cannot decode the job's state: m: the value is too large, at byte 12`},
		{`{"f":1,"why":7}`, `cannot decode the job's state: why: the value must be text, at byte 13`},
		{"{\"f\":1,\"why\":\"a\nb\"}", `cannot decode the job's state: why: the value is not JSON, at byte 13`},
		{`{"f":1,"why":"a`, `cannot decode the job's state: why: the string has no closing quote, at byte 13`},
		{`{"f":1,"why":"é`, `cannot decode the job's state: why: the value is not JSON, at byte 13`},
		{`{"f":1,"runs":{}}`, `cannot decode the job's state: runs: the value must begin with [, at byte 14`},
		{`{"f":1,"runs":[{"f":1},{"d":"x"}]}`, `cannot decode the job's state: runs[1].d: the value must be a number, at byte 28`},
		{`{"f":1,"runs":[{"c":4}]}`, `cannot decode the job's state: runs[0].c: the value is too large, at byte 21`},
		{`{"f":1,"bf":[{"to":null}]}`, `cannot decode the job's state: bf[0].to: the value must be a number, at byte 19`},
		{`{"f":1,"acts":["a",2]}`, `cannot decode the job's state: acts[1]: the value must be text, at byte 19`},
		{`{"f":1,"o":[[]]}`, `cannot decode the job's state: o[0]: the value is missing its fire time or kind, at byte 14`},
		{`{"f":1,"o":[[5]]}`, `cannot decode the job's state: o[0]: the value is missing its fire time or kind, at byte 15`},
		{`{"f":1,"o":[[0,1]]}`, `cannot decode the job's state: o[0][0]: the value is out of range, at byte 14`},
		{`{"f":1,"o":[[5,1],[-5,1]]}`, `cannot decode the job's state: o[1][0]: the value is out of range, at byte 21`},
		{`{"f":1,"o":[[253402300799999,1],[1,1]]}`, `cannot decode the job's state: o[1][0]: the value is out of range, at byte 34`},
		{`{"f":1,"o":[[5,8]]}`, `cannot decode the job's state: o[0][1]: the value is too large, at byte 16`},
		{`{"f":1,"o":[[5,1,-5]]}`, `cannot decode the job's state: o[0]: the value has a time before 1970, at byte 20`},
		{`{"f":1,"o":[[5.1234,1]]}`, `cannot decode the job's state: o[0][0]: the value must have one to three decimals, at byte 19`},
		{`{"f":1,"o":[[253402300800000,1]]}`, `cannot decode the job's state: o[0][0]: the value is too large, at byte 28`},
		{`{"f":1,"o":[[5.,1]]}`, `cannot decode the job's state: o[0][0]: the value must have one to three decimals, at byte 15`},
		{`{"f":1,"o":[[5,1,-]]}`, `cannot decode the job's state: o[0][2]: the value must be a number, at byte 18`},
		{`{"f":1,"o":[[5,1,nul]]}`, `cannot decode the job's state: o[0][2]: the value must be a number, at byte 17`},
		{`{"f":1,"o":[[5,1,1.5]]}`, `cannot decode the job's state: o[0][2]: the value must be a whole number, at byte 18`},
		{`{"f":1,"n":[1,2,3,4,5,6,7,8,9]}`, `cannot decode the job's state: n: the value has more counters than this build supports, at byte 28`},
		{`{"f":1,"n":[1,"2"]}`, `cannot decode the job's state: n[1]: the value must be a number, at byte 14`},
		{`{"f":1,"new":tru}`, `cannot decode the job's state: new: the value is not JSON, at byte 13`},
		{`{"f":1,"new":[}`, `cannot decode the job's state: new: the value is not JSON, at byte 13`},
	} {
		_, err := DecodeState([]byte(c.in))
		if err == nil || err.Error() != c.want {
			t.Errorf("%q\n got %v\nwant %s", c.in, err, c.want)
		}
	}
}

// TestStateTruncated checks that no proper prefix of an encoded state decodes successfully.
func TestStateTruncated(t *testing.T) {
	_, whole := golden()
	for n := range len(whole) {
		if st, err := DecodeState([]byte(whole[:n])); err == nil {
			t.Errorf("%s was read as %+v", whole[:n], st)
		}
	}
}

func TestStateLaterFormat(t *testing.T) {
	_, err := DecodeState([]byte(`{"f":2,"r":{"other":"type"}}`))
	if !errors.Is(err, errs.ErrFormat) {
		t.Errorf("got %v, want ErrFormat", err)
	}
}

func TestStateBounds(t *testing.T) {
	for _, c := range []struct {
		name, item string
		limit      int
	}{{"runs", "{}", simswitch.MaxLiveRuns}, {"bf", "{}", maxBackfills}, {"acts", `""`, MaxRequestIDs}, {"o", "[5,1]", storetype.MaxSlots}} {
		with := func(n int) []byte {
			return []byte(`{"f":1,"` + c.name + `":[` + strings.TrimSuffix(strings.Repeat(c.item+",", n), ",") + `]}`)
		}
		if _, err := DecodeState(with(c.limit)); err != nil {
			t.Errorf("%d %s: %v", c.limit, c.name, err)
		}
		if _, err := DecodeState(with(c.limit + 1)); err == nil || !strings.Contains(err.Error(), c.name+": the value has more than") {
			t.Errorf("%d %s: %v", c.limit+1, c.name, err)
		}
	}
}

// TestStateCopiesShareNoMemory checks that a decoded state does not alias the input bytes. It also
// checks that its slices have no spare capacity, so that appending to one copy cannot affect
// another.
func TestStateCopiesShareNoMemory(t *testing.T) {
	want, text := golden()
	b := []byte(text)
	st, err := DecodeState(b)
	if err != nil {
		t.Fatal(err)
	}
	for i := range b {
		b[i] = '#'
	}
	if !reflect.DeepEqual(st, want) {
		t.Errorf("the state aliases the input bytes: %+v", st)
	}
	if cap(st.Runs) != len(st.Runs) || cap(st.Backfills) != len(st.Backfills) || cap(st.RequestIDs) != len(st.RequestIDs) || cap(st.Recent) != len(st.Recent) {
		t.Error("a decoded slice has spare capacity")
	}
}

func FuzzDecodeState(f *testing.F) {
	_, whole := golden()
	f.Add([]byte(whole))
	f.Add([]byte(`{"f":1,"r":2,"c":1767225605000000,"zz":[{}],"runs":[{"f":1,"a":1,"d":2,"x":"\u00e9"}],"n":[1]}`))
	f.Add([]byte(` { "o" : [ [ 5.125 , 7 , null , -3 , "" , 1 , 2 , 3 , -1.5 , {} ] ] , "f":1 } `))
	f.Add([]byte(`{"f":2}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		st, err := decodeJSONState(b)
		if err != nil {
			return
		}
		out := EncodeState(&st)
		if !json.Valid(b) || !json.Valid(out) {
			t.Fatalf("not JSON: %q read, %q written", b, out)
		}
		again, err := DecodeState(out)
		if err != nil || !reflect.DeepEqual(again, st) {
			t.Fatalf("%q\nbecame %+v\n  then %+v, %v", b, st, again, err)
		}
	})
}
