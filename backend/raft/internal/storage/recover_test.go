package storage

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// recoverInto returns a RecoverTarget for m that reports the given cluster ID.
func recoverInto(m *countingFSM, cluster string) RecoverTarget {
	return RecoverTarget{FSM: m, State: func() (string, int) {
		count, _ := m.get()
		return cluster, int(count)
	}}
}

// dirWithoutQuorum creates the directory of a member whose only peer is unreachable.
func dirWithoutQuorum(t *testing.T, snapshot bool) (dir string, m *countingFSM) {
	t.Helper()
	dir, m = filepath.Join(t.TempDir(), "data"), &countingFSM{}
	d := mustOpen(t, dir)
	s := startSingleNode(t, d, "a:1", m)
	s.apply(t, 30, 100)
	if snapshot {
		if err := s.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		s.apply(t, 30, 100)
	}
	// Add a voter that never responds, so that nothing more can be committed.
	s.AddVoter("b", "b@b:1", 0, 0)
	waitfor.Condition(t, "the new configuration is on disk", func() bool {
		c, err := d.configuration()
		if err != nil {
			t.Fatal(err)
		}
		return len(c.Servers) == 2
	})
	s.stop(t)
	mustClose(t, d)
	return dir, m
}

func TestRecover(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		dir, want := dirWithoutQuorum(t, snapshot)
		d := mustOpen(t, dir)
		old := d.Identity()
		last, err := d.LogStore().LastIndex()
		if err != nil {
			t.Fatal(err)
		}
		mustClose(t, d)
		report, err := Recover(dir, RecoverOptions{Addr: "new:7"}, recoverInto(&countingFSM{}, "cluster0"))
		if err != nil {
			t.Fatal(err)
		}
		count, _ := want.get()
		if report.Cluster == "cluster0" || report.Cluster == "" || report.Index != last || report.Records != int(count) || report.Addr != "new:7" {
			t.Errorf("report is %+v", report)
		}
		if dropped := strings.Join(report.Dropped, " "); !strings.Contains(dropped, old.ID+"@a:1") || !strings.Contains(dropped, "b@b:1") {
			t.Errorf("dropped were %q", dropped)
		}
		checkRecovered(t, dir, report, want)
		if report.ID == old.ID {
			t.Error("the old cluster may take it for the old member")
		}
	}
}

// checkRecovered checks that the directory starts as a single-node cluster with the state of want.
func checkRecovered(t *testing.T, dir string, report RecoverReport, want *countingFSM) {
	t.Helper()
	d, m := mustOpen(t, dir), &countingFSM{}
	if identity := d.Identity(); identity.ID != report.ID || identity.Cluster != report.Cluster {
		t.Errorf("identity is %+v, the report %+v", identity, report)
	}
	if d.RecoveredEpoch() != report.Epoch || report.Epoch == "" {
		t.Errorf("epoch is %q, reported %q", d.RecoveredEpoch(), report.Epoch)
	}
	s := startSingleNode(t, d, "new:7", m)
	if *stateOf(m) != *stateOf(want) {
		t.Errorf("content is %v, not %v", *stateOf(m), *stateOf(want))
	}
	f := s.GetConfiguration()
	if err := f.Error(); err != nil {
		t.Fatal(err)
	}
	if got := f.Configuration().Servers; len(got) != 1 || got[0].Address != membership.JoinAddr(report.ID, "new:7") {
		t.Errorf("members are %+v", got)
	}
	s.apply(t, 5, 100)
	if err := d.ClearRecoveredEpoch(); err != nil {
		t.Fatal(err)
	}
	s.stop(t)
	mustClose(t, d)
	if d = mustOpen(t, dir); d.RecoveredEpoch() != "" {
		t.Errorf("epoch is still %q", d.RecoveredEpoch())
	}
	mustClose(t, d)
	assertSameState(t, dir, m)
}

