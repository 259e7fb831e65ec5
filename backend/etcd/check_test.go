package etcd

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// found returns the finding for a setting whose problem contains the given text.
func found(t *testing.T, s *Store, setting, problem string) (core.Finding, bool) {
	t.Helper()
	all, err := s.Check(t.Context())
	if err != nil {
		t.Fatalf("check: %v", err)
	}
	for _, f := range all {
		if f.Setting == "" || f.Problem == "" || f.Remedy == "" {
			t.Errorf("finding %+v lacks something", f)
		}
		if f.Setting == setting && strings.Contains(f.Problem, problem) {
			return f, true
		}
	}
	return core.Finding{}, false
}

// mustFind is like found, but fails the test if there is no such finding.
func mustFind(t *testing.T, s *Store, setting, problem string) core.Finding {
	t.Helper()
	f, ok := found(t, s, setting, problem)
	if !ok {
		all, err := s.Check(t.Context())
		t.Errorf("no finding on %s with %q: %+v, %v", setting, problem, all, err)
	}
	return f
}

// TestRelease_CheckGood checks that a healthy cluster has no findings.
func TestRelease_CheckGood(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true})
	e.Users("secret", pod())
	s := open(t, as("pod:one", e.URL("")))
	all, err := s.Check(t.Context())
	if err != nil || len(all) != 0 {
		t.Errorf("%+v, %v, want nothing", all, err)
	}
}

// TestRelease_CheckMembers checks the findings for a single member, a learner, a member that never started,
// and members missing from the URL.
func TestRelease_CheckMembers(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	mustFind(t, s, "members", "has only one member")
	learner := e.AddLearner()
	f := mustFind(t, s, "members", "member learner is a learner")
	if !strings.Contains(f.Remedy, "etcdctl member promote ") {
		t.Errorf("the remedy is %q", f.Remedy)
	}
	mustFind(t, open(t, e.URL("")+","+learner.Addr), "members", "is a learner")

	e = etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true})
	mustFind(t, open(t, "etcd://"+e.Members[0].Addr), "endpoints", "does not list member m")
	c, absent := e.Client(t), proctest.QuietAddr(t)
	waitfor.Condition(t, "the cluster takes another member", func() bool { // etcd rejects new members right after startup
		_, err := c.MemberAdd(t.Context(), []string{"http://" + absent})
		return err == nil
	})
	s = open(t, e.URL(""))
	mustFind(t, s, "members", "has never started")
	mustFind(t, s, "members", "4 members tolerates 1 failure(s), the same as a cluster of 3")
	mustFind(t, s, "endpoints", "does not list member ")
}

// TestRelease_CheckUnreachable checks the findings for a dead member and a frozen member.
func TestRelease_CheckUnreachable(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s := open(t, e.URL(""))
	setTimeout(s, failoverTimeout)
	dead := e.Members[0]
	dead.Kill()
	e.Leader()
	waitfor.Condition(t, "the check names the dead member", func() bool {
		_, ok := foundIfAny(t, s, "endpoints", dead.Addr+" is unreachable: etcd at "+dead.Addr+": dial tcp")
		return ok
	})
	dead.Start()
	e.Members[1].Pause()
	defer e.Members[1].Resume()
	waitfor.Condition(t, "the check names the frozen member", func() bool {
		_, ok := foundIfAny(t, s, "endpoints", e.Members[1].Addr+" is unreachable: etcd at "+e.Members[1].Addr+": no response within 2s")
		return ok
	})
}

// foundIfAny is like found, but tolerates a cluster that does not respond.
func foundIfAny(t *testing.T, s *Store, setting, problem string) (core.Finding, bool) {
	t.Helper()
	if _, err := get(t.Context(), s, "k"); err != nil {
		return core.Finding{}, false
	}
	all, err := s.Check(t.Context())
	if err != nil {
		return core.Finding{}, false
	}
	for _, f := range all {
		if f.Setting == setting && strings.Contains(f.Problem, problem) {
			return f, true
		}
	}
	return core.Finding{}, false
}

// TestCheckAlarms raises the NOSPACE and CORRUPT alarms. Open must fail while the CORRUPT alarm is
// active.
func TestCheckAlarms(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	setAlarm(t, e, pb.AlarmType_NOSPACE, pb.AlarmRequest_ACTIVATE)
	if f := mustFind(t, s, "alarm", "member m0 has no space left"); !f.Severe {
		t.Error("a full database is not severe, although no job can start")
	}
	open(t, e.URL("")) // a full store can still be opened for inspection
	setAlarm(t, e, pb.AlarmType_NOSPACE, pb.AlarmRequest_DEACTIVATE)
	setAlarm(t, e, pb.AlarmType_CORRUPT, pb.AlarmRequest_ACTIVATE)
	if f := mustFind(t, s, "alarm", "member m0 has corrupt data"); !f.Severe {
		t.Error("corrupt data are not severe")
	}
	if err := refusedAt(t, e.URL("")); !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("open: %v", err)
	}
	setAlarm(t, e, pb.AlarmType_CORRUPT, pb.AlarmRequest_DEACTIVATE)
	if _, ok := found(t, s, "alarm", ""); ok {
		t.Error("the alarms are gone, and found")
	}
}

