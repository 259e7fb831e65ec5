package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// readLines returns command lines that only read. They use files in dir, and the second backend other.
func readLines(dir, other string) []string {
	return []string{
		"job get bell", "job list", "job logs bell", "job export", "job history bell", "task list", "task list --state ready",
		"queues", "groups", "runs", "runs bell", "why bell", "pods", "locks", "doctor", "doctor --all", "audit", "archive list",
		"maintenance status", "token list", "upgrade status", "calendar list", "calendar get days", "backup " + filepath.Join(dir, "backup"),
		"raft members", "raft leader", "raft verify", "raft snapshot " + filepath.Join(dir, "snapshot"),
		"task wait log~absent", completeCommand + " job get b",

		"job add new --every 1h --handler log --dry-run", "job update bell --timeout 1m --dry-run",
		"job delete --prefix b --dry-run", "job pause --prefix b --dry-run", "job resume --prefix b --dry-run",
		"job backfill bell --from -3h --to -1m --dry-run",
		"job import --prune --dry-run " + filepath.Join(dir, "jobs.yaml"), "calendar put days --dry-run " + filepath.Join(dir, "days.txt"),
		"task retry --failed --dry-run",
		"task cancel --handler log --dry-run", "task delete --handler log --dry-run",
		"restore --dry-run " + filepath.Join(dir, "backup"), "migrate --dry-run --allow-unserved --to " + other,
	}
}

// A new command must be added to readCommands or to this test, and every reader needs a line in readLines.
func TestEveryReadCommandIsTested(t *testing.T) {
	t.Parallel()
	needNoBackend := []string{"job check", "raft recover", "analyze", "next", "import", "health", "completion", "man", "version"}
	write := []string{
		"demo", "pod", "serve", "bench", "bench-host", "adopt", "notify test", "job run", "job cancel", "job rollback",
		"job skip", "job unskip", "task enqueue", "task reschedule",
		"queues set", "queues clear", "groups set", "groups clear", "archive forget", "calendar delete",
		"maintenance hold", "maintenance resume", "maintenance cordon", "maintenance uncordon",
		"token create", "token revoke", "upgrade finish", "raft transfer", "raft remove",
	}
	var check func(parent string, commands []*cli.Command)
	check = func(parent string, commands []*cli.Command) {
		for _, c := range commands {
			name := parent + c.Name
			check(name+" ", c.Subcommands)
			hasDryRun := slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return f.Names()[0] == "dry-run" })
			tested := slices.ContainsFunc(readLines("", ""), func(line string) bool { return strings.HasPrefix(line+" ", name+" ") })
			listed := slices.ContainsFunc(slices.Concat(needNoBackend, write), func(other string) bool { return strings.HasPrefix(name+" ", other+" ") })
			switch {
			case hasDryRun || slices.Contains(readCommands(), name):
				if !tested {
					t.Errorf("add a line for %q to readLines", name)
				}
			case c.Action != nil && !listed:
				t.Errorf("add %q to readCommands, or to a list in this test", name)
			}
		}
	}
	check("", newApp(newEnv(Config{})).Commands)
}

// An observedStore is a backend whose writes the test can notice.
type observedStore struct {
	url, otherURL string        // otherURL is an empty store
	state         func() string // changes with every write to either store
}

func observedRedis(t *testing.T) observedStore {
	t.Helper()
	r := proctest.StartRedis(t, "--save", "")
	changes := regexp.MustCompile(`rdb_changes_since_last_save:\d+`)
	return observedStore{r.URL(patientRedis), r.URL(patientRedis + "&prefix=other"), func() string {
		return changes.FindString(r.Command("INFO persistence"))
	}}
}

func observedEtcd(t *testing.T) observedStore {
	t.Helper()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	client := e.Client(t)
	return observedStore{e.URL("timeout=1m"), e.URL("timeout=1m&prefix=other"), func() string {
		resp, err := client.Get(t.Context(), "any")
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint("revision ", resp.Header.GetRevision())
	}}
}

