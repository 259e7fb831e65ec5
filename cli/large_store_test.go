package cli

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// A largeStore runs commands against a memory store with one pod, in simulated time.
type largeStore struct {
	t     *testing.T
	store *memory.Store
	s     *core.Scheduler
	jobs  int
}

func withLargeStore(t *testing.T, test func(*largeStore)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		l := &largeStore{t: t, store: memory.New()}
		s, stop := clitest.StartPod(t, l.store, "pod", func(ctx context.Context, run core.Run) error {
			if run.Job == "new" { // runs until it is cancelled
				<-ctx.Done()
			}
			return ctx.Err()
		})
		defer stop()
		l.s = s
		if _, err := s.PutCalendar(t.Context(), core.Calendar{Name: "de"}); err != nil {
			t.Fatal(err)
		}
		test(l)
	})
}

// grow adds jobs, and waits for the census to count them. The survey starts the census, as a
// dashboard or the metrics would.
func (l *largeStore) grow(n int, job core.Job) {
	l.t.Helper()
	l.add(n, job)
	if _, err := admin.New(l.s).Survey(l.t.Context(), admin.SurveyQuery{}); err != nil {
		l.t.Fatal(err)
	}
	<-time.After(20 * time.Second)
}

// add adds jobs that are not due during a test.
func (l *largeStore) add(n int, job core.Job) {
	l.t.Helper()
	jobs := make([]core.Job, n)
	for i := range jobs {
		job.ID = fmt.Sprintf("user-%06d", l.jobs)
		job.Schedule = core.Every(1000 * time.Hour).From(time.Now().Add(100*time.Hour + time.Duration(l.jobs)*time.Second))
		jobs[i] = job
		l.jobs++
	}
	if err := l.s.Put(l.t.Context(), jobs...); err != nil {
		l.t.Fatal(err)
	}
}

// run returns a command's exit code, its output and its number of reads.
func (l *largeStore) run(line string) (code int, out string, reads int64) {
	var text bytes.Buffer
	var count atomic.Int64
	code = Main(l.t.Context(), strings.Fields(line), Config{
		Backends: backend.Openers{"counted": func(context.Context, string) (core.Store, error) {
			return faultstore.CountReads(l.store.Connect(), &count), nil // a command may close the store and open it again
		}},
		Stdin: strings.NewReader(""), Stdout: &text, Stderr: &text,
		Env: func(name string) (string, bool) { return "counted://store", name == cmdutil.EnvBackend },
	})
	<-time.After(time.Second) // lets the pod act on the command
	return code, text.String(), count.Load()
}

// boundedCommands returns command lines that succeed in this order, and that can be repeated.
func boundedCommands() []string {
	return []string{
		"job add new --every 24h --handler work", "job update new --timeout 1m", "job get new", "job list --limit 50",
		"job pause new", "job resume new", "job skip new", "job unskip new", "job run new", "job logs new",
		"job cancel new", "why new", "runs new", "job history new", "job rollback new", "job delete new", "job backfill old --from -25h --to -1m --yes",
		"task enqueue work --id a --at +1h", "task reschedule work~a --at +2h", "task list --failed", "task list --handler work",
		"task list --state ready", "queues", "task cancel --handler work --dry-run", "task cancel work~a", "task retry --failed",
		"task enqueue work --id b", "task wait work~b", "task delete work~b",
		"groups set acme --hold", "groups", "groups clear acme", "queues set default --rate 5/1s", "queues clear default",
		"runs", "runs --live", "runs --failed", "runs --queue other", "runs --label a=b --failed", "runs --prefix user-", "runs --follow --for 1ms",
		"audit", "audit --by nobody", "pods", "locks", "doctor", "calendar list", "calendar get de", completeCommand + " job get user-",
	}
}

