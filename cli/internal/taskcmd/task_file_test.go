package taskcmd

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

func fileWith(t *testing.T, flags core.Task) *taskFile {
	t.Helper()
	defaults, err := newTaskDefaults(flags)
	if err != nil {
		t.Fatal(err)
	}
	return &taskFile{name: "f", defaults: defaults}
}

func readTasks(t *testing.T, flags core.Task, text string) (all []taskLine) {
	t.Helper()
	for task, err := range fileWith(t, flags).tasks(strings.NewReader(text)) {
		if err != nil || task.err != nil {
			t.Fatal(text, err, task.err)
		}
		all = append(all, task)
	}
	return all
}

func TestLinesReplaceTheDefaults(t *testing.T) {
	t.Parallel()
	defaults := core.Task{Handler: "mail", Queue: "bulk", Timeout: time.Minute, Payload: core.Bytes([]byte(`"<a>"`))}
	got := readTasks(t, defaults, `{"at": "2099-01-02 03:04:05+0100"}

{
  "queue": "urgent", "payload": {"html": "<b>", "n": 12345678901234567890}
}`)
	if len(got) != 2 || got[0].line != 1 || got[1].line != 3 {
		t.Fatalf("got %+v", got)
	}
	first, second := got[0].task, got[1].task
	if !first.At.Equal(time.Date(2099, 1, 2, 2, 4, 5, 0, time.UTC)) || first.Queue != "bulk" || string(first.Payload.Bytes()) != `"<a>"` {
		t.Errorf("the first task: %+v with %s", first, first.Payload.Bytes())
	}
	const payload = `{"html":"<b>","n":12345678901234567890}`
	if second.Queue != "urgent" || second.Timeout != time.Minute || string(second.Payload.Bytes()) != payload {
		t.Errorf("the second task: %+v with %s", second, second.Payload.Bytes())
	}
}

func TestMalformedTaskFiles(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"{}\nnull":                      "line 2: the value is not an object",
		"{}\n}\n{}":                     "line 2: invalid JSON",
		"[{}]\n{}":                      "line 2: unexpected text",
		"[{},\n{}":                      "line 2: the array does not end",
		`{"retry": {"tries": 1}}`:       `"retry.tries" is not a field`,
		`{"id": 7}`:                     "id: this field does not accept a JSON number; use a value of type string",
		`{"id": ""}`:                    "id: the ID is empty",
		`{"priority": "3"}`:             "priority: this field does not accept a JSON string; use a value of type integer",
		`{"at": "01/02/2099"}`:          "line 1: at: ",
		`{"deadline": 1700000000}`:      "deadline: the time is not a string",
		`{"handler": ""}`:               "handler: the name is missing",
		`{"handler": "http"}`:           "payload",
		strings.Repeat("1\n", 25):       "and 15 more",
		"[{},\n":                        "line 2: the array does not end",
		"{}\n\n{\n\"id\"":               "line 3: invalid JSON",
		"{}\n\xe9":                      "line 2 is not UTF-8",
		"{}\n{\n\"id\": \"M\xfcller\"}": "line 3 is not UTF-8",
		"{\x00}\x00":                    "line 1 has a NUL character",
		"\xff\xfe\x00\x00{\x00\x00\x00": "line 1 has a NUL character",
		"[{}]\n\x00":                    "line 2 has a NUL character",
		"{}\n\x1a":                      "line 2 ends with a DOS end-of-file character",
		"[{},\n]":                       "line 2: invalid JSON",
		`{"priority": 3.5}`:             "priority: 3.5 is not an integer",
		`{"retry": 3}`:                  "retry: this field does not accept",
		`{"Payload": 1}`:                `"Payload" is not a field`,
		`{"id": "a", "id": "b"}`:        "id: the key appears twice",
		`{"payload": {"a":1,"a":2}}`:    "payload.a: the key appears twice",
		`{"id": "\ud83d"}`:              "surrogate",
		`{"retention": "0s"}`:           "retention: the duration is zero",
		`{"tries": null}`:               `"tries" is not a field`,

		strings.Repeat("{}\r\n", 3000) + "1":  "line 3001: the value is not an object",
		"{}\n\"" + strings.Repeat("a", 9<<20): "line 2: the task is larger than 8 MiB",
	} {
		if _, err := fileWith(t, core.Task{Handler: "mail"}).check(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %s", text, err, want)
		}
	}
}

