package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/powerloss"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A poweredDisk is a Disk whose power can fail.
type poweredDisk struct {
	*Disk

	t     *testing.T
	power *powerloss.Disk
	path  string // of the data directory, relative to power.Dir
}

// openPowered opens a new data directory at path, and records that it belongs to a cluster.
func openPowered(t *testing.T, path string) *poweredDisk {
	t.Helper()
	d := &poweredDisk{t: t, power: powerloss.New(t), path: path}
	d.crashDuring(func() (err error) {
		d.Disk, err = Open(filepath.Join(d.power.Dir, path), waitfor.Limit, func(err error) { t.Error(err) }, discardLogger())
		if err != nil {
			return err
		}
		t.Cleanup(func() { mustClose(t, d.Disk) })
		return d.SetCluster("cluster0")
	})
	return d
}

// crashDuring runs work, and reopens the data directory in each state that a power loss could
// leave. The last state is the one after work has returned.
func (d *poweredDisk) crashDuring(work func() error) (restarted []*Disk) {
	d.t.Helper()
	for _, state := range d.power.Run(work) {
		restarted = append(restarted, mustOpen(d.t, filepath.Join(state, d.path)))
	}
	return restarted
}

// crashAfter runs work, and reopens the data directory after a power loss.
func (d *poweredDisk) crashAfter(work func() error) *Disk {
	d.t.Helper()
	states := d.power.Run(work)
	return mustOpen(d.t, filepath.Join(states[len(states)-1], d.path))
}

// appendEntries stores the term and the entries from first to last.
func (d *poweredDisk) appendEntries(term, first, last uint64) error {
	var entries []*hraft.Log
	for i := first; i <= last; i++ {
		entries = append(entries, &hraft.Log{Index: i, Term: term})
	}
	return errors.Join(d.StableStore().SetUint64([]byte(keyTerm), term), d.LogStore().StoreLogs(entries))
}

func (d *poweredDisk) installSnapshot(term, index uint64) error {
	return d.writeSnapshot(strings.NewReader("state"), index, term, singleVoterConfig("x", "a:1"))
}

// describeState returns the index of the latest snapshot and the range of the log.
func describeState(t *testing.T, d *Disk) string {
	t.Helper()
	snapshots, listErr := d.SnapshotStore().List()
	first, firstErr := d.LogStore().FirstIndex()
	last, lastErr := d.LogStore().LastIndex()
	if err := errors.Join(listErr, firstErr, lastErr); err != nil {
		t.Fatal(err)
	}
	var index uint64
	if len(snapshots) > 0 {
		index = snapshots[0].Index
	}
	return fmt.Sprintf("snapshot %d, log %d-%d", index, first, last)
}

func TestPowerLossKeepsNewDirectory(t *testing.T) {
	d := openPowered(t, "var/belfry/data")
	after := d.crashAfter(func() error { return d.appendEntries(2, 1, 3) })
	if after.Identity() != d.Identity() {
		t.Errorf("the member is %+v, want %+v", after.Identity(), d.Identity())
	}
	if got, want := describeState(t, after), "snapshot 0, log 1-3"; got != want {
		t.Errorf("found %s, want %s", got, want)
	}
}

func TestPowerLossDuringCompaction(t *testing.T) {
	d := openPowered(t, ".")
	d.crashAfter(func() error { return d.appendEntries(2, 1, 9) })
	restarted := d.crashDuring(func() error { return errors.Join(d.installSnapshot(2, 6), d.LogStore().DeleteRange(1, 5)) })
	assertStates(t, restarted, "snapshot 0, log 1-9", "snapshot 6, log 1-9", "snapshot 6, log 6-9")
}

// A member must never start with both the leader's snapshot and the entries that it supersedes.
func TestPowerLossDuringSnapshotInstall(t *testing.T) {
	for _, index := range []uint64{6, 9, 12} {
		t.Run(fmt.Sprint("snapshot at ", index), func(t *testing.T) {
			d := openPowered(t, ".")
			d.crashAfter(func() error { return d.appendEntries(2, 1, 9) })
			restarted := d.crashDuring(func() error { return d.installSnapshot(3, index) })
			assertStates(t, restarted, "snapshot 0, log 1-9", fmt.Sprintf("snapshot %d, log 0-0", index))
		})
	}
}

