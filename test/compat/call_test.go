package compat_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A result is the output and status of a command or an HTTP request.
type result struct {
	line        string
	out, errors string
	code        int
}

func (a result) json(t *testing.T) any {
	t.Helper()
	var v any
	if err := json.Unmarshal([]byte(a.out), &v); err != nil && a.out != "" {
		t.Errorf("belfry %s: %v\n%s%s", a.line, err, a.out, a.errors)
	}
	return v
}

// portablePWD gives the working directory a name that is the same on every Linux machine. belfry stores
// the absolute paths of job files and archives, which must remain valid in the stored files.
const portablePWD = "PWD=/proc/self/cwd"

// call runs a belfry command line. Arguments may be enclosed in double quotes.
func call(t *testing.T, bin, dir, backend, line string) result {
	t.Helper()
	cmd := exec.Command(bin, withoutTimeout(words(line))...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "BELFRY_BACKEND="+backend, "BELFRY_ARCHIVE=", portablePWD)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return result{line, out.String(), errs.String(), cmd.ProcessState.ExitCode()}
}

// clientCommands manage jobs, either directly in a store or through a server's HTTP API.
var clientCommands = []string{
	"job", "task", "runs", "why", "pods", "locks", "calendar", "doctor", "audit", "token", "maintenance", "queues", "archive", "groups", "upgrade",
}

// withoutTimeout adds a --wait flag that a busy machine does not exceed, if the command has that flag.
func withoutTimeout(args []string) []string {
	connects := slices.Contains(clientCommands, args[0]) || slices.Contains([]string{"backup", "restore", "migrate"}, args[0])
	if !connects || strings.HasPrefix(strings.Join(args, " "), "job check") {
		return args
	}
	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	return slices.Insert(args, end, "--wait", waitfor.Limit.String())
}

// words splits a line at spaces outside double quotes. A word that starts with a brace is JSON and
// keeps its quotes.
func words(line string) []string {
	var all []string
	quoted, word := false, ""
	for _, r := range line + " " {
		switch {
		case r == '"' && !strings.HasPrefix(word, "{"):
			quoted = !quoted
		case r == ' ' && !quoted:
			if word != "" {
				all = append(all, word)
			}
			word = ""
		default:
			word += string(r)
		}
	}
	return all
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// must runs a command and returns its result. It fails the test if the command fails.
func must(t *testing.T, bin string, s store, line string) result {
	t.Helper()
	return mustIn(t, bin, t.TempDir(), s, line)
}

// mustIn is like must but runs the command in dir.
func mustIn(t *testing.T, bin, dir string, s store, line string) result {
	t.Helper()
	a := call(t, bin, dir, s.client, line)
	if a.code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s%s", filepath.Base(bin), line, a.code, a.out, a.errors)
	}
	return a
}

// list runs a command with JSON output and returns the listed objects, or nil if the command fails.
func list(t *testing.T, bin string, s store, line string) []map[string]any {
	t.Helper()
	a := call(t, bin, t.TempDir(), s.client, line+" -o json")
	if a.code != 0 {
		return nil
	}
	var all []map[string]any
	values, _ := a.json(t).([]any)
	for _, v := range values {
		if m, ok := v.(map[string]any); ok {
			all = append(all, m)
		}
	}
	return all
}

// countField returns the length of an array field in a job's JSON.
func countField(t *testing.T, s store, bin, id, field string) int {
	t.Helper()
	job, ok := must(t, bin, s, "job get "+id+" -o json").json(t).(map[string]any)
	values, _ := job[field].([]any)
	if !ok || job["id"] != id {
		t.Fatalf("job get %s: %v", id, job)
	}
	return len(values)
}