// The check must reject exactly the lines that Enqueue would reject, and name the same field.
func TestCheckAgreesWithEnqueue(t *testing.T) {
	t.Parallel()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	long := func(field string, n int) string { return fmt.Sprintf("{%q: %q}", field, strings.Repeat("a", n)) }
	for line, field := range map[string]string{ // the field is empty if the line is valid
		`{"priority": 100}`:                    "",
		`{"priority": 500}`:                    "priority",
		`{"id": "a\tb"}`:                       "id",
		`{"labels": {"": "a"}}`:                "labels",
		`{"group": "a\tb"}`:                    "group",
		`{"group_limit": 2}`:                   "group_limit",
		`{"group_rate": "1/1s"}`:               "group_rate",
		`{"queue": "a b"}`:                     "queue",
		`{"ordered": true}`:                    "ordered",
		`{"debounce": "1s"}`:                   "debounce",
		`{"max_delay": "1s"}`:                  "max_delay",
		`{"retention": "1s"}`:                  "retention",
		`{"timeout": "-1s"}`:                   "timeout",
		`{"retry": {"max": -2}}`:               "retry.max",
		`{"at": "+2h", "deadline": "+1h"}`:     "at",
		`{"at": "2020-01-01T00:00:00Z"}`:       "",
		`{"deadline": "2020-01-01T00:00:00Z"}`: "",

		`{"at_most_once": true, "retry": {"max": 1}}`: "at_most_once",

		long("id", 195):        "",
		long("id", 196):        "id",
		long("handler", 199):   "",
		long("payload", 1<<20): "payload",
	} {
		flags := core.Task{Handler: "mail"}
		_, checked := fileWith(t, flags).check(strings.NewReader("{}\n" + line + "\n{}"))
		_, enqueued := s.Enqueue(t.Context(), readTasks(t, flags, line)[0].task)
		if field == "" {
			if checked != nil || enqueued != nil {
				t.Errorf("%.40s: the check returned %v, and Enqueue %v", line, checked, enqueued)
			}
			continue
		}
		if !strings.HasPrefix(fmt.Sprint(checked), "f, line 2: "+field) || !strings.HasPrefix(fmt.Sprint(enqueued), "enqueue task: "+field) {
			t.Errorf("%.40s: the check returned %v, and Enqueue %v; want errors for %s", line, checked, enqueued, field)
		}
	}
}

func TestZeroMeansNone(t *testing.T) {
	t.Parallel()
	flags := core.Task{Handler: "mail", Retry: core.Retry{Max: 5, Jitter: 0.5}}
	for _, line := range []string{`{"retry": {"max": 0, "jitter": 0}}`, `{"retry": {"max": 0.0, "jitter": 0.0}}`} {
		if got := readTasks(t, flags, line)[0].task.Job().Retry; got != (core.Retry{Jitter: -1}) {
			t.Errorf("%s: got %+v", line, got)
		}
	}
}

