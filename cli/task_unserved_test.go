package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
)

// enqueue runs "task enqueue", which must succeed, and returns its two outputs.
func (f *virtualFleet) enqueue(args, stdin string, faults ...faultstore.Rule) (stdout, stderr string) {
	f.t.Helper()
	var out, errs syncbuf.Buffer
	open := func(context.Context, string) (core.Store, error) {
		return faultstore.Wrap(f.store.Connect(), faults...), nil
	}
	code := Main(f.t.Context(), strings.Fields("task enqueue --backend test://fleet "+args), Config{
		Backends: backend.Openers{"test": open}, Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &errs,
		Env: func(string) (string, bool) { return "", false },
	})
	if code != ExitOK {
		f.t.Errorf("%s: exit code %d:\n%s", args, code, &errs)
	}
	return out.String(), errs.String()
}

func TestEnqueueWarnsOfUnservedTasks(t *testing.T) {
	const (
		noHandler = "warning: no live pod on the queue default has the handler typo; start a pod that has this handler\n"
		noQueue   = "warning: no live pod serves the queue mial; start a pod with --queues mial\n"
		file      = `{"handler": "typo"} {} {"handler": "typo", "queue": "default"} {"queue": "mial"} {"handler": "typo", "queue": "mial"}`
	)
	withFleet(t, 1, noWork, func(f *virtualFleet) {
		for _, c := range []struct{ args, stdin, stdout, stderr string }{
			{args: "work --id a", stdout: "enqueued work~a for "},
			{args: "typo --id b", stdout: "enqueued typo~b for ", stderr: noHandler},
			{args: "typo --id c --output json", stdout: "{", stderr: noHandler},
			{args: "work --id d --queue mial", stdout: "enqueued work~d for ", stderr: noQueue},
			{args: "work --file -", stdin: file, stdout: "enqueued 5 tasks\n", stderr: noHandler + noQueue},
		} {
			stdout, stderr := f.enqueue(c.args, c.stdin)
			if !strings.HasPrefix(stdout, c.stdout) || strings.Contains(stdout, "no live pod") || stderr != c.stderr {
				t.Errorf("%s: got the output %q and the warnings %q", c.args, stdout, stderr)
			}
		}
		f.run(5, "task enqueue typo --follow --for 1s", noHandler)

		var many strings.Builder
		for i := range 30 {
			fmt.Fprintf(&many, `{"handler": "h%d"}`+"\n", i)
		}
		if _, stderr := f.enqueue("--file -", many.String()); strings.Count(stderr, "\n") != 11 || !strings.Contains(stderr, "more handlers") {
			t.Errorf("30 unserved handlers: got the warnings %q", stderr)
		}
	})
	withFleet(t, 0, noWork, func(f *virtualFleet) { f.run(0, "task enqueue typo", "!warning") })
}

func TestEnqueueSurvivesAFailedCheck(t *testing.T) {
	for name, fail := range map[string]func(*faultstore.Call){
		"error":   func(c *faultstore.Call) { c.Err = errors.New("no sessions") },
		"timeout": func(c *faultstore.Call) { <-c.Ctx.Done(); c.Err = c.Ctx.Err() },
	} {
		withFleet(t, 1, noWork, func(f *virtualFleet) {
			var failed atomic.Bool
			once := faultstore.Rule{Methods: faultstore.Sessions, If: func(*faultstore.Call) bool { return !failed.Swap(true) }, Before: fail}
			stdout, stderr := f.enqueue("work --follow", "", once)
			if !failed.Load() || !strings.Contains(stdout, "succeeded") || strings.Contains(stderr, "warning") {
				t.Errorf("%s: got the output %q and the warnings %q", name, stdout, stderr)
			}
		})
	}
}
