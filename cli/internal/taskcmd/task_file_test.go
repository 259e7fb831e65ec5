package taskcmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestLinesReplaceTheDefaults(t *testing.T) {
	t.Parallel()
	defaults := &core.Task{Handler: "mail", Queue: "bulk", Timeout: time.Minute, Payload: core.Bytes([]byte(`"<a>"`))}
	f, err := parseTaskFile("f", []byte(`{"at": "2099-01-02 03:04:05+0100"}

{
  "queue": "urgent", "payload": {"html": "<b>", "n": 12345678901234567890}
}`), defaults)
	if err != nil || !slices.Equal(f.lines, []int{1, 3}) {
		t.Fatalf("got %+v, %v", f, err)
	}
	first, second := f.tasks[0], f.tasks[1]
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
		"{}\nnull":                 "line 2: the value is not an object",
		"{}\n}\n{}":                "line 2: unexpected text",
		"[{}]\n{}":                 "line 2: unexpected text",
		"[{},\n{}":                 "line 2: the array does not end",
		`{"retry": {"tries": 1}}`:  `"retry.tries" is not a field`,
		`{"id": 7}`:                "id: this field does not accept a JSON number; use a string",
		`{"id": ""}`:               "id: the ID is empty",
		`{"priority": "3"}`:        "priority: this field does not accept a JSON string; use a number",
		`{"at": "01/02/2099"}`:     "line 1: at: ",
		`{"deadline": 1700000000}`: "deadline: the time is not a string",
		`{"handler": ""}`:          "handler: the name is missing",
		`{"handler": "http"}`:      "payload",
		strings.Repeat("1\n", 25):  "and 15 more",
	} {
		if _, err := parseTaskFile("f", []byte(text), &core.Task{Handler: "mail"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
