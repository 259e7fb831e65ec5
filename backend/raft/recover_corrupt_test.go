package raft

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/core"
)

// The directory of a sole member holds the only snapshot. The test follows the advice in the error.
func TestSoleMemberRecoversFromACorruptLog(t *testing.T) {
	t.Parallel()
	c := newClusterOverTCP(t).grow(1)
	write(t, c.mem[0], "kept")
	if err := storage.TakeSnapshot(t.Context(), c.mem[0].node.raft); err != nil {
		t.Fatal(err)
	}
	c.kill(0)
	old := c.settings(0)
	if err := os.WriteFile(filepath.Join(old.Dir, "raft.db"), []byte(strings.Repeat("corrupt", 10_000)), 0o600); err != nil {
		t.Fatal(err)
	}

	const snapshots = "snapshots/*/state.bin"
	_, err := New(t.Context(), old)
	if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "; keep the data directory") ||
		!strings.Contains(err.Error(), snapshots) || strings.Contains(err.Error(), "remove") {
		t.Fatalf("the advice is: %v", err)
	}
	files, err := filepath.Glob(filepath.Join(old.Dir, snapshots))
	if err != nil || len(files) != 1 {
		t.Fatalf("the snapshots are %v, %v", files, err)
	}
	c.dir = t.TempDir()
	if _, err := Recover(c.settings(0).Dir, RecoverOptions{Addr: c.hosts[0], Snapshot: files[0]}); err != nil {
		t.Fatal(err)
	}
	c.restart(0)
	if recs, err := c.mem[0].Get(t.Context(), core.GetQuery{Keys: []string{"kept"}}); err != nil || recs[0].Version == 0 {
		t.Errorf("the recovered member has %+v, %v", recs, err)
	}
}
