package compat_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// holidays returns a calendar file that excludes the days around today.
func holidays() string {
	day := func(n int) string { return time.Now().AddDate(0, 0, n).Format(time.DateOnly) }
	return day(-2) + ".." + day(3) + " shutdown\n"
}

// startServing starts a pod and waits until the store lists it. The name must be new.
func startServing(t *testing.T, bin string, s store, name string, args ...string) *proctest.Pod {
	t.Helper()
	p := proctest.StartPod(t, bin, name, append([]string{"--backend", s.pod(0)}, args...)...)
	waitfor.Condition(t, name+" serves", func() bool {
		return slices.ContainsFunc(list(t, bin, s, "pods"), func(pod map[string]any) bool { return pod["name"] == name })
	})
	return p
}

// stop shuts a pod down gracefully.
func stop(p *proctest.Pod) {
	p.Interrupt()
	p.Wait()
}

// A scenario runs commands against a store and records which programs the pods execute.
type scenario struct {
	t   *testing.T
	s   store
	dir string
	ref string // how commands and payloads refer to dir
}

// program is a shell script that logs each execution. With the argument "hold", it then blocks
// while a file of that name exists. With the argument "fail", it fails while such a file exists.
// With the arguments "alone GROUP", it logs an overlap if another program of that group is running.
const program = `cd "$(dirname "$0")"
echo "$BELFRY_JOB" >>executions
while [ "$1" = hold ] && [ -e hold ]; do sleep 0.2; done
if [ "$1" = fail ] && [ -e fail ]; then echo broken >&2; exit 3; fi
if [ "$1" = alone ]; then mkdir "busy-$2" && sleep 0.02 && rmdir "busy-$2" || echo "overlap-in-$2" >>executions; fi
`

func newScenario(t *testing.T, s store) *scenario {
	t.Helper()
	dir := t.TempDir()
	x := &scenario{t, s, dir, dir}
	for name, text := range map[string]string{"program": program, "executions": "", "hold": "", "fail": "", "days.txt": holidays()} {
		write(t, filepath.Join(x.dir, name), text)
	}
	return x
}

// do runs command lines that must succeed. DIR stands for the scenario's directory.
func (x *scenario) do(bin, script string) {
	x.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		x.must(bin, strings.TrimSpace(line))
	}
}

// must runs one such line in the scenario's directory, and returns its result.
func (x *scenario) must(bin, line string) result {
	x.t.Helper()
	return mustIn(x.t, bin, x.dir, x.s, strings.ReplaceAll(line, "DIR", x.ref))
}

// write creates a file in the scenario's directory, for which DIR stands in the text.
func (x *scenario) write(name, text string) {
	x.t.Helper()
	write(x.t, filepath.Join(x.dir, name), strings.ReplaceAll(text, "DIR", x.ref))
}

// unblock lets the programs that were started with "hold" or "fail" succeed.
func (x *scenario) unblock() {
	x.t.Helper()
	x.check(os.RemoveAll(filepath.Join(x.dir, "hold")))
	x.check(os.RemoveAll(filepath.Join(x.dir, "fail")))
}

// on returns the same scenario with another store.
func (x *scenario) on(s store) *scenario { return &scenario{x.t, s, x.dir, x.ref} }

// field returns a top-level field of a command's JSON output.
func (x *scenario) field(bin, line, name string) any {
	x.t.Helper()
	object, _ := x.must(bin, line+" -o json").json(x.t).(map[string]any)
	return object[name]
}

// expect waits for the given number of executions of each job, and fails if there were others.
func (x *scenario) expect(want map[string]int) {
	x.t.Helper()
	got := map[string]int{}
	for job, n := range want {
		if got[job] >= n {
			continue
		}
		waitfor.Condition(x.t, fmt.Sprintf("%s has run %d times", job, n), func() bool {
			text, err := os.ReadFile(filepath.Join(x.dir, "executions"))
			clear(got)
			for id := range strings.FieldsSeq(string(text)) {
				got[id]++
			}
			return err == nil && got[job] >= n
		})
	}
	if !maps.Equal(got, want) {
		x.t.Fatalf("executions: got %v, want %v", got, want)
	}
}

// pending waits until each of the jobs has n live runs.
func (x *scenario) pending(bin string, n int, jobs ...string) {
	x.t.Helper()
	for _, job := range jobs {
		waitfor.Condition(x.t, fmt.Sprintf("%s has %d live runs", job, n), func() bool { return countField(x.t, x.s, bin, job, "pending") == n })
	}
}

// open connects to the scenario's store, which must be Redis.
func (x *scenario) open() core.Store {
	x.t.Helper()
	store, err := redis.Open(x.t.Context(), x.s.client)
	x.check(err)
	x.t.Cleanup(func() { _ = store.Close() })
	return store
}

// scheduler returns a Scheduler of the current version for the scenario's store.
func (x *scenario) scheduler() *core.Scheduler {
	x.t.Helper()
	s, err := core.New(x.open(), &core.Options{Name: "embedded"})
	x.check(err)
	return s
}

func (x *scenario) check(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// start runs the command line of a pod in the scenario's directory and on its store, and does not
// wait for the pod.
func (x *scenario) start(bin, line string) *proctest.Pod {
	x.t.Helper()
	cmd := exec.Command(bin, append(words(line), "--backend", x.s.pod(0))...)
	cmd.Dir = x.dir
	cmd.Env = append(os.Environ(), "BELFRY_ARCHIVE=", "STORED_PW=correct-horse", portablePWD)
	return proctest.StartPodCommand(x.t, line, cmd)
}
