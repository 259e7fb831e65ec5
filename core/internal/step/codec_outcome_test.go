package step

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

func goldenOutcome() (StoredOutcome, string) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 120000, time.UTC)
	o := StoredOutcome{
		Job: "digest", Fire: at, Through: at.Add(time.Second), Count: 2, Kind: jobtype.Failed, Nominal: at,
		Attempt: 3, Token: 17, Cause: jobtype.CauseManual, Pod: "p", Session: "s7", Started: at.Add(time.Millisecond),
		Ended: at.Add(time.Minute), Reason: "why", Error: "a < b", Output: "line\n",
	}
	return o, `{"job":"digest","fire":"2026-01-01T00:00:00.00012Z","through":"2026-01-01T00:00:01.00012Z","count":2,` +
		`"kind":"failed","nominal":"2026-01-01T00:00:00.00012Z","attempt":3,"token":17,"cause":"manual","pod":"p",` +
		`"session":"s7","started":"2026-01-01T00:00:00.00112Z","ended":"2026-01-01T00:01:00.00012Z","reason":"why",` +
		`"error":"a < b","output":"line\n"}`
}

func TestOutcomeGolden(t *testing.T) {
	o, want := goldenOutcome()
	if got := string(encodeOutcome(&o)); got != want {
		t.Errorf("encodeOutcome\n got %s\nwant %s", got, want)
	}
	got, err := DecodeOutcome([]byte(want))
	if err != nil || !reflect.DeepEqual(got, o) {
		t.Errorf("decodeOutcome: %v\n got %+v\nwant %+v", err, got, o)
	}
}

func TestOutcomeLimits(t *testing.T) {
	for _, c := range []struct {
		name, in         string
		error, outputMin int // exact bytes kept of the error; minimum bytes kept of the output
	}{
		{"short", "boom", 4, 4},
		{"long", strings.Repeat("x", 100_000), maxError, MaxOutput},
		{"two bytes a character", "a" + strings.Repeat("é", 50_000), maxError - 1, MaxOutput - 1},
		{"three bytes a character", strings.Repeat("漢", 50_000), maxError - 1, MaxOutput - 1},
		{"not UTF-8", strings.Repeat("\xff", 100_000), maxError - 1, MaxOutput - 1},
		{"escapes", strings.Repeat("\x01", 100_000), maxError, MaxOutput / 8},
	} {
		o := StoredOutcome{Job: "j", Kind: jobtype.Failed, Reason: c.in, Error: c.in, Output: c.in + "end"}
		b := encodeOutcome(&o)
		got, err := DecodeOutcome(b)
		switch {
		case err != nil:
			t.Errorf("%s: %v", c.name, err)
		case len(b) > storetype.MaxEntry:
			t.Errorf("%s: takes %d bytes", c.name, len(b))
		case len(got.Error) != c.error || len(got.Reason) != c.error:
			t.Errorf("%s: %d bytes of the error and %d of the reason are kept, want %d", c.name, len(got.Error), len(got.Reason), c.error)
		case len(got.Output) < c.outputMin || len(got.Output) > MaxOutput || !strings.HasSuffix(got.Output, "end"):
			t.Errorf("%s: %d bytes of the output are kept", c.name, len(got.Output))
		case !utf8.ValidString(got.Error + got.Output):
			t.Errorf("%s: not UTF-8", c.name)
		}
	}
}

func TestOutcomeRefused(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{``, "cannot decode a run's outcome: unexpected end"},
		{`{"kind":"lost","cause":"luck"}`, "cause"},
		{`{"kind":"won","cause":"manual"}`, "outcome"},
		{`{"job":"j","kind":"lost","cause":"manual","ended":"noon"}`, `cannot decode an outcome of job "j": ended: `},
	} {
		if _, err := DecodeOutcome([]byte(c.in)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\n got %v\nwant %s", c.in, err, c.want)
		}
	}
	// Encoding must succeed even if the outcome has invalid values.
	if b := encodeOutcome(&StoredOutcome{Kind: 99, Cause: 99, Ended: time.Date(12026, 1, 1, 0, 0, 0, 0, time.UTC)}); !json.Valid(b) {
		t.Errorf("not JSON: %s", b)
	}
}

func FuzzDecodeOutcome(f *testing.F) {
	_, text := goldenOutcome()
	f.Add([]byte(text))
	f.Add([]byte(`{"job":"j","kind":"skipped-misfire","cause":"schedule","fire":"2026-01-01T09:00:00+09:00","output":"\u0001"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		o, err := DecodeOutcome(b)
		if err != nil {
			return
		}
		out := encodeOutcome(&o)
		again, err := DecodeOutcome(out)
		if err != nil || again.Kind != o.Kind || again.Token != o.Token || !again.Fire.Equal(o.Fire.Truncate(time.Microsecond)) {
			t.Fatalf("%q\nbecame %q\nand %v", b, out, err)
		}
	})
}
