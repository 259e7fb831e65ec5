package cli

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// patientRedis is a parameter for Redis URLs that keeps a busy machine from timing out a call.
const patientRedis = "timeout=1m"

// runPod runs a pod with a no-op handler named "work" until the test ends.
func runPod(t *testing.T, url string, opts core.Options) *core.Scheduler {
	t.Helper()
	store, err := all.Openers().Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	opts.OnEvent, opts.SessionTTL = func(core.Event) {}, waitfor.Limit
	s, err := core.New(store, &opts)
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("work", func(context.Context, core.Run) error { return nil })
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	waitfor.Condition(t, "the pod has a session", func() bool { return s.Session() != "" })
	return s
}

// run calls Main with the backend url, and returns the exit code and the output. The command waits
// [waitfor.Limit] for the backend, unless args has its own --wait.
func run(t *testing.T, url string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	return runMain(t, url, append([]string{"--wait", waitfor.Limit.String()}, args...)...)
}

// runMain is like run, but adds no arguments.
func runMain(t *testing.T, url string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = Main(t.Context(), args, Config{
		Backends: all.Openers(), Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Version: "v0.0.0-test",
		Env: func(name string) (string, bool) {
			if name != cmdutil.EnvBackend {
				return "", false
			}
			return url, url != ""
		},
	})
	return code, out.String(), errs.String()
}

// mustRun is like run, but fails the test unless the command succeeds.
func mustRun(t *testing.T, url string, args ...string) string {
	t.Helper()
	code, out, errs := run(t, url, args...)
	if code != ExitOK {
		t.Fatalf("belfry %s: exit code %d\n%s", strings.Join(args, " "), code, errs)
	}
	return out
}

// awaitLog waits until the pod's log contains text.
func awaitLog(t *testing.T, p *proctest.Pod, text string) {
	t.Helper()
	waitfor.Condition(t, p.Name+" logs "+text, func() bool { return strings.Contains(p.Output(), text) })
}