// TestCheckSpace fills a database almost to its quota, and then frees most of the space.
func TestCheckSpace(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--quota-backend-bytes", "16777216"}})
	s, c := open(t, e.URL("")), e.Client(t)
	if st, err := statusOf(t.Context(), c); err != nil || st.GetDbSizeQuota() == 0 {
		t.Skipf("NOT TESTED: etcd %s does not tell its quota (%v)", st.GetVersion(), err)
	}
	if _, ok := found(t, s, "quota-backend-bytes", ""); ok {
		t.Error("the empty database is found to be nearly full")
	}
	spare := 100
	for i := range spare {
		if _, err := c.Put(t.Context(), fmt.Sprint("spare", i), ""); err != nil {
			t.Fatal(err)
		}
	}
	var revision int64
	waitfor.Condition(t, "the database is found to be nearly full", func() bool {
		r, err := c.Put(t.Context(), "k", strings.Repeat("x", 100<<10))
		if err != nil {
			t.Fatal(err)
		}
		revision = r.Header.GetRevision()
		f, ok := found(t, s, "quota-backend-bytes", "of its 16 MiB quota")
		return ok && strings.Contains(f.Remedy, `raise etcd's "--quota-backend-bytes" setting`)
	})
	if _, err := c.Compact(t.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "the database is found to be nearly empty within", func() bool {
		spare-- // etcd updates its statistics on a write, and may only accept deletions
		if _, err := c.Delete(t.Context(), fmt.Sprint("spare", spare)); err != nil {
			t.Fatal(err)
		}
		f, ok := found(t, s, "quota-backend-bytes", "of its 16 MiB quota")
		return ok && strings.Contains(f.Remedy, "etcdctl defrag")
	})
}

// TestRelease_CheckHistory creates enough revisions to trigger the compaction finding.
func TestRelease_CheckHistory(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, c := open(t, e.URL("")), e.Client(t)
	if _, ok := found(t, s, "auto-compaction-retention", ""); ok {
		t.Error("a new cluster is found to keep too much")
	}
	const writers = 64
	var writing sync.WaitGroup
	for w := range writers {
		writing.Go(func() {
			for range shortHistory/writers + 1 {
				if _, err := c.Put(t.Context(), fmt.Sprint(w), "v"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writing.Wait()
	mustFind(t, s, "auto-compaction-retention", "has never been compacted")
	if _, err := c.Compact(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	if _, ok := found(t, s, "auto-compaction-retention", ""); ok {
		t.Error("it is found though somebody compacts")
	}
}

// TestCheckCluster uses a URL that lists members of two clusters.
func TestCheckCluster(t *testing.T) {
	t.Parallel()
	a := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	b := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	f := startFake(t, "4.0.0") // fake the version instead of upgrading a server
	s := open(t, a.URL("")+","+b.Members[0].Addr+","+f.addr)
	for s.memberOrder()[0].addr == f.addr {
		s.switchMember(s.memberOrder()[0])
	}
	if f := mustFind(t, s, "endpoints", "different clusters"); !f.Severe {
		t.Error("it is not severe")
	}
	mustFind(t, s, "version", "4.0 at "+f.addr)
}

// TestRelease_CheckAccess checks the authentication and TLS findings for servers on non-loopback addresses.
func TestRelease_CheckAccess(t *testing.T) {
	t.Parallel()
	w := proctest.StartNetwork(t, 1)
	a := proctest.NewAuthority(t)
	plain := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Network: w})
	s := open(t, plain.URL(""))
	mustFind(t, s, "auth", "anyone who can reach the servers")
	plain.Users("secret", pod())
	s = open(t, as("pod:one", plain.URL("")))
	mustFind(t, s, "tls", "unencrypted")
	if _, ok := found(t, s, "auth", ""); ok {
		t.Error("there are users, and they are missed")
	}
	plain.Kill()

	secure := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Network: w, Authority: a})
	mustFind(t, open(t, secure.URL("tls_ca="+a.File)), "auth", "anyone who can reach the servers")
	secure.Users("secret", pod())
	s = open(t, as("pod:one", secure.URL("tls_ca="+a.File)))
	for _, setting := range []string{"auth", "tls"} {
		if f, ok := found(t, s, setting, ""); ok {
			t.Errorf("there are users and certificates, and %+v", f)
		}
	}
}

func TestLoopback(t *testing.T) {
	for url, want := range map[string]bool{
		"etcd://127.0.0.1": true, "etcd://localhost,[::1]:3": true, "etcd://127.0.0.1,10.0.0.1": false, "etcd://etcd.internal": false,
	} {
		s, err := ParseURL(url)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.loopback(); got != want {
			t.Errorf("%s: %t, want %t", url, got, want)
		}
	}
}

// TestUnreportedQuota covers servers older than 3.6, which do not report their quota, and servers
// with no quota.
func TestUnreportedQuota(t *testing.T) {
	for _, tc := range []struct {
		size, quota int64
		want        int
	}{{1 << 30, 0, 0}, {2 << 30, 0, 1}, {2 << 30, 8 << 30, 0}, {7 << 30, 8 << 30, 1}, {1 << 40, -1, 0}} {
		v := &clusterStatus{endpoints: []endpointStatus{{status: &pb.StatusResponse{DbSize: tc.size, DbSizeInUse: tc.size, DbSizeQuota: tc.quota}}}}
		if got := v.quotaFindings(); len(got) != tc.want {
			t.Errorf("%d of %d: %+v, want %d", tc.size, tc.quota, got, tc.want)
		}
	}
}
