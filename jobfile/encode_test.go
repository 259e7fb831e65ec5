package jobfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// roundTrip encodes jobs in each format and checks that they decode unchanged.
func roundTrip(t *testing.T, jobs []core.Job) {
	t.Helper()
	for _, format := range []Format{YAML, JSON} {
		var b bytes.Buffer
		if err := (&File{Jobs: jobs}).Write(&b, format); err != nil {
			t.Fatalf("encode %s: %v", format, err)
		}
		if b.Len() > MaxLength {
			continue // escaping can push a valid input file over the size limit
		}
		back, err := Read("back."+string(format), bytes.NewReader(b.Bytes()))
		if err != nil {
			t.Fatalf("%v\n%s", err, b.Bytes())
		}
		changes, err := Diff(jobs, back.Jobs)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range changes {
			if c.Kind != Same {
				t.Errorf("%s: job %s came back with another %v:\n%s", format, c.ID, c.Fields, b.Bytes())
			}
		}
		if len(changes) != len(jobs) {
			t.Errorf("%s: %d jobs came back as %d", format, len(jobs), len(changes))
		}
	}
}

func TestRoundTripEveryField(t *testing.T) {
	for _, format := range []Format{YAML, JSON} {
		var b bytes.Buffer
		if err := (&File{Jobs: []core.Job{everyField()}}).Write(&b, format); err != nil {
			t.Fatal(err)
		}
		if got := decode(t, "f."+string(format), b.String()); !reflect.DeepEqual(got, []core.Job{everyField()}) {
			t.Errorf("%s: got %+v from\n%s", format, got, b.String())
		}
	}
}

func TestEncodeText(t *testing.T) {
	var b strings.Builder
	if err := (&File{Jobs: []core.Job{everyField(), {ID: "a", Schedule: core.Every(5 * time.Second)}}}).Write(&b, YAML); err != nil {
		t.Fatal(err)
	}
	const want = `jobs:
  - id: digest
    handler: mail
    payload:
      "n": 1
    schedule: cron 0 9 * * MON-FRI Asia/Seoul
    overlap: queue
    misfire:
      mode: all
      limit: 7
      after: 1m30s
      until: 1h0m0s
    recover: rerun
    disconnect: stop
    claim: at
    retry:
      max: 3
      jitter: 0.5
      delay: 10s
      cap: 1m0s
    timeout: 1h30m0s
    jitter: 250ms
    priority: -5
    group: db
    group_limit: 3
    group_rate: "100/1m"
    on_success:
      - report
    on_failure:
      - alarm
      - mend
    on_end:
      - sweep up
    days_off:
      - de
      - firm
    not_before: "2026-01-02T03:04:05Z"
    not_after: "2027-01-02T03:04:05.006Z"
    max_runs: 9
    revision: 12
    keep: -1
    retention: 36h0m0s
    queue: gpu
    labels:
      env: "yes"
      team: web
    description: "Sends the digest.\n"
    runbook: https://example.com/digest
    params:
      - name: "n"
        help: How many
        type: integer
        pattern: "\\d+"
        default: "1"
        required: true
      - name: mode
        type: choice
        choices:
          - "no"
          - "007"
  - id: a
    schedule: every 5s
`
	if b.String() != want {
		t.Errorf("got\n%s", b.String())
	}
	b.Reset()
	if err := (&File{}).Write(&b, YAML); err != nil || b.String() != "jobs: []\n" {
		t.Errorf("no jobs: %q, %v", b.String(), err)
	}
	b.Reset()
	if err := (&File{Jobs: []core.Job{{ID: "a", Schedule: core.Every(5 * time.Second), Payload: core.JSON([]int{1})}}}).Write(&b, JSON); err != nil {
		t.Fatal(err)
	}
	const wantJSON = `{
  "jobs": [
    {
      "id": "a",
      "payload": [
        1
      ],
      "schedule": "every 5s"
    }
  ]
}
`
	if b.String() != wantJSON {
		t.Errorf("got\n%s", b.String())
	}
}