func TestRecoverSnapshot(t *testing.T) {
	file := filepath.Join(t.TempDir(), "saved")
	b := append(binary.LittleEndian.AppendUint64(nil, 7), 1, 2, 3, 4)
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "data")
	want := &countingFSM{count: 7, sum: 0x04030201}
	report, err := Recover(dir, RecoverOptions{Addr: "new:7", Snapshot: file}, recoverInto(&countingFSM{}, "saved1"))
	if err != nil {
		t.Fatal(err)
	}
	if report.Cluster == "saved1" || report.Cluster == "" || report.Records != 7 || report.Index < 1<<40 || len(report.Dropped) != 0 {
		t.Errorf("report is %+v", report)
	}
	checkRecovered(t, dir, report, want)

	_, err = Recover(dir, RecoverOptions{Addr: "new:7", Snapshot: file}, recoverInto(&countingFSM{}, "saved1"))
	if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "already belongs to a member") {
		t.Errorf("recovered over a member: %v", err)
	}
	if err := os.WriteFile(file, []byte("short"), 0o600); err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(t.TempDir(), "data")
	_, err = Recover(dir, RecoverOptions{Addr: "new:7", Snapshot: file}, recoverInto(&countingFSM{}, "saved1"))
	if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), file) {
		t.Errorf("took a bad snapshot: %v", err)
	}
	if present, _ := exists(dir); present {
		t.Error("a directory was made for a bad snapshot")
	}
}

func TestRecoverRefuses(t *testing.T) {
	dir, _ := dirWithoutQuorum(t, false)
	if _, err := Recover(dir, RecoverOptions{Addr: "nonsense"}, recoverInto(&countingFSM{}, "")); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("address: %v", err)
	}
	d := mustOpen(t, dir)
	if _, err := Recover(dir, RecoverOptions{Addr: "a:1"}, recoverInto(&countingFSM{}, "")); !errors.Is(err, core.ErrRefused) ||
		!strings.Contains(err.Error(), "another process") {
		t.Errorf("while it runs: %v", err)
	}
	mustClose(t, d)
	if _, err := Recover(dir, RecoverOptions{Addr: "a:1"}, recoverInto(&countingFSM{}, "other")); !errors.Is(err, core.ErrRefused) ||
		!strings.Contains(err.Error(), `"other"`) {
		t.Errorf("records of another cluster: %v", err)
	}
	none := filepath.Join(t.TempDir(), "none")
	if _, err := Recover(none, RecoverOptions{Addr: "a:1"}, recoverInto(&countingFSM{}, "")); !errors.Is(err, core.ErrRefused) {
		t.Errorf("without a directory: %v", err)
	}
	if present, _ := exists(none); present {
		t.Error("a directory was made")
	}
	fresh := t.TempDir()
	mustClose(t, mustOpen(t, fresh))
	if _, err := Recover(fresh, RecoverOptions{Addr: "a:1"}, recoverInto(&countingFSM{}, "")); !errors.Is(err, core.ErrRefused) ||
		!strings.Contains(err.Error(), "contains no cluster state") {
		t.Errorf("a fresh directory: %v", err)
	}
}

// After an interrupted recovery, Open refuses the directory and Recover can be run again.
func TestRecoverInterrupted(t *testing.T) {
	dir, want := dirWithoutQuorum(t, true)
	broken := recoverInto(&countingFSM{}, "cluster0")
	broken.FSM = noSnapshot{&countingFSM{}}
	if _, err := Recover(dir, RecoverOptions{Addr: "new:7"}, broken); err == nil {
		t.Fatal("a machine without a snapshot was recovered")
	}
	assertRefused(t, dir, "the recovery of the directory "+dir+" was interrupted", "run the recovery again")
	report, err := Recover(dir, RecoverOptions{Addr: "new:7"}, recoverInto(&countingFSM{}, "cluster0"))
	if err != nil {
		t.Fatal(err)
	}
	checkRecovered(t, dir, report, want)
}

// noSnapshot imitates a halted FSM, which cannot take a snapshot.
type noSnapshot struct{ *countingFSM }

func (noSnapshot) Snapshot() (hraft.FSMSnapshot, error) { return nil, errors.New("halted") }
