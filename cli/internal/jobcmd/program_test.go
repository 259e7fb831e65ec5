package jobcmd

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestSetProgram(t *testing.T) {
	const rest = `"dir":"/cache","env":{"PW":"${pw}"},"stdin":"yes","secrets":{"pw":"env:PW"},"secrets_in":["env.PW"]`
	for _, c := range []struct{ id, handler, payload, want string }{
		{"a", "exec", `{"argv":["old"],` + rest + `}`, `{"argv":["new","x"],` + rest + `}`},
		{"exec", "", `{"argv":["old"],"dir":"/cache"}`, `{"argv":["new","x"],"dir":"/cache"}`},
		{"a", "exec", `{"argv":["a | b"],"shell":true,"dir":"/cache"}`, `{"argv":["new","x"],"dir":"/cache"}`},
		{"a", "http", `{"url":"https://example.com"}`, `{"argv":["new","x"]}`},
	} {
		job := core.Job{ID: c.id, Handler: c.handler, Payload: core.RawJSON([]byte(c.payload))}
		if err := setProgram(&job, []string{"new", "x"}); err != nil || job.Handler != "exec" || string(job.Payload.Bytes()) != c.want {
			t.Errorf("%s became %s, %v", c.payload, job.Payload.Bytes(), err)
		}
	}
}

func TestSetProgramRefusesToLoseData(t *testing.T) {
	misspelt := core.Job{Handler: "exec", Payload: core.RawJSON([]byte(`{"argv":["old"],"cwd":"/cache"}`))}
	if err := setProgram(&misspelt, []string{"new"}); err == nil || !strings.Contains(err.Error(), "--payload") {
		t.Errorf("a misspelt field: %v", err)
	}
}
