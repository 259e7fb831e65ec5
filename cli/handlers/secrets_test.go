package handlers

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// allowed returns a Secrets that allows some variables and one directory, and the path of a secret
// file in that directory.
func allowed(t *testing.T) (s *Secrets, file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("to\"ken/1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return &Secrets{
		Environ: []string{"JOB_PW=hunter2", "JOB_NONE=", "HOME=/root", "BELFRY_BACKEND=redis://:x@y"},
		Allow:   []string{"env:JOB_*", "env:BELFRY_*", "file:" + filepath.Dir(file) + "/*"},
	}, file
}

// outcomeOf runs a handler once on a pod and returns the recorded outcome.
func outcomeOf(t *testing.T, handler core.Handler, payload string) core.Outcome {
	t.Helper()
	ended := make(chan core.Outcome, 1)
	store := memory.New()
	s, err := core.New(store, &core.Options{SessionTTL: waitfor.Limit, Logger: slog.New(slog.DiscardHandler), OnEvent: func(e core.Event) {
		if e.Kind == core.EventEnded {
			ended <- e.Outcome
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("job", handler)
	ctx, stop := context.WithCancel(t.Context())
	over := make(chan error, 1)
	go func() { over <- s.Run(ctx) }()
	defer func() {
		stop()
		<-over
		_ = store.Close()
	}()
	if err := s.Put(ctx, core.Job{ID: "job", Schedule: core.Manual(), Payload: core.Bytes([]byte(payload))}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.RunNow(ctx, "job"); err != nil {
		t.Fatal(err)
	}
	return waitfor.Value(t, "the run ends", ended)
}

func TestExecSecrets(t *testing.T) {
	t.Parallel()
	secrets, file := allowed(t)
	e := &Exec{Environ: []string{"PATH=" + os.Getenv("PATH")}, Secrets: secrets}
	o := outcomeOf(t, e.Run, `{"argv": ["printf '%s %s '  \"$PW\" ${pw}; cat; echo hunt; exit 3"], "shell": true, "env": {"PW": "<${pw}>"}, "stdin": "${token}",
		"secrets_in": ["env.PW", "stdin"],
		"secrets": {"pw": "env:JOB_PW", "token": "file:`+file+`"}}`)
	if o.Kind != core.Failed || o.Output != "<***>  ***hunt\n" {
		t.Errorf("%s: %s, printed %q", o.Kind, o.Error, o.Output)
	}
}

func TestHTTPSecrets(t *testing.T) {
	t.Parallel()
	secrets, file := allowed(t)
	var got string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got = r.URL.Path + " " + r.Header.Get("Authorization") + " " + string(body)
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, got)
	}))
	defer server.Close()
	h := &HTTP{Client: server.Client(), Secrets: secrets}
	o := outcomeOf(t, h.Run, `{"url": "`+server.URL+`/hook/${pw}", "headers": {"Authorization": "Bearer ${pw}"}, "body": {"a": "${token} ${other}"},
		"secrets_in": ["url", "headers.Authorization", "body"],
		"secrets": {"pw": "env:JOB_PW", "token": "file:`+file+`"}}`)
	if want := `/hook/hunter2 Bearer hunter2 {"a": "to\"ken/1 ${other}"}`; got != want {
		t.Errorf("server received %s, want %s", got, want)
	}
	if want := `/hook/*** Bearer *** {"a": "*** ${other}"}`; o.Output != want {
		t.Errorf("output is %s, want %s", o.Output, want)
	}
	if !strings.Contains(o.Error, "/hook/*** failed: the server responded with 403") {
		t.Errorf("the error is %s", o.Error)
	}
}

// TestSecretsRefused checks that the error for a forbidden or missing secret names the payload
// field.
func TestSecretsRefused(t *testing.T) {
	t.Parallel()
	secrets, file := allowed(t)
	e := &Exec{Secrets: secrets}
	for source, want := range map[string]string{
		"env:HOME":           "payload.secrets.x: env:HOME is not allowed on this pod",
		"env:BELFRY_BACKEND": "is not allowed on this pod",
		"file:/etc/passwd":   "is not allowed on this pod",
		"file:" + filepath.Dir(file) + "/../other/x": "is not allowed on this pod",
		"env:JOB_NONE":       "payload.secrets.x: the variable env:JOB_NONE is missing or empty on this pod; set that variable",
		"file:" + file + "2": "no such file or directory; put the file on this pod",
		"JOB_PW":             `payload.secrets.x: "JOB_PW" is not a valid secret source; write env:NAME`,
		"env:JOB_*":          "is not a valid secret source",
	} {
		err := e.Run(t.Context(), core.Run{Payload: core.JSON(ExecPayload{Argv: []string{"true"}, Env: map[string]string{"X": "${x}"}, Secrets: map[string]string{"x": source}})})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", source, err, want)
		}
	}
	for payload, want := range map[string]string{
		`{"argv": ["true"], "secrets": {"pw": "env:JOB_PW"}}`:                          "payload.secrets.pw: the secret is never used; write ${pw} as a value in env",
		`{"argv": ["true"], "env": {"A": "${a b}"}, "secrets": {"a b": "env:JOB_PW"}}`: `"a b" is not a valid secret name`,
		`{"argv": ["true"], "env": {"A": "${pw}"}, "secrets": {"pw": "env:JOB_PW"}}`:   "",
		`{"argv": ["true"], "stdin": "${pw}", "env": {"A": "${HOME}"}, "secrets": {}}`: "",
	} {
		err := Check(&core.Job{ID: "exec", Payload: core.Bytes([]byte(payload))})
		if want == "" && err != nil || want != "" && (!errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", payload, err, want)
		}
	}
}

// TestRedactor checks masking with the input written all at once and one byte at a time.
func TestRedactor(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"abc":             "***",
		"xabcdefx":        "x***x", // the longer of two secrets wins
		"xabcdefgx":       "x***x", // overlapping secrets
		"ababcab":         "ab***ab",
		"abcabcde abcd":   "******de ***d",
		"nothing to hide": "nothing to hide",
	} {
		var whole, pieces strings.Builder
		for out, r := range map[*strings.Builder]io.Reader{&whole: strings.NewReader(in), &pieces: iotest.OneByteReader(strings.NewReader(in))} {
			w := newRedactor(out, []string{"abc", "abcdef", "efg"})
			if _, err := io.Copy(w, r); err != nil || w.Close() != nil {
				t.Fatal(err)
			}
			if out.String() != want {
				t.Errorf("%q became %q, want %q", in, out, want)
			}
		}
	}
}