func observedRaft(t *testing.T) observedStore {
	t.Helper()
	start := func() (string, core.Store) {
		url := "raft://" + proctest.QuietAddr(t) + "?timeout=1m"
		quiet := backend.WithLogger(t.Context(), slog.New(slog.DiscardHandler))
		member, err := all.Openers().Open(quiet, url+"&election=100ms&disk_timeout=1m&dir="+t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = member.Close() })
		return url, member
	}
	url, store := start()
	otherURL, other := start()
	return observedStore{url, otherURL, func() string { return recordVersions(t, store) + "; " + recordVersions(t, other) }}
}

// recordVersions describes the records of a store by their number and their highest version.
func recordVersions(t *testing.T, store core.Store) string {
	t.Helper()
	var (
		count   int
		highest uint64
	)
	for query := (core.ListQuery{Limit: core.MaxPage}); ; {
		page, err := store.List(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		if len(page) == 0 {
			return fmt.Sprintf("%d records up to version %d", count, highest)
		}
		for i := range page {
			count++
			highest = max(highest, page[i].Version)
			query.After = page[i].Key
		}
	}
}

func TestReadCommandsWriteNothing(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) observedStore{"redis": observedRedis, "etcd": observedEtcd, "raft": observedRaft} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := start(t)
			t.Run("empty", func(t *testing.T) { requireNoWrites(t, store) })

			mustRun(t, store.url, "job", "add", "bell", "--handler", "log", "--every", "1h")
			mustRun(t, store.url, "task", "enqueue", "log", "--group", "acme")
			t.Run("in use", func(t *testing.T) { requireNoWrites(t, store) })
		})
	}
}

func requireNoWrites(t *testing.T, store observedStore) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"jobs.yaml": "jobs: [{id: new, handler: log, schedule: every 1h}]", "days.txt": "2099-01-01\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	before := store.state()
	if before == "" {
		t.Fatal("the store's state is unknown")
	}
	for _, line := range readLines(dir, store.otherURL+" --from "+store.url) {
		if strings.HasPrefix(line, "raft ") && !strings.HasPrefix(store.url, "raft:") {
			continue
		}
		code, out, errs := runLine(t, store.url, line)
		findsSomething := strings.HasPrefix(line, "doctor") && code == ExitFailed && strings.Contains(out, "severe")
		if code != ExitOK && !findsSomething && !strings.Contains(errs, "not found") {
			t.Errorf("belfry %s: exit code %d\n%s%s", line, code, out, errs)
		}
		if after := store.state(); after != before {
			t.Errorf("belfry %s changed the store from %s to %s", line, before, after)
			before = after
		}
	}
}

// runLine is like run, but gives a completion request the arguments that it expects.
func runLine(t *testing.T, url, line string) (code int, stdout, stderr string) {
	t.Helper()
	if strings.HasPrefix(line, completeCommand) {
		return runMain(t, url, strings.Fields(line)...)
	}
	return run(t, url, strings.Fields(line)...)
}

func TestReadCommandsKeepExpiredSessions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := &largeStore{t: t, store: memory.New()}
		if err := l.store.EndSession(t.Context(), "stopped", 0); err != nil {
			t.Fatal(err)
		}
		<-time.After(48 * time.Hour)
		before := recordVersions(t, l.store)
		for _, line := range []string{"pods", "doctor", "queues", "upgrade status"} {
			l.run(line)
		}
		if after := recordVersions(t, l.store); after != before {
			t.Errorf("the store had %s, and now has %s", before, after)
		}
	})
}

func TestReadCommandsCountALargeStoreThemselves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := &largeStore{t: t, store: memory.New()}
		var err error
		if l.s, err = core.New(l.store.Connect(), nil); err != nil {
			t.Fatal(err)
		}
		if _, err := l.s.PutCalendar(t.Context(), core.Calendar{Name: "de"}); err != nil {
			t.Fatal(err)
		}
		l.add(admin.MaxSurvey+1000, core.Job{Handler: "work"})
		l.add(1, core.Job{Handler: "work", DaysOff: []string{"de"}})

		before := recordVersions(t, l.store)
		for line, want := range map[string]string{"doctor": "of about 11001 jobs", "calendar list --output json": `"jobs": 1`, "runs": ""} {
			if _, out, _ := l.run(line); !strings.Contains(out, want) {
				t.Errorf("belfry %s: want %q in\n%s", line, want, out)
			}
		}
		if after := recordVersions(t, l.store); after != before {
			t.Errorf("the store had %s, and now has %s", before, after)
		}
	})
}
