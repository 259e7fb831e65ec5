package etcd

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/backendtest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// onOlderVersions runs a test on every etcd minor version except the newest, and on a release that
// reports its status only to root.
func onOlderVersions(t *testing.T, test func(t *testing.T, version etcdtest.Version)) {
	t.Helper()
	for _, version := range []etcdtest.Version{etcdtest.Previous, etcdtest.Oldest, etcdtest.Guarded} {
		t.Run(version.String(), func(t *testing.T) {
			t.Parallel()
			test(t, version)
		})
	}
}

// TestRelease_ContractOnOlderVersions runs the contract cases that depend on differences between etcd minor versions.
// TestContract runs all cases.
func TestRelease_ContractOnOlderVersions(t *testing.T) {
	t.Parallel()
	chosen := func(c backendtest.Case) bool {
		return strings.Contains(c.Name, "session") || strings.Contains(c.Name, "watch") ||
			slices.Contains([]string{"compare and set", "batch of a thousand", "history", "due order", "emptied", "adoption is followed"}, c.Name)
	}
	onOlderVersions(t, func(t *testing.T, version etcdtest.Version) {
		place := places(t, etcdtest.Options{NoFsync: true, Version: version})
		for _, c := range backendtest.Cases() {
			if !chosen(c) {
				continue
			}
			if err := c.Check(t.Context(), place(t)); err != nil {
				t.Errorf("%s: %v", c.Name, err)
			}
		}
	})
}

// openAsUser starts a server with authentication, and opens a store as the unprivileged user from
// docs/operations/etcd.md.
func openAsUser(t *testing.T, version etcdtest.Version) (*etcdtest.Cluster, *Store) {
	t.Helper()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Version: version, Args: []string{"--bcrypt-cost", "4"}})
	e.Users("secret", pod())
	return e, open(t, as("pod:one", e.URL("")))
}

func TestSessionOutlivesLease(t *testing.T) {
	t.Parallel()
	checkHeartbeatsExtendLease(t, etcdtest.Newest)
}

func TestRelease_SessionOutlivesLeaseOnOlderVersions(t *testing.T) {
	t.Parallel()
	onOlderVersions(t, checkHeartbeatsExtendLease)
}

// checkHeartbeatsExtendLease checks that a heartbeat extends the session's lease each time a third
// of the lease has passed, as the user from docs/operations/etcd.md. It backdates the last renewal,
// because a lease that is short enough to wait for could expire during a stall.
func checkHeartbeatsExtendLease(t *testing.T, version etcdtest.Version) {
	e, s := openAsUser(t, version)
	raw := e.Client(t)
	n := openSession(t, s, "one", time.Hour)
	id := keyOf(t, raw, s.keys.session(n.ID)).GetLease()
	granted := ownLeaseOf(s, n.ID)
	n = renewSession(t, s, n)
	if now := ownLeaseOf(s, n.ID); now.busy || !now.renewedAt.Equal(granted.renewedAt) {
		t.Errorf("an early heartbeat changed the lease from %+v to %+v", granted, now)
	}
	for range 2 {
		wantExtended(t, raw, id, "a heartbeat", func() {
			s.leases.recordKeepAlive(n.ID, ownLeaseOf(s, n.ID).renewedAt.Add(-leaseTTLs*n.TTL/3))
			n = renewSession(t, s, n)
		})
		waitfor.Condition(t, "the keep-alive has returned", func() bool { return !ownLeaseOf(s, n.ID).busy })
	}
	if got := keyOf(t, raw, s.keys.session(n.ID)).GetLease(); got != id {
		t.Errorf("the session moved from lease %x to %x", id, got)
	}
}

func TestCheckAsUser(t *testing.T) {
	t.Parallel()
	checkFindingsAsUser(t, etcdtest.Newest)
}

func TestRelease_CheckAsUserOnOlderVersions(t *testing.T) {
	t.Parallel()
	onOlderVersions(t, checkFindingsAsUser)
}

// checkFindingsAsUser checks the findings that an unprivileged user gets for a healthy server. A
// server that hides its status must be reported.
func checkFindingsAsUser(t *testing.T, version etcdtest.Version) {
	_, s := openAsUser(t, version)
	_, hidden := found(t, s, "version", "only to the root user")
	if hidden != (version == etcdtest.Guarded) {
		t.Errorf("that the version is hidden is found: %t", hidden)
	}
	all, err := s.Check(t.Context())
	for _, f := range all {
		if f.Setting != "version" && f.Setting != "members" { // the cluster has only one member
			t.Errorf("found %+v, %v", f, err)
		}
	}
}

// TestUnsafeVersion checks that Open warns about releases that can corrupt data, and not about
// later releases.
func TestUnsafeVersion(t *testing.T) {
	t.Parallel()
	for version, wantWarning := range map[string]bool{"3.5.0": true, "3.5.5": true, "3.5.6": false, "3.6.0": false} {
		var log bytes.Buffer
		ctx := backend.WithLogger(t.Context(), slog.New(slog.NewTextHandler(&log, nil)))
		s, err := tryOpen(ctx, "etcd://"+startFake(t, version).addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		if got := strings.Contains(log.String(), "level=WARN") && strings.Contains(log.String(), "upgrade etcd to the latest 3.5 release"); got != wantWarning {
			t.Errorf("%s: logged %q", version, log.String())
		}
		v := &clusterStatus{endpoints: []endpointStatus{{addr: "a:1", status: &pb.StatusResponse{Version: version}}}}
		severe := slices.ContainsFunc(v.versionFindings(), func(f core.Finding) bool { return f.Severe })
		if severe != wantWarning {
			t.Errorf("%s: found %+v", version, v.versionFindings())
		}
	}
}