// A stored log can have stale entries before an installed snapshot, and valid entries after it.
func TestOpenDiscardsEntriesBeforeGap(t *testing.T) {
	d := openPowered(t, ".")
	after := d.crashAfter(func() error {
		return errors.Join(d.installSnapshot(3, 6), d.appendEntries(2, 1, 3), d.appendEntries(3, 7, 9))
	})
	assertStates(t, []*Disk{after}, "snapshot 6, log 7-9")
}

// assertStates checks that the disks go through exactly the given states.
func assertStates(t *testing.T, disks []*Disk, want ...string) {
	t.Helper()
	var got []string
	for _, d := range disks {
		got = append(got, describeState(t, d))
	}
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("a power loss can leave %q, want %q", got, want)
	}
}

// A member that combined the new term with the old candidate would grant that candidate a vote
// without comparing their logs.
func TestPowerLossDuringVote(t *testing.T) {
	d := openPowered(t, ".")
	vote := func(term uint64, candidate string) func() error {
		return func() error { // the calls of hashicorp/raft, in its order
			stable := d.StableStore()
			return errors.Join(
				stable.SetUint64([]byte("CurrentTerm"), term),
				stable.SetUint64([]byte("LastVoteTerm"), term),
				stable.Set([]byte("LastVoteCand"), []byte(candidate)),
			)
		}
	}
	d.crashAfter(vote(2, "old"))
	var votes []string
	for _, after := range d.crashDuring(vote(3, "new")) {
		votes = append(votes, currentVote(t, after))
	}
	want := []string{"term 2: old", "term 3: no vote", "term 3: new"}
	if votes = slices.Compact(votes); !slices.Equal(votes, want) {
		t.Errorf("a power loss can leave %q, want %q", votes, want)
	}
}

// TestRaftStoresItsVote checks that hashicorp/raft makes the calls that voteStore expects.
func TestRaftStoresItsVote(t *testing.T) {
	dir := t.TempDir()
	d := mustOpen(t, dir)
	node := startSingleNode(t, d, "a:1", &countingFSM{})
	want := fmt.Sprintf("term %d: %s@a:1", node.CurrentTerm(), d.Identity().ID)
	node.stop(t)
	mustClose(t, d)
	if got := currentVote(t, mustOpen(t, dir)); got != want {
		t.Errorf("found %q, want %q", got, want)
	}
}

// currentVote describes the vote of the current term. Raft ignores the votes of earlier terms.
func currentVote(t *testing.T, d *Disk) string {
	t.Helper()
	term, termErr := d.StableStore().GetUint64([]byte("CurrentTerm"))
	voteTerm, voteErr := d.StableStore().GetUint64([]byte("LastVoteTerm"))
	candidate, candidateErr := d.StableStore().Get([]byte("LastVoteCand"))
	if err := errors.Join(termErr, voteErr, candidateErr); err != nil {
		t.Fatal(err)
	}
	if voteTerm != term {
		return fmt.Sprintf("term %d: no vote", term)
	}
	return fmt.Sprintf("term %d: %s", term, candidate)
}

// After a power loss, a member must either have its configuration or be able to bootstrap again.
func TestPowerLossDuringBootstrap(t *testing.T) {
	d := openPowered(t, ".")
	conf := hraft.DefaultConfig()
	conf.LocalID = hraft.ServerID(d.Identity().ID)
	bootstrap := func(d *Disk) error {
		return hraft.BootstrapCluster(conf, d.LogStore(), d.StableStore(), d.SnapshotStore(), nullTransport(), singleVoterConfig(d.Identity().ID, "a:1"))
	}
	for i, after := range d.crashDuring(func() error { return bootstrap(d.Disk) }) {
		empty, err := after.IsEmpty()
		if err == nil && empty {
			err = bootstrap(after)
		}
		if err != nil {
			t.Fatal(err)
		}
		if c, err := after.configuration(); err != nil || len(c.Servers) != 1 {
			t.Errorf("state %d: the member does not bootstrap, but its configuration is %+v, %v", i+1, c, err)
		}
	}
}
