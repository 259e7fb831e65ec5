package handlers

import (
	"errors"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestCheck(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ handler, payload, field string }{
		{"exec", `{"argv": ["ls", "-l"]}`, ""},
		{"exec", `{"argv": ["ls | wc"], "shell": true}`, ""},
		{"exec", `{"argv": ["echo ${BELFRY_FENCING_TOKEN:-$BELFRY_TOKEN}"], "shell": true}`, ""},
		{"exec", `{"argv": "ls"}`, "payload.argv"},
		{"exec", `{"command": "ls"}`, "payload.command"},
		{"exec", `"ls -l"`, "payload"},
		{"exec", ``, "payload.argv"},
		{"http", `{"url": "https://example.com", "body": {"a": 1}}`, ""},
		{"http", `{"url": "example.com"}`, "payload.url"},
		{"http", `{"url": "https://example.com", "timeout": "soon"}`, "payload.timeout"},
		{"http", `{"url": "${u}", "secrets": {"u": "env:U"}}`, ""},
		{"http", `{"url": "example.com/${u}", "secrets": {"u": "env:U"}}`, "payload.url"},
		{"http", `{"url": "https://example.com", "expect_status": [20]}`, "payload.expect_status"},
		{"exec", `{"argv": ["/opt/my app/run"]}`, ""},
		{"exec", `{"argv": ["/opt/run --all"]}`, "payload.argv"},
		{"log", ``, ""},
		{"log", `{"level": "LOUD"}`, "payload.level"},
		{"mine", `"anything"`, ""},
	} {
		job := &core.Job{ID: "a", Handler: c.handler}
		if c.payload != "" {
			job.Payload = core.Bytes([]byte(c.payload))
		}
		err := Check(job)
		wrong, _ := errors.AsType[*core.FieldError](err)
		if wrong == nil && c.field != "" || wrong != nil && wrong.Field != c.field || wrong == nil && err != nil {
			t.Errorf("%s %s: %v, want field %q", c.handler, c.payload, err, c.field)
		}
	}
}

func TestOnlyNewPayloadsMustBeUnambiguous(t *testing.T) {
	t.Parallel()
	for _, payload := range []string{`{"message":"a","message":"b"}`, `{"message":"a","Message":"b"}`, "{\"message\":\"M\xfcller\"}"} {
		run := aRun(payload)
		if err := Check(&core.Job{Handler: NameLog, Payload: run.Payload}); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%q: the check returned %v", payload, err)
		}
		if err := decode(run, &LogPayload{}); err != nil {
			t.Errorf("%q: a stored payload was rejected: %v", payload, err)
		}
	}
}
