package jobfile

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/fieldtest"
)

func decode(t *testing.T, name, text string) []core.Job {
	t.Helper()
	read, err := Read(name, strings.NewReader(text))
	if err != nil {
		t.Fatalf("decode %s: %v", name, err)
	}
	return read.Jobs
}

// everyField returns the job in everyFieldYAML, which has a field of every type.
func everyField() core.Job {
	return core.Job{
		ID: "digest", Handler: "mail", Payload: core.JSON(map[string]any{"n": 1}),
		Schedule: core.Cron("0 9 * * MON-FRI", "Asia/Seoul"),
		Overlap:  core.OverlapQueue, Recover: core.RecoverRerun, Disconnect: core.DisconnectStop, Claim: core.ClaimAt,
		Misfire: core.Misfire{Mode: core.MisfireAll, After: 90 * time.Second, Until: time.Hour, Limit: 7},
		Retry:   core.Retry{Max: 3, Delay: 10 * time.Second, Cap: time.Minute, Jitter: 0.5},
		Timeout: 90 * time.Minute, Jitter: 250 * time.Millisecond, Priority: -5, Group: "db", GroupLimit: 3,
		GroupRate: core.Rate{Starts: 100, Per: time.Minute}, Retention: 36 * time.Hour,
		OnSuccess: []string{"report"}, OnFailure: []string{"alarm", "mend"}, OnEnd: []string{"sweep up"}, DaysOff: []string{"de", "firm"},
		NotBefore: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), NotAfter: time.Date(2027, 1, 2, 3, 4, 5, 6_000_000, time.UTC),
		MaxRuns: 9, Revision: 12, Keep: -1, Queue: "gpu", Labels: map[string]string{"team": "web", "env": "yes"},
		Description: "Sends the digest.\n", Runbook: "https://example.com/digest",
		Params: []core.Param{
			{Name: "n", Help: "How many", Type: jobtype.ParamInteger, Pattern: `\d+`, Default: "1", Required: true},
			{Name: "mode", Type: jobtype.ParamChoice, Choices: []string{"no", "007"}},
		},
	}
}

func TestFieldsSurviveAFile(t *testing.T) {
	want := []core.Job{fieldtest.Decode[core.Job](t, fieldtest.Compatible()...)}
	for _, format := range []Format{YAML, JSON} {
		var file strings.Builder
		if err := (&File{Jobs: want}).Write(&file, format); err != nil {
			t.Fatal(err)
		}
		if got := decode(t, "jobs."+string(format), file.String()); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v\nwant %+v", format, got, want)
		}
	}
}

const everyFieldYAML = `
jobs:
  - id: digest
    handler: mail
    payload: {n: 1}
    schedule: cron 0 9 * * MON-FRI Asia/Seoul
    overlap: queue
    misfire: {mode: all, after: 90s, until: 1h, limit: 7}
    recover: rerun
    disconnect: stop
    claim: at
    retry:
      max: 3
      delay: 10s
      cap: 1m
      jitter: 0.5
    timeout: 1h30m
    jitter: 250ms
    priority: -5
    group: db
    group_limit: 3
    group_rate: 100/minute
    retention: 36h
    on_success: [report]
    on_failure: [alarm, mend]
    on_end: [sweep up]
    days_off: [de, firm]
    not_before: 2026-01-02T12:04:05+09:00
    not_after: 2027-01-02T03:04:05.006Z
    max_runs: 9
    revision: 12
    keep: -1
    queue: gpu
    labels: {team: web, env: "yes"}
    description: |
      Sends the digest.
    runbook: https://example.com/digest
    params:
      - {name: n, help: How many, type: integer, pattern: \d+, default: 1, required: true}
      - {name: mode, type: choice, choices: [no, "007"]}
`

