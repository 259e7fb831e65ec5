package etcd

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_PartitionedMember partitions the current member from its peers, but not from the client. The
// member rejects requests without applying them, so even writes can go to another member.
func TestRelease_PartitionedMember(t *testing.T) { //nolint:tparallel // the subtests run in order
	t.Parallel()
	w := proctest.StartNetwork(t, 3)
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Network: w})
	for _, what := range []string{"follower", "leader"} {
		t.Run(what, func(t *testing.T) {
			e.Healthy()
			s := awaitOpen(t, e.URL(""))
			setTimeout(s, failoverTimeout)
			leader := e.Leader()
			for (using(t, s, e) == e.Members[leader]) != (what == "leader") {
				s.switchMember(s.memberOrder()[0])
			}
			awaitPut(t, s, "1")
			m := using(t, s, e)
			for i := range e.Members {
				if e.Members[i] == m {
					w.Cut(proctest.BothWays, i)
				}
			}
			defer w.Heal()
			awaitPut(t, s, "2")
			if using(t, s, e) == m {
				t.Errorf("%s is still in use", m.Name)
			}
			var got string
			waitfor.Success(t, "a read succeeds", func() (err error) {
				got, err = get(t.Context(), s, "k")
				return err
			})
			if got != "2" {
				t.Errorf("get: %q", got)
			}
			// Once the member knows that it has no leader, it rejects requests immediately and
			// definitely.
			for s.memberOrder()[0].addr != m.Addr {
				s.switchMember(s.memberOrder()[0])
			}
			waitfor.Condition(t, "a change is refused by the one and carried out by the other", func() bool {
				for s.memberOrder()[0].addr != m.Addr {
					s.switchMember(s.memberOrder()[0])
				}
				return put(t.Context(), s, "k", "3") == nil
			})
		})
	}
}

// TestRelease_NoMajority checks that a member without a quorum returns a definite error, and that calls
// succeed again once there is a leader.
func TestRelease_NoMajority(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s := open(t, "etcd://"+e.Members[0].Addr)
	setTimeout(s, failoverTimeout)
	e.Members[1].Kill()
	e.Members[2].Kill()
	waitfor.Condition(t, "the member knows of no leader", func() bool {
		err := put(t.Context(), s, "k", "v")
		return errors.Is(err, rpctypes.ErrNoLeader) && !errors.Is(err, core.ErrUncertain)
	})
	waitfor.Condition(t, "a read reports that there is no leader", func() bool {
		_, err := get(t.Context(), s, "k")
		if err == nil {
			t.Fatal("a read succeeded without a quorum")
		}
		return errors.Is(err, rpctypes.ErrNoLeader)
	})
	e.Members[1].Launch()
	waitfor.Condition(t, "a change is carried out", func() bool { return put(t.Context(), s, "k", "v") == nil })
}

// TestRelease_Learner checks that the store tries the next member when a learner rejects a request.
func TestRelease_Learner(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	learner := e.AddLearner().Addr
	s := open(t, e.URL("")+","+learner)
	for s.memberOrder()[0].addr != learner {
		s.switchMember(s.memberOrder()[0])
	}
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Error(err)
	}
	if got := s.memberOrder()[0].addr; got == learner {
		t.Error("the learner is still in use")
	}
	withGrowingTimeout(t, "Open reports the learner", func(timeout time.Duration) error {
		_, err := tryOpen(t.Context(), "etcd://"+learner+"?timeout="+timeout.String())
		if err == nil {
			t.Fatal("a store was opened on a learner")
		}
		if !strings.Contains(err.Error(), "learner") {
			return err
		}
		return nil
	})
}
