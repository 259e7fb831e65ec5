package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// scriptCommands returns the commands that scripts can use in addition to those of testscript.
func scriptCommands() map[string]func(*testscript.TestScript, bool, []string) {
	return map[string]func(*testscript.TestScript, bool, []string){
		"exits": exits, "await": await, "becomes": becomes, "heartbeats": heartbeats, "benchmark": benchmark,
	}
}

// exits is a script command that checks an exit code, as in "exits 2 belfry frobnicate".
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARGUMENTS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	if got := exitOf(ts.Exec(args[1], args[2:]...)); got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

func exitOf(err error) int {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		return e.ExitCode()
	}
	return -1
}

// await is a script command that repeats a program until its output matches a regular expression,
// as in "await succeeded belfry job get x".
func await(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: await REGEXP PROGRAM ARGUMENTS...")
	}
	wanted, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	repeat(ts, fmt.Sprintf("%q", args[0]), args[1:], wanted.MatchString)
}

// becomes is a script command that repeats a program until its output equals a file, as in "becomes
// want bash complete.bash".
func becomes(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: becomes FILE PROGRAM ARGUMENTS...")
	}
	want := ts.ReadFile(args[0])
	repeat(ts, "the text of "+args[0], args[1:], func(out string) bool { return out == want })
}

// heartbeats is a script command that waits until each listed pod has sent two more heartbeats. A pod
// reads the list of pods after each heartbeat, so all of these pods then know one another.
func heartbeats(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) > 0 {
		ts.Fatalf("usage: heartbeats")
	}
	seen := map[string][]string{} // heartbeat times by session
	repeat(ts, "two more heartbeats of each pod", []string{"belfry", "pods", "--output", "json"}, func(out string) bool {
		var pods []struct {
			Session string `json:"session"`
			Beat    string `json:"beat"`
		}
		ts.Check(json.Unmarshal([]byte(out), &pods))
		done := true
		for _, p := range pods {
			seen[p.Session] = slices.Compact(append(seen[p.Session], p.Beat))
			done = done && len(seen[p.Session]) > 2
		}
		return done
	})
}

// lateTriggers matches the line of a benchmark report that counts triggers that did not start in
// time. The report can be text, with or without --pages, or JSON.
var lateTriggers = regexp.MustCompile(`(?m)^triggers .* [1-9]\d* missing.*|^missing, twice .* [1-9]\d*, .*|"missing": [1-9]\d*`)

// wrongTriggers matches the counts in a benchmark report that load cannot cause.
var wrongTriggers = regexp.MustCompile(
	`(?m) [1-9]\d* (duplicated|unexpected|with a fencing token out of order|started early|recorded as lost|unexplained)` +
		`|^missing, twice .*, [1-9]\d*` +
		`|"(duplicates|unexpected|disorder|early|lost|unexplained)": [1-9]\d*`)

// benchmark is a script command that runs "belfry bench" in real time, as in "benchmark --pods 2".
// A match of wrongTriggers fails the script. A busy machine may skip or delay triggers, which is
// reported as a figure.
func benchmark(ts *testscript.TestScript, neg bool, args []string) {
	if neg {
		ts.Fatalf("usage: benchmark ARGUMENTS...")
	}
	code := exitOf(ts.Exec("belfry", append([]string{"bench"}, args...)...))
	out := ts.ReadFile("stdout")
	if wrong := wrongTriggers.FindString(out); wrong != "" {
		ts.Fatalf("the report counts %q", wrong)
	}
	want := ExitOK
	if late := lateTriggers.FindString(out); late != "" {
		want = ExitFailed
		timing.Reportf(ts.Value(parentTest{}).(*testing.T), "%s: %s", ts.Name(), late)
	}
	if code != want {
		ts.Fatalf("exit code %d, want %d", code, want)
	}
}

// repeat runs a command until it succeeds and accept returns true for its output.
func repeat(ts *testscript.TestScript, what string, command []string, accept func(out string) bool) {
	err := waitfor.Poll(context.Background(), spaced(func() error {
		err := ts.Exec(command[0], command[1:]...)
		if err == nil && accept(ts.ReadFile("stdout")) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("the last output was\n%s%s", ts.ReadFile("stdout"), ts.ReadFile("stderr")))
	}))
	if err != nil {
		ts.Fatalf("waiting for %s: %v", what, err)
	}
}

// spaced adds a pause after each failure of try, to save CPU time if each try starts a process.
func spaced(try func() error) func() error {
	return func() error {
		err := try()
		if err != nil {
			<-time.After(150 * time.Millisecond)
		}
		return err
	}
}
