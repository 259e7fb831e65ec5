package handlers

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestMain(m *testing.M) {
	proctest.ResetChildSignals()
	// After an unread request body, net/http sleeps for 500 ms before it closes the connection. That
	// goroutine always ends, but later than goleak waits.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

// aRun returns a run with the given JSON payload, as a pod would pass it to a handler.
func aRun(payload string) core.Run {
	return core.Run{
		Job: "backup", Fire: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Attempt: 2, Token: 7, Pod: "pod-a", Session: "s1", Payload: core.Bytes([]byte(payload)),
	}
}

// TestBackfilledRunsKnowTheirTime checks that handlers pass on the nominal time of a backfill. The
// fire time of a backfill is only the time at which the trigger was created.
func TestBackfilledRunsKnowTheirTime(t *testing.T) {
	t.Parallel()
	run := aRun("")
	run.Nominal, run.Cause = time.Date(2025, 12, 1, 3, 0, 0, 0, time.UTC), core.CauseBackfill
	const want = "2025-12-01T03:00:00Z"
	if env := (&Exec{}).environ(run, nil); !slices.Contains(env, "BELFRY_NOMINAL="+want) {
		t.Errorf("exec: BELFRY_NOMINAL=%s is missing in %q", want, env)
	}
	req, err := (&HTTP{}).request(t.Context(), run, &HTTPPayload{URL: "http://h"})
	if err != nil {
		t.Fatal(err)
	}
	if got := req.Header.Get("Nominal-Time"); got != want {
		t.Errorf("http: Nominal-Time is %q, want %s", got, want)
	}
}

func TestRunsKnowTheirLastSuccess(t *testing.T) {
	t.Parallel()
	for want, at := range map[string]time.Time{"": {}, "2025-12-01T03:00:00Z": time.Date(2025, 12, 1, 4, 0, 0, 0, time.FixedZone("", 3600))} {
		run := aRun("")
		run.LastSuccess = at
		got, set := "", false
		for _, kv := range (&Exec{Environ: []string{"BELFRY_LAST_SUCCESS=inherited"}}).environ(run, nil) {
			if v, ok := strings.CutPrefix(kv, "BELFRY_LAST_SUCCESS="); ok {
				got, set = v, true
			}
		}
		if got != want || set != (want != "") {
			t.Errorf("exec: BELFRY_LAST_SUCCESS is %q (set: %v), want %q", got, set, want)
		}
		req, err := (&HTTP{}).request(t.Context(), run, &HTTPPayload{URL: "http://h"})
		if err != nil {
			t.Fatal(err)
		}
		if got := req.Header.Values("Last-Success-Time"); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("http: Last-Success-Time is %q, want %q", got, want)
		}
	}
}

// isPermanent reports whether err wraps a FieldError, as the errors from payloadError do.
func isPermanent(t *testing.T, err error) bool {
	t.Helper()
	field, ok := errors.AsType[*core.FieldError](err)
	return ok && field != nil && err != error(field) //nolint:errorlint // the comparison detects wrapping
}

