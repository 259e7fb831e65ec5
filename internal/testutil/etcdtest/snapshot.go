package etcdtest

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// Snapshot saves a snapshot of the cluster to a temporary file and returns the file's path.
func (e *Cluster) Snapshot() string {
	e.t.Helper()
	name := filepath.Join(e.t.TempDir(), "snapshot.db")
	e.Healthy() // waits until every member has caught up
	for _, m := range e.Members {
		if m.Running() && !m.Paused {
			e.must(m.save(name))
			return name
		}
	}
	e.t.Fatal("save a snapshot: no member of etcd runs")
	return ""
}

func (m *Member) save(name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), waitfor.Limit)
	defer cancel()
	s, err := m.Client(m.t).Snapshot(ctx)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, s)
	return errors.Join(err, s.Close(), f.Close())
}

// Restore kills all members, replaces their data with a snapshot and restarts them at the same
// addresses.
//
// The args are passed to "etcdutl snapshot restore". The cluster keeps its IDs unless args contains
// a different --initial-cluster-token. With --bump-revision, it continues at a higher revision than
// it had before.
func (e *Cluster) Restore(snapshot string, args ...string) {
	e.t.Helper()
	for _, m := range e.Members {
		m.restore(snapshot, args...)
	}
	e.Start()
}

// restore kills the member and re-creates its data from a snapshot. All members must be restored
// together, because a single restored member would reapply entries that the snapshot already
// contains.
func (m *Member) restore(snapshot string, args ...string) {
	e := m.cluster
	e.t.Helper()
	m.Kill()
	e.must(os.RemoveAll(m.data()))
	out, err := m.host.Command(m.binary, slices.Concat([]string{"snapshot", "restore", snapshot}, m.identityArgs(), args)...).CombinedOutput()
	if err != nil {
		e.t.Fatalf("restore a snapshot: %v\n%s", err, out)
	}
}

// Save stops the member, copies its data directory and restarts it. It returns the path of the
// copy.
func (m *Member) Save() string {
	e := m.cluster
	e.t.Helper()
	saved := filepath.Join(e.t.TempDir(), "data")
	m.Stop()
	e.must(os.CopyFS(saved, os.DirFS(m.data())))
	m.Start()
	return saved
}

// SetBack kills the member and replaces its data with a copy made by Save. It does not restart the
// member.
func (m *Member) SetBack(saved string) {
	e := m.cluster
	e.t.Helper()
	m.Kill()
	e.must(os.RemoveAll(m.data()))
	e.must(os.CopyFS(m.data(), os.DirFS(saved)))
}