func TestDecodeEveryField(t *testing.T) {
	if got, want := decode(t, "jobs.yaml", everyFieldYAML), []core.Job{everyField()}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestForms(t *testing.T) {
	for name, text := range map[string]string{
		"jobs":         "jobs:\n- {id: a, schedule: every 5s}\n- {id: b, schedule: every 5s}\n",
		"list":         "- {id: a, schedule: every 5s}\n- {id: b, schedule: every 5s}\n",
		"documents":    "---\nid: a\nschedule: every 5s\n---\n# nothing\n---\nid: b\nschedule: every 5s\n",
		"json":         "{\"jobs\": [\n\t{\"id\": \"a\", \"schedule\": \"every 5s\"},\n\t{\"id\": \"b\", \"schedule\": \"every 5s\"}\n]}\n",
		"json list":    `[{"id":"a","schedule":"every 5s"},{"id":"b","schedule":"every\u00205s"}]`,
		"null fields":  "jobs:\n- {id: a, schedule: every 5s, payload: null, retry: ~, labels: }\n- {id: b, schedule: every 5s, timeout: }\n",
		"with anchors": "x-common: &c {schedule: every 5s}\njobs:\n- {id: a, <<: *c}\n- id: b\n  <<: [{schedule: every 5s}, {schedule: every 9s}]\n",
	} {
		t.Run(name, func(t *testing.T) {
			want := []core.Job{{ID: "a", Schedule: core.Every(5 * time.Second)}, {ID: "b", Schedule: core.Every(5 * time.Second)}}
			if got := decode(t, "stdin", text); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
	if got := decode(t, "one.json", `{"id":"a","schedule":"every 5s"}`); len(got) != 1 || got[0].ID != "a" {
		t.Errorf("one job: %+v", got)
	}
	if got := decode(t, "none.yaml", "jobs: []\n"); len(got) != 0 {
		t.Errorf("no job: %+v", got)
	}
}

func TestPayloads(t *testing.T) {
	for text, want := range map[string]string{
		`{b: 1, a: 2}`: `{"b":1,"a":2}`,
		`[1, 1.0, 1e3, -0, 12345678901234567890123]`: `[1,1.0,1e3,-0,12345678901234567890123]`,
		`[true, False, yes, "no", null]`:             `[true,false,"yes","no",null]`,
		`2026-01-02`:                                 `"2026-01-02"`,
		`"<a & b>"`:                                  `"\u003ca \u0026 b\u003e"`,
		`{$base64: AAH/}`:                            "\x00\x01\xff",
		`{$base64: AAH/, more: 1}`:                   `{"$base64":"AAH/","more":1}`,
		`!!str 12`:                                   `"12"`,
		`{"1": a}`:                                   `{"1":"a"}`,
		"|\n  line 1\n  line 2\n":                    `"line 1\nline 2\n"`,
		`{}`:                                         `{}`,
		`false`:                                      `false`,
		`null`:                                       ``,
	} {
		jobs := decode(t, "p.yaml", "id: a\nschedule: every 5s\npayload: "+text+"\n")
		if got := string(jobs[0].Payload.Bytes()); got != want {
			t.Errorf("payload %s: got %s, want %s", text, got, want)
		}
	}
	jobs := decode(t, "p.json", `{"id":"a","schedule":"every 5s","payload":{"face":"\ud83d\ude00","path":"a\/b"}}`)
	if got, want := string(jobs[0].Payload.Bytes()), `{"face":"😀","path":"a/b"}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestSamePayloadAsGo checks that a payload from a file encodes exactly like the same payload from
// core.JSON.
func TestSamePayloadAsGo(t *testing.T) {
	type args struct {
		URL string  `json:"url"`
		N   float64 `json:"n"`
	}
	want := core.JSON(args{"http://x/?a=1&b=<2>", 1.5})
	got := decode(t, "p.yaml", "id: a\nschedule: every 5s\npayload:\n  url: http://x/?a=1&b=<2>\n  n: 1.5\n")[0].Payload
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %s, want %s", got.Bytes(), want.Bytes())
	}
}

// expect checks that each line of the error starts with the corresponding element of want.
func expect(t *testing.T, err error, want ...string) {
	t.Helper()
	if !errors.Is(err, core.ErrInvalid) {
		t.Fatalf("got %v, want an invalid file", err)
	}
	got := strings.Split(err.Error(), "\n")
	for i, w := range want {
		if i >= len(got) || !strings.HasPrefix(got[i], w) {
			t.Errorf("message %d: want %q in\n%v", i, w, err)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d messages, want %d:\n%v", len(got), len(want), err)
	}
}

func TestAllMistakesAtOnce(t *testing.T) {
	const text = `jobs:
  - id: a
    schedule: each 5s
    timeot: 30s
    timeout: 30
    overlap: never
    priority: high
    retry:
      max: 5000
      dealy: 1s
      delay: soon
    labels:
      team: web
      version: 1.10
    not_before: 2026-01-02
  - id: 42
    schedule: every 5s
    maxRuns: 3
  - schedule: every 5s
    payload: {$base64: "%"}
  - id: a
    shedule: every 5s
    jitter: -1s
  - just text
  - id: g
    schedule: every 5s
    retry: often
    labels: [a]
    queue: true
    zzz: 1
`
	_, err := Read("jobs.yaml", strings.NewReader(text))
	expect(t, err,
		"jobs.yaml:3: job a: schedule: ",
		`jobs.yaml:4: job a: unknown field "timeot"; did you mean "timeout"?`,
		`jobs.yaml:5: job a: timeout: the value cannot be 30 (a number); write a duration such as "30s" or "1h30m"`,
		`jobs.yaml:6: job a: overlap: "never" is not a valid value; use one of skip, allow, queue, replace`,
		`jobs.yaml:7: job a: priority: the value cannot be "high" (text); write a whole number`,
		"jobs.yaml:9: job a: retry.max: 5000 is out of range; use 0 to 1000",
		`jobs.yaml:10: job a: retry: unknown field "dealy"; did you mean "delay"?`,
		`jobs.yaml:11: job a: retry.delay: "soon" is not a valid duration; use a duration such as "30s"`,
		`jobs.yaml:14: job a: labels.version: the value must be text, not 1.10 (a number); quote it: "1.10"`,
		`jobs.yaml:15: job a: not_before: "2026-01-02" has no time of day; write "2026-01-02 00:00" for the start of the day`,
		`jobs.yaml:16: id: the value cannot be 42 (a number); quote it: "42"`,
		`jobs.yaml:18: unknown field "maxRuns"; did you mean "max_runs"?`,
		"jobs.yaml:19: id: the name is empty",
		"jobs.yaml:20: payload: illegal base64 data at input byte 0; encode the payload as standard base64 with padding",
		"jobs.yaml:21: job a: id: already used by the job on line 2",
		`jobs.yaml:22: job a: unknown field "shedule"; did you mean "schedule"?`,
		"jobs.yaml:23: job a: jitter: -1s is out of range; use 0s to ",
		`jobs.yaml:24: a job must be an object, not "just text" (text)`,
		`jobs.yaml:27: job g: retry: the value cannot be "often" (text); write retry: {max: ...}; its fields are max, delay, cap, jitter`,
		"jobs.yaml:28: job g: labels: the value cannot be a list; write an object",
		`jobs.yaml:29: job g: queue: the value cannot be true (a boolean); quote it: "true"`,
		`jobs.yaml:30: job g: unknown field "zzz"; the fields are id, handler, payload, schedule, overlap,`,
	)
	var first *Error
	if !errors.As(err, &first) || first.Line != 3 || first.File != "jobs.yaml" || first.Job != "a" {
		t.Errorf("the first error: %+v", first)
	}
}

func TestBrokenFiles(t *testing.T) {
	for _, c := range []struct{ name, file, text, want string }{
		{"empty", "f.yaml", "", "f.yaml: the file contains no jobs"},
		{"a comment", "f.yaml", "# jobs\n", "f.yaml: the file contains no jobs"},
		{"empty json", "f.json", " \n", "f.json: the file contains no jobs"},
		{"text", "f.yaml", "\nhello\n", `f.yaml:2: the file contains "hello" (text)`},
		{"yaml syntax", "f.yaml", "jobs:\n- id: a\n   b: c\n", "f.yaml:3: the indentation does not match any previous line"},
		{"json syntax", "f.json", "{\"jobs\": [\n  {\"id\": \"a\",}\n]}\n", "f.json:2: "},
		{"json cut", "f.json", "{\"jobs\": [\n  {\"id\": \"a\"\n", "f.json:3: unexpected end of JSON input"},
		{"json twice", "f.json", "[]\n[]", "f.json:2: unexpected data after the first JSON value"},
		{"key twice", "f.yaml", "id: a\nschedule: every 5s\nid: b\n", `f.yaml:3: duplicate key "id", first defined on line 1`},
		{"json key twice", "f.json", "{\"id\": \"a\",\n\"id\": \"b\"}", `f.json:2: duplicate key "id"; remove one`},
		{"payload key twice", "f.yaml", "schedule: every 5s\nid: a\npayload:\n  b: 1\n  b: 2\n", `f.yaml:5: duplicate key "b", first defined on line 4`},
		{"jobs is no list", "f.yaml", "jobs: {id: a}\n", "f.yaml:1: jobs is an object, not a list of jobs"},
		{"beside jobs", "f.yaml", "defaults: {}\njobs: []\n", `f.yaml:1: unknown top-level field "defaults"`},
		{"misspelt jobs", "f.yaml", "job:\n- id: a\n", `f.yaml:1: unknown field "job"; did you mean "jobs"?`},
		{"not utf-8", "f.yaml", "jobs:\n- id: \xff\n", "f.yaml:2: the line is not UTF-8; save the file as UTF-8"},
		{"octal", "f.yaml", "schedule: every 5s\nid: a\npayload: 0644\n", "f.yaml:3: 0644 is ambiguous because it could be octal or decimal"},
		{"infinite", "f.yaml", "schedule: every 5s\nid: a\npayload: .inf\n", "f.yaml:3: .inf cannot be represented in JSON"},
		{"a tag", "f.yaml", "schedule: every 5s\nid: a\npayload: !!binary AAH/\n", "f.yaml:3: the tag !!binary is not supported"},
		{"a number as key", "f.yaml", "schedule: every 5s\nid: a\npayload: {1: a}\n", `f.yaml:3: the key 1 is read as a number; quote it: "1"`},
		{"a list as key", "f.yaml", "schedule: every 5s\nid: a\npayload: {[1]: a}\n", "f.yaml:3: keys must be strings"},
		{"a loop", "f.yaml", "schedule: every 5s\nid: a\npayload: &p [*p]\n", `f.yaml:3: the anchor "p" contains itself`},
		{"a merge of text", "f.yaml", "id: a\n<<: b\n", `f.yaml:2: the merge key << requires an object, not "b" (text)`},
		{"deep", "f.yaml", "schedule: every 5s\nid: a\npayload: " + strings.Repeat("[", 600) + strings.Repeat("]", 600), "f.yaml:3: values are nested more than 500 levels deep"},
		{"deep json", "f.json", strings.Repeat("[", 600) + strings.Repeat("]", 600), "f.json:1: values are nested more than 500 levels deep"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Read(c.file, strings.NewReader(c.text))
			expect(t, err, c.want)
		})
	}
}

// TestLapsedSchedules checks schedules that only an earlier version accepted. Read must accept the
// file, because stored jobs with these schedules keep running, and must report the error in
// File.Lapsed.
func TestLapsedSchedules(t *testing.T) {
	for schedule, want := range map[string]string{
		"cron 0 3 * * * localtime":          `f.yaml:2: job a: schedule: cron zone "localtime" depends on each machine's settings; use an IANA zone`,
		"cron 0 3 * * * posix/Europe/Paris": `f.yaml:2: job a: schedule: `,
	} {
		f, err := Read("f.yaml", strings.NewReader("id: a\nschedule: "+schedule+"\n"))
		if err != nil || len(f.Jobs) != 1 {
			t.Errorf("%s: %v", schedule, err)
			continue
		}
		expect(t, f.Lapsed["a"], want)
	}
}

// TestYAMLMistakesHideNoOthers checks that each unparsable value is reported once and that the rest
// of the file is still validated.
func TestYAMLMistakesHideNoOthers(t *testing.T) {
	text := `x-common: &c 5
jobs:
  - id: a
    schedule: every 1ms
    payload: {mode: 0644}
    timeot: 1s
  - id: b
    priority: 0100
    schedule: 09
    overlap: never
  - id: c
    <<: *c
    keep: lots
  - !!binary AAH/
---
- id: a
  schedule: sometimes
---
[
`
	_, err := Read("f.yaml", strings.NewReader(text))
	expect(t, err,
		"f.yaml:1: the merge key << requires an object, not 5 (a number)",
		"f.yaml:4: job a: schedule: ",
		"f.yaml:5: 0644 is ambiguous because it could be octal or decimal",
		`f.yaml:6: job a: unknown field "timeot"`,
		"f.yaml:8: 0100 is ambiguous because it could be octal or decimal",
		"f.yaml:9: ",
		`f.yaml:10: job b: overlap: "never"`,
		"f.yaml:13: job c: keep: ",
		"f.yaml:14: the tag !!binary",
		"f.yaml:16: job a: id: already used by the job on line 3",
		"f.yaml:17: job a: schedule: ",
		"f.yaml:19: the value that starts with [ is not closed",
	)
}

// TestAliasesAreBounded checks the limit on alias expansion. One file expands ten lines to ten
// billion values, and the other repeats a long string.
func TestAliasesAreBounded(t *testing.T) {
	bomb := "x-0: &a0 [1, 2, 3, 4, 5, 6, 7, 8, 9, 0]\n"
	for i := 1; i < 10; i++ {
		prev, name := string(rune('0'+i-1)), string(rune('0'+i))
		bomb += "x-" + name + ": &a" + name + " [" + strings.Repeat("*a"+prev+", ", 10) + "]\n"
	}
	_, err := Read("bomb.yaml", strings.NewReader(bomb+"jobs: []\n"))
	if err == nil || !strings.Contains(err.Error(), "the values take more than 16 MiB") {
		t.Errorf("got %v", err)
	}
	long := "x-0: &a " + strings.Repeat("z", 1<<20) + "\nx-1: [" + strings.Repeat("*a, ", 400) + "]\njobs: []\n"
	if _, err := Read("long.yaml", strings.NewReader(long)); err == nil {
		t.Error("a text of 100 MiB was built")
	}
}

func TestSizeLimit(t *testing.T) {
	text := `{"jobs": []}` + strings.Repeat(" ", MaxLength-12)
	if _, err := Read("f.json", strings.NewReader(text)); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	_, err := Read("f.yaml", strings.NewReader(text+" "))
	expect(t, err, "f.yaml: the input is larger than 64 MiB; split it into several files")
}

func TestManyMistakesAreCut(t *testing.T) {
	_, err := Read("f.yaml", strings.NewReader(strings.Repeat("- 1\n", 150)))
	if lines := strings.Split(err.Error(), "\n"); len(lines) != maxErrors+1 || lines[maxErrors] != "f.yaml: and 50 more problems" {
		t.Errorf("%d messages, the last %q", len(lines), lines[len(lines)-1])
	}
}

type brokenReader struct{}

var errBroken = errors.New("broken pipe")

func (brokenReader) Read([]byte) (int, error) { return 0, errBroken }

func TestReadError(t *testing.T) {
	if _, err := Read("stdin", brokenReader{}); !errors.Is(err, errBroken) || errors.Is(err, core.ErrInvalid) {
		t.Errorf("got %v", err)
	}
}

func TestNearest(t *testing.T) {
	for name, want := range map[string]string{
		"schdeule": "schedule", "Schedule": "schedule", "not-before": "not_before", "maxruns": "max_runs", "label": "labels",
		"ID": "id", "qeue": "queue", "cron": "", "concurrency": "", "": "", strings.Repeat("schedule", 20): "",
	} {
		if got := nearest(name, jobSchema.names); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("jobs.yaml", everyFieldYAML)
	f.Add("jobs.yaml", "x-a: &a {schedule: every 5s}\njobs:\n- {<<: *a, id: b, payload: [1, .5, 0x1, 1e999, \"\\u2028\"]}\n")
	f.Add("jobs.json", `{"id":"a","schedule":"every 5s","payload":{"$base64":"AAH/"}}`)
	f.Add("x", `[{"id":"a","schedule":"at 2026-01-02T03:04:05Z","labels":{"a":"b: #c"}}]`)
	f.Fuzz(func(t *testing.T, name, text string) {
		read, err := Read(name, strings.NewReader(text))
		if err != nil {
			if !errors.Is(err, core.ErrInvalid) {
				t.Fatalf("not an invalid file: %v", err)
			}
			return
		}
		jobs := read.Jobs
		for _, job := range jobs {
			if err := job.Validate(); err != nil {
				t.Fatalf("an invalid job: %v", err)
			}
			if _, err := json.Marshal(job); err != nil {
				t.Fatalf("no JSON form: %v", err)
			}
		}
		roundTrip(t, jobs)
	})
}

func TestTaskFields(t *testing.T) {
	const text = `jobs: [{id: "hook~1", handler: hook, schedule: "at 2030-01-01T00:00:00Z", group: g, ordered: true, discard: true,
  deadline: "2030-01-02T01:00:00+01:00"}]`
	jobs := decode(t, "tasks.yaml", text)
	if !jobs[0].Ordered || !jobs[0].Discard || jobs[0].Deadline.Format(time.RFC3339) != "2030-01-02T00:00:00Z" {
		t.Errorf("got %+v", jobs)
	}
}