// leafCommands returns the full names of the commands that have no subcommands.
func leafCommands(parent string, commands []*cli.Command) []string {
	var names []string
	for _, c := range commands {
		if name := parent + c.Name; len(c.Subcommands) == 0 {
			names = append(names, name)
		} else {
			names = append(names, leafCommands(name+" ", c.Subcommands)...)
		}
	}
	return names
}

func TestEveryCommandHasAKnownCost(t *testing.T) {
	t.Parallel()
	readEveryJob := []string{"job export", "job import", "calendar put", "calendar delete", "backup", "restore", "migrate"}
	noJobQuery := []string{ // servers, and commands that do not read a cluster's jobs
		"demo", "pod", "serve", "adopt", "notify", "raft", "analyze", "bench", "bench-host", "next", "import", "health", "completion", "man", "version",
		"token", "maintenance", "archive", "upgrade", "job check",
	}
	for _, name := range leafCommands("", newApp(newEnv(Config{})).Commands) {
		group, _, _ := strings.Cut(name, " ")
		bounded := slices.ContainsFunc(boundedCommands(), func(line string) bool { return strings.HasPrefix(line+" ", name+" ") })
		readsNoJobs := slices.Contains(noJobQuery, group) || slices.Contains(noJobQuery, name)
		if !bounded && !slices.Contains(readEveryJob, name) && !readsNoJobs {
			t.Errorf("add %q to boundedCommands, or to a list in this test", name)
		}
	}
}

func TestCommandReadsDoNotGrow(t *testing.T) {
	t.Parallel()
	withLargeStore(t, func(l *largeStore) {
		const step, slack = 11_000, 50
		mustFail := []string{"job get usr-000001", "why usr-000001", "runs usr-000001"}
		l.run("job add old --every 24h --handler work")
		before := map[string]int64{}
		for range 2 {
			l.grow(step, core.Job{Handler: "work"})
			for _, line := range slices.Concat(boundedCommands(), mustFail) {
				code, out, reads := l.run(line)
				if (code != ExitOK) != slices.Contains(mustFail, line) || reads == 0 && line != "pods" && line != "locks" {
					l.t.Errorf("belfry %s: exit code %d after %d reads\n%s", line, code, reads, out)
				}
				if first, ok := before[line]; ok && reads > first+slack {
					l.t.Errorf("belfry %s reads %d records with %d jobs, and %d with twice as many", line, first, step, reads)
				}
				before[line] = reads
			}
		}
	})
}

func TestIncompleteAnswersSaySo(t *testing.T) {
	t.Parallel()
	withLargeStore(t, func(l *largeStore) {
		want := func(line string, incomplete bool, parts ...string) {
			l.t.Helper()
			_, out, _ := l.run(line)
			if says := strings.Contains(out, "--all"); says != incomplete || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(out, p) }) {
				l.t.Errorf("belfry %s with %d jobs: want incomplete=%v and %q in\n%s", line, l.jobs, incomplete, parts, out[:min(len(out), 2000)])
			}
		}
		l.grow(admin.MaxSurvey, core.Job{Handler: "work", DaysOff: []string{"de"}})
		l.run("job run user-009000")
		l.run("job run user-000001")
		want("runs", false, "user-009000")
		want("runs --prefix user-", false, "user-009000")
		want("doctor", false, "nothing severe")
		want("calendar list", false, " 10000 ")

		l.grow(1, core.Job{Handler: "absent", DaysOff: []string{"de"}})
		want("runs --output json", true, `"incomplete": true`, "s old")
		want("runs --prefix user-", true, "user-009000")
		want("runs --prefix user-009", false, "user-009000")
		want("runs --all", false, "user-009000")
		want("doctor", true, "of about 10001 jobs were checked; the counts are up to", "the handler absent, so 1 job cannot run (an estimate that includes unchecked jobs)")
		want("doctor --output json", true, `"incomplete": {`, `"counted": "`)
		want("doctor --all", false, "1 job cannot run: user-010000")
		want("calendar list --output json", true, `"jobs": 10001`, `"census": {`)
		want("calendar list --all", false, " 10001 ")
	})
}
