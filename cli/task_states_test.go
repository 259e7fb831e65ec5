package cli

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A taskCase brings the task work~a into a state.
type taskCase struct {
	flags    string // of task enqueue
	then     string // a command that follows
	result   error
	state    string
	notState string // describes the task elsewhere, but is not a state
}

var errBlocks = errors.New("the handler waits for its cancellation")

func taskCases() map[string]taskCase {
	broken := errors.New("broken")
	return map[string]taskCase{
		"due":                {flags: "--queue idle", state: "ready"},
		"due in a group":     {flags: "--queue idle --group g", state: "waiting", notState: "queued"},
		"not in its lane":    {flags: "--queue idle --group g --at +11m", state: "waiting"},
		"expired unserved":   {flags: "--queue idle --deadline +1m", state: "failed"},
		"future":             {flags: "--at +1h", state: "scheduled"},
		"paused":             {flags: "--at +1m", then: "job pause work~a", state: "paused"},
		"running":            {flags: "--timeout 1h", result: errBlocks, state: "running"},
		"retry":              {flags: "--retry-delay 1h", result: broken, state: "retrying"},
		"due retry":          {flags: "--retry-delay 1m", result: broken, then: "maintenance hold --queue default --reason x", state: "ready"},
		"snoozed":            {result: core.Snooze(time.Hour), state: "retrying", notState: "snoozed"},
		"succeeded":          {state: "finished", notState: "succeeded"},
		"discarded":          {flags: "--discard", state: "finished", notState: "succeeded"},
		"cancelled":          {result: errBlocks, then: "job cancel work~a", state: "finished", notState: "cancelled"},
		"failed":             {flags: "--retry-max 0", result: broken, state: "failed"},
		"timed out":          {flags: "--at-most-once --timeout 1s", result: errBlocks, state: "failed", notState: "timed-out"},
		"no time to retry":   {flags: "--retry-delay 1h --deadline +30m", result: broken, state: "failed"},
		"failed and expired": {flags: "--retry-max 0 --deadline +1m", result: broken, state: "failed"},
		"expired running":    {flags: "--deadline +1m", result: errBlocks, state: "failed"},
		"expired waiting":    {flags: "--at +1m --deadline +2m", then: "job pause work~a", state: "failed"},
	}
}

func (c *taskCase) work(ctx context.Context, _ core.Run) error {
	if errors.Is(c.result, errBlocks) {
		<-ctx.Done()
		return ctx.Err()
	}
	return c.result
}

func forEachTaskCase(t *testing.T, test func(*virtualFleet, *taskCase)) {
	t.Helper()
	for name, c := range taskCases() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFleet(t, 1, c.work, func(f *virtualFleet) {
				f.run(0, "task enqueue work --id a "+c.flags)
				time.Sleep(5 * time.Second)
				if c.then != "" {
					f.run(0, c.then)
				}
				time.Sleep(12 * time.Minute)
				test(f, &c)
			})
		})
	}
}

func TestTaskHasOneStateEverywhere(t *testing.T) {
	t.Parallel()
	forEachTaskCase(t, func(f *virtualFleet, c *taskCase) {
		commands := []string{"task list", "task list --state " + c.state, "why work~a", "job get work~a"}
		if c.notState != "" {
			f.run(2, "task list --state "+c.notState, c.state)
			f.run(2, "task delete --yes --state "+c.notState, c.state)
		}
		shown := regexp.MustCompile(`(?m)^ *(work~a|task) +` + c.state + `\b`)
		for _, command := range commands {
			if out := f.run(0, command); !shown.MatchString(out) {
				f.t.Errorf("%s does not show the state %s:\n%s", command, c.state, out)
			}
		}
		heading, _, _ := strings.Cut(f.run(0, "why work~a"), "\n")
		if regexp.MustCompile(`: (queued|waiting|started)$`).MatchString(heading) && !strings.HasSuffix(heading, c.state) {
			f.t.Errorf("the heading has the state of the run: %s", heading)
		}
		for _, other := range []string{"waiting", "running", "scheduled", "retrying", "failed", "paused", "finished"} {
			if other != c.state {
				f.run(0, "task list --state "+other, "!work~a")
			}
		}
		f.run(0, "task delete --yes --state "+c.state, "1 task")
	})
}

func TestPauseOfARunningTaskIsRefused(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.start(core.Options{Name: "a"})
		x.inject(siteFaults{work: take(10 * time.Second)})
		x.enqueue(1, core.Task{ID: "1"})
		x.wait(5 * time.Second)
		if code, out := x.try("job pause work~1"); code == 0 || !strings.Contains(out, "the task has started") {
			x.t.Errorf("exit code %d: %q", code, out)
		}

		x.run("task cancel work~1")
		x.enqueue(1, core.Task{ID: "1", At: time.Now().Add(time.Minute)})
		x.run("job pause work~1") // the running attempt is not this task's
	})
}

func TestWhyShowsThePassedDeadlineOfAWaitingTask(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.enqueue(1, core.Task{ID: "1", Deadline: time.Now().Add(time.Minute)})
		for _, passed := range []bool{false, true} {
			if _, out := x.try("why work~1"); strings.Contains(out, "deadline") != passed {
				x.t.Errorf("passed is %v, but the output is %q", passed, out)
			}
			x.wait(2 * time.Minute)
		}
	})
}
