package jobfile

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// TestYAMLFaults checks that each syntax error is reported with the correct line, its cause and a
// remedy.
func TestYAMLFaults(t *testing.T) {
	t.Parallel()
	const head = "jobs:\n  - id: a\n" // each test case starts on line 3
	for text, want := range map[string]string{
		"    schedule: @daily\n":                                      "3: an unquoted string cannot start with @; write schedule: cron @daily UTC, with the zone",
		"    schedule: */5 * * * *\n":                                 "3: an unquoted string cannot start with *; write schedule: cron */5 * * * * UTC",
		"    schedule: every 5m\n    payload: *none\n":                "4: an unquoted string cannot start with *; write payload: '*none'",
		"    schedule: every 5m\n    payload: {a: 1, b: %d}\n":        "4: an unquoted string cannot start with %; write '%d'",
		"    schedule: every 5m\n    payload: `date`\n":               "4: an unquoted string cannot start with `; write payload: '`date`'",
		"\tschedule: every 5m\n":                                      "3: this line is indented with a tab, which YAML does not allow; use spaces",
		"    schedule: every 5m\n    payload:\n    \tx: 1\n":          "5: this line is indented with a tab",
		"    schedule:every 5m\n":                                     "3: missing space after the colon; write schedule: every 5m",
		"  - id:b\n    schedule: every 5m\n":                          "3: missing space after the colon; write - id: b",
		"    schedule: every 5m\n   handler: log\n":                   "4: the indentation does not match any previous line",
		"    schedule: every 5m\n     handler: log\n":                 "4: the indentation does not match any previous line",
		"    schedule: \"every 5m\n  - id: b\n    handler: log\n":     "3: the string that starts with \" is not closed correctly",
		"    schedule: every 5m\n    payload: 'it's'\n":               "4: the string that starts with ' is not closed correctly",
		"    schedule: every 5m\n    payload: \"C:\\dir\"\n":          `4: a backslash in double quotes starts an escape sequence; use single quotes: 'C:\dir'`,
		"    schedule: every 5m\n    payload: {x: 1\n  - id: b\n":     "4: the value that starts with { is not closed",
		"    schedule: every 5m\n    payload: error: disk full\n":     `4: an unquoted string cannot contain ": "; quote the string: payload: 'error: disk full'`,
		"    schedule: every 5m\n    payload: - a\n":                  "4: a list must start on a new line; break the line after payload:",
		"    schedule: every 5m\n<<<<<<< HEAD\n    handler: log\n":    "4: this line is a merge conflict marker",
		"    schedule: every 5m\n    {{- if x }}\n    handler: log\n": "4: this line contains an unrendered template",
		"    schedule:\u00a0every 5m\n":                               "3: this line contains a no-break space or another special space",
		"    schedule: every 5m\n    payload: !!python/tuple [a]\n":   "4: the tag !!python/tuple is not supported; remove it",
	} {
		_, err := Read("f.yaml", strings.NewReader(head+text))
		if err == nil || !strings.HasPrefix(err.Error(), "f.yaml:"+want) {
			t.Errorf("%s\ngot  %v\nwant f.yaml:%s", text, err, want)
		}
	}
}

// TestYAMLOfOtherPrograms checks values in the formats that common YAML libraries write.
func TestYAMLOfOtherPrograms(t *testing.T) {
	t.Parallel()
	got := decode(t, "f.yaml", `
- {id: a, schedule: at 2030-12-24 18:00:00+01:00, not_after: 2031-01-01 00:00:00 Z}
- {id: b, schedule: every 1h, payload: {at: 22:00, long: 1:30:00, day: 2030-12-24, since: 2030-12-24 18:00:00+01:00, on: off}}
`)
	if want := core.At(time.Date(2030, 12, 24, 17, 0, 0, 0, time.UTC)); got[0].Schedule != want {
		t.Errorf("schedule %v, want %v", got[0].Schedule, want)
	}
	if want := time.Date(2031, 1, 1, 0, 0, 0, 0, time.UTC); !got[0].NotAfter.Equal(want) {
		t.Errorf("not_after %v, want %v", got[0].NotAfter, want)
	}
	const payload = `{"at":"22:00","long":"1:30:00","day":"2030-12-24","since":"2030-12-24 18:00:00+01:00","on":"off"}`
	if text := string(got[1].Payload.Bytes()); text != payload {
		t.Errorf("payload %s, want %s", text, payload)
	}
}

// TestShortForms checks that the error for a scalar in place of an object suggests the object.
func TestShortForms(t *testing.T) {
	t.Parallel()
	_, err := Read("f.yaml", strings.NewReader(`
- {id: a, schedule: every 1h, retry: 3, misfire: skip}
- {id: b, schedule: every 1h, retry: 30s, misfire: often}
- {id: c, schedule: every 1h, labels: {version: 1.10, on: yes, tier: 2}}
`))
	expect(t, err,
		"f.yaml:2: job a: retry: the value cannot be 3 (a number); write retry: {max: 3}",
		`f.yaml:2: job a: misfire: the value cannot be "skip" (text); write misfire: {mode: skip}`,
		`f.yaml:3: job b: retry: the value cannot be "30s" (text); write retry: {delay: 30s}`,
		`f.yaml:3: job b: misfire: the value cannot be "often" (text); write misfire: {mode: ...}; its fields are mode, after, until, limit`,
		`f.yaml:4: job c: labels.version: the value must be text, not 1.10 (a number); quote it: "1.10"`,
		`f.yaml:4: job c: labels.tier: the value must be text, not 2 (a number); quote it: "2"`,
	)
}

// TestLooseValues checks alternative notations that templates, spreadsheets and people commonly
// produce.
func TestLooseValues(t *testing.T) {
	t.Parallel()
	got := decode(t, "f.yaml", `{id: a, schedule: at 2030-12-24T18:00:00+0100, not_after: 2031-01-01 00:00Z, keep: "7", max_runs: 3.0, overlap: Allow}`)
	want := core.Job{
		ID: "a", Schedule: core.At(time.Date(2030, 12, 24, 17, 0, 0, 0, time.UTC)), NotAfter: time.Date(2031, 1, 1, 0, 0, 0, 0, time.UTC),
		Keep: 7, MaxRuns: 3, Overlap: core.OverlapAllow,
	}
	if !reflect.DeepEqual(got, []core.Job{want}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// TestBrokenJSON checks that input that looks like JSON gets JSON error messages, whatever the file
// name.
func TestBrokenJSON(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"// mine\n{\"id\": \"a\"}":                    "f:1: invalid character '/' at start of value; JSON does not allow comments, so delete the comment",
		"{\"id\": \"a\",\n\"schedule\": \"every 5m\"": "f:2: unexpected end of JSON input",
	} {
		if _, err := Read("f", strings.NewReader(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s\ngot  %v\nwant %s", text, err, want)
		}
	}
	_, err := Read("f.json", strings.NewReader("{\"id\": \"a\",\n}"))
	expect(t, err, "f.json:1: invalid character ',' at start of value; delete the trailing comma")
	_, err = Read("f.json", strings.NewReader("[\n{\"id\": \"a\"}, ]"))
	expect(t, err, "f.json:2: invalid character ',' at start of value; delete the trailing comma")
	_, err = Read("f.json", strings.NewReader("{\"id\": \"a\"}\n\nx"))
	expect(t, err, "f.json:3: unexpected data after the first JSON value")
	_, err = Read("f.json", strings.NewReader("{\"id\":\n'a'}"))
	expect(t, err, `f.json:2: invalid character '\'' at start of value; use double quotes for strings`)
}