// TestAwkwardPayloads checks that payloads that are easily mistaken for other YAML or JSON values
// survive a round trip.
func TestAwkwardPayloads(t *testing.T) {
	for _, p := range []string{
		"\x00\x01\xff", "hello", `"hello"`, " 1 ", `{"a": 1}`, `{"a":1,"a":2}`, `{"$base64":"AAH/"}`, `{"$base64":5}`, "null", `""`,
		`[1e999,-0,0.10,1E5,123456789012345678901234567890]`, `"é\/"`, `"\ud800"`, `{"<<":{"a":1}}`, `{"":""}`, `"yes"`, `["~","null","0x10","1_000","1:30","2026-01-02"]`,
		"[\"a\\nb\\tc \\u0007\",\"\u2028\ufeff\u0085\",\" x \",\"a: b\",\"a #b\",\"- a\",\"? a\",\"&a\",\"*a\",\"!a\",\"%a\",\"@a\",\"`a\",\"a:\"]",
		strings.Repeat("[", 600) + strings.Repeat("]", 600), `{"` + strings.Repeat("k", 300) + `":1}`, `"` + strings.Repeat("word ", 100) + `"`,
	} {
		jobs := []core.Job{{ID: "a", Schedule: core.Every(5 * time.Second), Payload: core.Bytes([]byte(p))}}
		roundTrip(t, jobs)
		for _, format := range []Format{YAML, JSON} {
			var b bytes.Buffer
			if err := (&File{Jobs: jobs}).Write(&b, format); err != nil {
				t.Fatal(err)
			}
			got := decode(t, "f."+string(format), b.String())[0].Payload.Bytes()
			want := []byte(p)
			if wellFormed, err := json.Marshal(json.RawMessage(p)); err == nil { // compact and escaped, as core encodes it
				want = wellFormed
			}
			if !bytes.Equal(got, want) && !bytes.Equal(got, []byte(p)) {
				t.Errorf("%s: %q came back as %q", format, p, got)
			}
		}
	}
}

// TestRandomTexts round-trips random strings of characters that are special in YAML.
func TestRandomTexts(t *testing.T) {
	const seed = 1
	rnd := rand.New(rand.NewPCG(seed, seed))
	letters := []rune(" \t\n:#-?*&!|>'\"%@`,[]{}~.0123456789abenostyxEN_+=<\\/é\u0085\u2028\ufeff😀\x00\x1b")
	text := func() string {
		var b strings.Builder
		for range rnd.IntN(12) {
			b.WriteRune(letters[rnd.IntN(len(letters))])
		}
		return b.String()
	}
	for range 500 {
		roundTrip(t, []core.Job{{
			ID: "a", Schedule: core.Every(5 * time.Second), Labels: map[string]string{"k": text()},
			Payload: core.JSON(map[string]any{text(): []any{text(), map[string]any{text(): text()}}}),
		}})
	}
}

func TestEncodeErrors(t *testing.T) {
	var b strings.Builder
	if err := (&File{}).Write(&b, "toml"); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), `"toml"`) {
		t.Errorf("format: %v", err)
	}
	if err := (&File{Jobs: []core.Job{{ID: "bad"}}}).Write(&b, YAML); err == nil || !strings.Contains(err.Error(), "encode job bad") {
		t.Errorf("no schedule: %v", err)
	}
	if err := (&File{Jobs: []core.Job{{ID: "bad", Schedule: core.Every(time.Second), Payload: core.JSON(func() {})}}}).Write(&b, YAML); err == nil {
		t.Error("a function was encoded")
	}
	if err := (&File{}).Write(brokenWriter{}, YAML); !errors.Is(err, errBroken) {
		t.Errorf("write: %v", err)
	}
}

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errBroken }

func TestIDsWithPunctuationRoundTrip(t *testing.T) {
	t.Parallel()
	var jobs []core.Job
	for _, c := range "|=#$%&!?*'()" {
		for _, form := range []string{"C", "Ca", "aC", "aCb", "a Cb", "C a", "a: C"} {
			id := strings.ReplaceAll(form, "C", string(c))
			jobs = append(jobs, core.Job{ID: id, Schedule: core.Every(time.Hour), OnEnd: []string{id + "2"}})
		}
	}
	for _, id := range []string{"~", "mail~auth0|1", "a:run:~1"} {
		jobs = append(jobs, core.Job{ID: id, Handler: "mail", Schedule: core.At(time.Unix(2e9, 0))})
	}
	roundTrip(t, jobs)
}

func TestInvalidGroupRate(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"100":         `group_rate: the value cannot be 100 (a number); write a rate such as "100/1m"`,
		"{starts: 1}": `write a rate such as "100/1m"`,
		"100/week":    `group_rate: "100/week" is not a valid rate`,
		"0/1m":        "group_rate: 0 starts is out of range",
	} {
		_, err := Read("jobs", strings.NewReader("{id: a, schedule: every 1s, group: g, group_rate: "+value+"}"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
}
