package redis

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/epochid"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestAccidentalRollback(t *testing.T) {
	const promoted = "run_id:new\nsecond_repl_offset:7\nuptime_in_seconds:600"
	const restarted = "run_id:new\nsecond_repl_offset:7\nuptime_in_seconds:5\naof_enabled:1"
	known := epochState{id: "E", commit: 100, runID: "old", contact: contact{at: epochDay, settled: 90}}
	for _, tc := range []struct {
		name, info, appendfsync string
		found                   epochState
		want                    bool
	}{
		{"a stale replica was promoted", promoted, "", epochState{id: "E", commit: 5}, true},
		{"the replica lacks an adoption", promoted, "", epochState{id: epochid.AfterLoss("E", epochDay), commit: 5}, true},
		{"an empty replica was promoted", promoted, "", epochState{}, false},
		{"the replica has another store", promoted, "", epochState{id: "F", commit: 200}, false},
		{"the same process lost data", strings.Replace(promoted, "new", "old", 1), "", epochState{id: "E", commit: 95}, false},
		{"a server that never was a replica", "run_id:new\nsecond_repl_offset:-1\nuptime_in_seconds:600", "", epochState{id: "E", commit: 95}, false},
		{"a backup was started beside the old server", promoted + "\ntotal_net_repl_input_bytes:0", "", epochState{id: "E", commit: 5}, false},
		{"a crash lost unsynced writes", restarted, "everysec", epochState{id: "E", commit: 95}, true},
		{"an older file was restored", restarted, "everysec", epochState{id: "E", commit: 89}, false},
		{"a server that syncs every write was restored", restarted, "always", epochState{id: "E", commit: 95}, false},
		{"a snapshot was loaded", strings.TrimSuffix(restarted, "1") + "0", "everysec", epochState{id: "E", commit: 95}, false},
	} {
		f := serverInfo{info: parseInfo(tc.info), config: map[string]string{"appendfsync": tc.appendfsync}}
		if got := (&rollbackError{known: known, found: tc.found}).accidental(f, epochDay.Add(time.Minute)); got != tc.want {
			t.Errorf("%s: accidental is %v", tc.name, got)
		}
	}
}

func TestContactSettlesOnlyOldCommits(t *testing.T) {
	var c contact
	for second := range uint64(20) {
		c.record(100+second, 0, epochDay.Add(time.Duration(second)*time.Second))
		if age := 100 + second - c.settled; second >= 3 && (age < 3 || age > 6) {
			t.Errorf("after %d s, the settled commit is %d s old", second, age)
		}
	}
}

// awaitOlderReplica waits until the replica is known to have started before the next write.
func awaitOlderReplica(t *testing.T, replica *proctest.Redis) {
	t.Helper()
	waitfor.Condition(t, "the replica has run for a while", func() bool {
		f := serverInfo{info: parseInfo(replica.Command("INFO server"))}
		return f.number("uptime_in_seconds") >= 3
	})
}

func TestClientsResumeAfterLossyFailover(t *testing.T) {
	t.Parallel()
	primary, replica, link := lagging(t)
	var address atomic.Pointer[string]
	address.Store(&primary.Addr)
	writer, bystander := openFollowing(t, urlWithoutWait(t, primary, replica), &address), openFollowing(t, primary.URL(""), &address)
	apply(t, writer, create("a", epochDay, "kept"))
	waitForReplica(t, primary)
	awaitOlderReplica(t, replica)
	link.Set(proctest.Lose, proctest.Lose)
	last := apply(t, writer, create("b", epochDay, "lost"))
	failOver(t, primary, replica)
	address.Store(&replica.Addr)

	for _, s := range []*Store{writer, bystander} {
		if err := epochVerdict(t, s); !errors.Is(err, core.ErrEpoch) {
			t.Fatalf("the first call after the failover returned %v", err)
		}
		epoch := apply(t, s).Epoch
		if until, _ := epochid.LostUntil(last.Epoch, epoch); !until.Equal(last.Now.Truncate(time.Millisecond)) {
			t.Errorf("the epoch %s shows a loss until %v, want %v", epoch, until, last.Now)
		}
	}
	apply(t, writer, create("b", epochDay, "again"))
	if problem, err := writer.Rollback(t.Context()); problem != "" || err != nil {
		t.Errorf("the rollback is still reported: %q, %v", problem, err)
	}
	if f, reported := findingFor(check(t, bystander), "rollback"); !reported || !f.Severe || !strings.Contains(f.Problem, "gone back") {
		t.Errorf("the finding is %+v", f)
	}
}

// One client that finds a restore keeps the others from resuming.
func TestRestoreReportPreventsResuming(t *testing.T) {
	t.Parallel()
	s := open(t, proctest.StartRedis(t).URL(""))
	before := apply(t, s)
	found := []*rollbackError{{known: s.knownEpoch(0), problem: "lost"}}
	for _, restored := range []bool{true, false} {
		if err := s.report(t.Context(), found, before.Now, restored); err != nil {
			t.Fatal(err)
		}
	}
	s.resume(t.Context(), "lost", before.Now)
	if after := apply(t, s); after.Epoch != before.Epoch {
		t.Errorf("the store was adopted as %s", after.Epoch)
	}
}

// The last request of a client that is not a pod does not show when the pods were stopped.
func TestOnlyPodsBoundAManualAdoption(t *testing.T) {
	t.Parallel()
	s := open(t, proctest.StartRedis(t).URL(""))
	for _, isPod := range []bool{false, true} {
		s.isPod.Store(isPod)
		before := apply(t, s)
		if err := s.report(t.Context(), []*rollbackError{{known: s.knownEpoch(0), problem: "lost"}}, before.Now, false); err != nil {
			t.Fatal(err)
		}
		epoch, err := s.Adopt(t.Context())
		if _, bounded := epochid.LostUntil(before.Epoch, epoch); err != nil || bounded != isPod {
			t.Errorf("after a report with isPod %v, the epoch is %q: %v", isPod, epoch, err)
		}
	}
}

// Clients that adopt the same loss must still be able to report the next one.
func TestAdoptingTheSameLossTwice(t *testing.T) {
	t.Parallel()
	url := proctest.StartRedis(t).URL("")
	first, second := open(t, url), open(t, url)
	for _, s := range []*Store{first, second} {
		if _, err := s.adopt(t.Context(), epochDay, "lost"); err != nil {
			t.Fatal(err)
		}
	}
	apply(t, first, create("a", epochDay, "one"))
	if err := first.report(t.Context(), []*rollbackError{{known: first.knownEpoch(0), problem: "again"}}, time.Time{}, true); err != nil {
		t.Fatal(err)
	}
	if problem, err := second.Rollback(t.Context()); problem != "again" || err != nil {
		t.Errorf("the report is %q, %v", problem, err)
	}
}