func TestOmittedPartsKeepTheirFlags(t *testing.T) {
	t.Parallel()
	flags := func() core.Task {
		at := time.Date(2099, 1, 2, 0, 0, 0, 0, time.UTC)
		return core.Task{
			Handler: "mail", Payload: core.JSON(map[string]int{"a": 1}), At: at, Deadline: at.Add(time.Hour),
			Retry: core.Retry{Max: -1, Delay: time.Minute}, AtMostOnce: true, Retention: time.Hour, Timeout: time.Hour,
			Priority: 5, Queue: "bulk", Group: "g", GroupLimit: 1, GroupRate: core.Rate{Starts: 5, Per: time.Minute},
			Labels: map[string]string{"team": "a"}, Ordered: true, Discard: true, Debounce: time.Second, MaxDelay: time.Minute,
		}
	}
	unchanged := func(*core.Task) {}
	cases := map[string]func(*core.Task){
		`{"retry": {}, "labels": {}}`:                                   unchanged,
		`{"retry": {"max": null}, "labels": {"team": null, "x": null}}`: unchanged,

		`{"retry": {"cap": "2h"}}`:   func(t *core.Task) { t.Retry.Cap = 2 * time.Hour },
		`{"retry": {"max": 3}}`:      func(t *core.Task) { t.Retry.Max = 3 },
		`{"labels": {"retry": "b"}}`: func(t *core.Task) { t.Labels["retry"] = "b" },
		`{"labels": {"team": "b"}}`:  func(t *core.Task) { t.Labels["team"] = "b" },
		`{"retry": {"max": 3.0}}`:    func(t *core.Task) { t.Retry.Max = 3 },
		`{"priority": -10.0}`:        func(t *core.Task) { t.Priority = -10 },
		`{"priority": 0}`:            func(t *core.Task) { t.Priority = 0 },
		`{"ordered": false}`:         func(t *core.Task) { t.Ordered = false },
		`{"payload": {"b":null}}`:    func(t *core.Task) { t.Payload = core.JSON(map[string]any{"b": nil}) },
	}
	for field := range reflect.TypeFor[core.Task]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		cases[fmt.Sprintf("{%q: null}", name)] = unchanged
	}
	for line, change := range cases {
		want := flags()
		change(&want)
		got := readTasks(t, flags(), line+"\n{}")
		if !reflect.DeepEqual(got[0].task, want) || !reflect.DeepEqual(got[1].task, flags()) {
			t.Errorf("%s: got %+v, want %+v and then the flags", line, got, want)
		}
	}
}

// A batchClient rejects the task with the ID "bad", and records the unread input at each batch.
type batchClient struct {
	client.Client

	in     *strings.Reader
	unread []int
}

func (c *batchClient) EnqueueBatch(_ context.Context, tasks []core.Task) ([]core.EnqueueResult, error) {
	c.unread = append(c.unread, c.in.Len())
	results := make([]core.EnqueueResult, len(tasks))
	for i := range tasks {
		if tasks[i].ID == "bad" {
			results[i].Err = core.ErrInvalid
		}
	}
	return results, nil
}

func TestTasksAreSentWhileTheFileIsRead(t *testing.T) {
	t.Parallel()
	rest := strings.Repeat(`{"payload": "some text for the handler"}`+"\n", 2500)
	for first, want := range map[string]struct{ totals, err string }{
		`{}`:                             {"enqueued 2501 tasks", "<nil>"},
		`{"id": "bad"}`:                  {"enqueued 2500 tasks, 1 failed", "<nil>"},
		`{"id": "bad", "ordered": true}`: {"enqueued 999 tasks, 1 failed", "stopped at line 1001"},
		``:                               {"enqueued 2000 tasks", "f changed"},
	} {
		c := &batchClient{in: strings.NewReader(first + "\n" + rest)}
		sender := batchSender{client: c, report: newBatchReport(output.FormatTable), progress: func(int) {}, stored: func(context.Context, *core.Task) {}}
		err := sender.sendFile(t.Context(), fileWith(t, core.Task{Handler: "mail"}), c.in, 2501)
		if got := sender.report.totals(); got != want.totals || !strings.Contains(fmt.Sprint(err), want.err) {
			t.Errorf("%s: got %s, %v; want %v", first, got, err, want)
		}
		if c.unread[0] < len(rest)/2 {
			t.Errorf("%s: only %d bytes were unread at the first batch", first, c.unread[0])
		}
	}
}