func TestInvalidPayloads(t *testing.T) {
	t.Parallel()
	exec, request := (&Exec{}).Run, (&HTTP{}).Run
	for name, c := range map[string]struct {
		handler core.Handler
		payload string
		want    string // substring of the error that includes the field name
	}{
		"exec without payload":       {exec, ``, "payload.argv: the list is empty"},
		"exec with empty argv":       {exec, `{"argv":[""]}`, "payload.argv: the list is empty"},
		"exec with a misspelt field": {exec, `{"args":["ls"]}`, "payload.args: the name is not a field of this handler; use argv, dir, env, secrets, secrets_in, shell, stdin"},
		"exec with a string":         {exec, `{"argv":"ls -l"}`, "payload.argv: the value is a JSON string"},
		"exec with a command line":   {exec, `{"argv":["echo a | cat"]}`, `payload.argv: "echo a | cat" looks like a command line`},
		"exec with $BELFRY_TOKEN":    {exec, `{"argv":["echo $BELFRY_TOKEN"],"shell":true}`, "payload.argv.0: the variable BELFRY_TOKEN no longer exists; use BELFRY_FENCING_TOKEN"},
		"exec with ${BELFRY_TOKEN}":  {exec, `{"argv":["sh","-c","echo ${BELFRY_TOKEN}"]}`, "payload.argv.2: the variable BELFRY_TOKEN no longer exists"},
		"exec with a NUL":            {exec, `{"argv":["echo","a\u0000b"]}`, "payload.argv.1: the argument has a NUL byte"},
		"exec with a bad variable":   {exec, `{"argv":["true"],"env":{"A=B":"c"}}`, `payload.env: "A=B" cannot be set`},
		"exec with no object":        {exec, `["ls"]`, "payload: the value is a JSON array"},
		"exec with two values":       {exec, `{"argv":["ls"]} {}`, "after top-level value"},
		"exec with no JSON":          {exec, `ls -l`, "payload: "},
		"http without URL":           {request, `{}`, "payload.url: "},
		"http with a relative URL":   {request, `{"url":"/x"}`, "payload.url: "},
		"http with another scheme":   {request, `{"url":"file:///etc/passwd"}`, "payload.url: "},
		"http with a bad method":     {request, `{"url":"http://h","method":"G T"}`, "payload.method: "},
		"http with a bad header":     {request, `{"url":"http://h","headers":{"A B":"c"}}`, "payload.headers: "},
		"http with a split header":   {request, `{"url":"http://h","headers":{"A":"c\r\nB: d"}}`, "payload.headers.A: "},
		"http with a bad timeout":    {request, `{"url":"http://h","timeout":"soon"}`, `payload.timeout: "soon" is not a positive duration`},
		"log with a bad level":       {Log, `{"level":"loud"}`, `"loud"`},
		"log with a misspelt field":  {Log, `{"mesage":"x"}`, "payload.mesage: the name is not a field of this handler; use level, message"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			err := c.handler(t.Context(), aRun(c.payload))
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want an error with %q", err, c.want)
			}
			if !isPermanent(t, err) || !errors.Is(err, core.ErrInvalid) {
				t.Errorf("%v (%T) is not a permanent payload error", err, err)
			}
		})
	}
}

func TestTaskWithANewerPayloadIsRetried(t *testing.T) {
	t.Parallel()
	for payload, retried := range map[string]bool{`{"argv":["ls"],"nice":5}`: true, `{"argv":"ls"}`: true, `{"argv":[]}`: false, `ls`: false} {
		run := aRun(payload)
		run.Job = core.TaskID(NameExec, "1")
		if err := (&Exec{}).Run(t.Context(), run); !errors.Is(err, core.ErrInvalid) || isPermanent(t, err) == retried {
			t.Errorf("%s: got %v (%T), want a payload error that is retried: %v", payload, err, err, retried)
		}
	}
}

func TestLog(t *testing.T) {
	t.Parallel()
	for _, payload := range []string{``, `null`, `{"message":"hello","level":"WARN"}`} {
		if err := Log(t.Context(), aRun(payload)); err != nil {
			t.Errorf("payload %s: %v", payload, err)
		}
	}
}

func TestRecordWritesBeforeItReturns(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	w := evidence.NewWriter(dir)
	h := Record(w)
	run := aRun(``)
	run.Nominal = run.Fire.Add(-time.Hour)
	if err := h(context.Background(), run); err != nil {
		t.Fatal(err)
	}
	found, err := evidence.Read(dir) // the writer is still open, so this sees only flushed data
	if err != nil {
		t.Fatal(err)
	}
	if len(found.Executions) != 1 {
		t.Fatalf("%d executions", len(found.Executions))
	}
	got := found.Executions[0].Execution
	if got.Start.IsZero() || got.End.Before(got.Start) {
		t.Errorf("start %v, end %v", got.Start, got.End)
	}
	got.Start, got.End = time.Time{}, time.Time{}
	want := evidence.Execution{Job: "backup", Fire: run.Fire, Nominal: run.Nominal, Pod: "pod-a", Session: "s1", Attempt: 2, Token: 7}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := h(context.Background(), run); err == nil {
		t.Error("the handler reported success although it could not record the execution")
	}
}
