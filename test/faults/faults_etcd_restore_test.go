package faults_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
)

// restoreFaults returns faults that roll etcd, or one of its members, back to an earlier state.
func restoreFaults() []fault {
	adopt := []string{"--on-rollback", "adopt"}
	const known = "All members are killed and restored from a snapshot that is 2 s old."
	another := []string{"--initial-cluster-token", "another", "--bump-revision", "1000000000", "--mark-compacted"}
	return []fault{
		{
			name: "one member rolled back", description: "A follower is killed. After a leader change, it restarts with a copy of its disk that is 2 s old.", realBinary: true,
			duration: 7 * time.Second, pods: fourPods(), inject: (*testEnv).rollBackMember,
		},
		{
			name: "etcd restored, pods survive", description: known + " The pods stop claiming until the test adopts the restored state 3 s later.", realBinary: true, sessionsExpire: true, losesWrites: true,
			duration: 12 * time.Second, pods: fourPods(), check: checkNoDuplicates,
			inject: func(s *testEnv) {
				s.restoreSnapshot(func() {})
				s.waitForRollbackReports()
				s.adopt()
			},
		},
		{
			name: "etcd restored, pods adopt", description: known + " The pods adopt the restored state automatically.", realBinary: true, sessionsExpire: true, losesWrites: true, duration: 9 * time.Second, pods: [][]string{adopt, adopt, adopt, adopt},
			check: checkNoDuplicates, inject: func(s *testEnv) { s.restoreSnapshot(func() {}) },
		},
		{
			name: "etcd restored as a new cluster, pods adopt", description: "etcd is restored from a snapshot with a new cluster ID and higher revisions. The pods adopt the restored state automatically.", realBinary: true, sessionsExpire: true, losesWrites: true,
			duration: 9 * time.Second, pods: [][]string{adopt, adopt, adopt, adopt}, check: checkNoDuplicates, inject: func(s *testEnv) { s.restoreSnapshot(func() {}, another...) },
		},
		{
			name: "etcd restored, new pods", description: "etcd is restored from a snapshot, and all pods are killed with it. The new pods cannot detect the lost writes.", sessionsExpire: true, losesWrites: true,
			catchesUp: true, duration: 9 * time.Second, pods: fourPods(),
			inject: func(s *testEnv) {
				s.restoreSnapshot(func() {
					for _, p := range s.pods {
						p.Kill()
					}
				})
				for i := range s.pods {
					s.restart(i)
				}
			},
			check: func(s *testEnv, r *result) {
				if r.twice == 0 {
					s.t.Error("no trigger was executed twice, so the check failed to detect the writes lost in the restore")
				}
			},
		},
	}
}

// restoreSnapshot saves a snapshot, lets the pods run for 2 s and then restores the snapshot. It
// calls with just before it kills the members.
func (s *testEnv) restoreSnapshot(with func(), args ...string) {
	s.t.Helper()
	s.snapshotBegin = time.Now()
	saved := s.cluster.Snapshot()
	s.snapshotEnd = time.Now()
	<-time.After(2 * time.Second)
	s.awaitPodsClaim(s.snapshotEnd) // a pod can detect the rollback only if it has seen a lost write
	with()
	s.cluster.Restore(saved, args...)
}

// rollBackMember restarts one follower from an old copy of its disk, so the follower forgets
// entries that it acknowledged. Such a member exits as soon as it hears from the leader that
// received the acknowledgements. The test therefore transfers leadership first, and the new leader
// sends the missing entries.
func (s *testEnv) rollBackMember() {
	s.t.Helper()
	leader, old := s.cluster.Leader(), s.etcdFollower()
	saved := s.cluster.Members[old].Save()
	<-time.After(2 * time.Second)
	s.cluster.Members[old].SetBack(saved)
	s.administer("transfer leadership", func(ctx context.Context, _ *clientv3.Client) error {
		next := s.cluster.Members[etcdMembers-leader-old].Client(s.t)
		status, err := next.Status(ctx, next.Endpoints()[0])
		if err != nil {
			return err
		}
		_, err = s.cluster.Members[leader].Client(s.t).MoveLeader(ctx, status.Header.GetMemberId())
		return err
	})
	s.cluster.Start()
}

// waitForRollbackReports waits until every pod has reported the rollback. It then waits 3 s more
// and records that period, in which no handler may start.
func (s *testEnv) waitForRollbackReports() {
	s.t.Helper()
	s.awaitOutput(core.ErrEpoch.Error())
	s.cut = time.Now()
	<-time.After(3 * time.Second)
	s.heal = time.Now()
}

// adopt accepts the store's current state after a rollback, as an operator would.
func (s *testEnv) adopt() {
	s.t.Helper()
	store := connect(s.t, s.backend)
	defer store.Close()
	adopter, ok := store.(core.Adopter)
	if !ok {
		s.t.Fatal("the store cannot be adopted")
	}
	if _, err := adopter.Adopt(s.t.Context()); err != nil {
		s.t.Errorf("adopt: %v", err)
	}
}

// checkNoDuplicates checks that pods which detect a rollback repeat only the runs that are unfinished
// in the snapshot. If the pods had to stop, it also checks that no handler started while they were
// stopped.
func checkNoDuplicates(s *testEnv, r *result) {
	if wrong := slices.DeleteFunc(slices.Clone(r.repeats), s.unfinishedInSnapshot); len(wrong) > 0 {
		s.t.Errorf("%d triggers were executed twice although every pod knew that etcd had lost changes; the snapshot ended at %v, and the first is %+v",
			len(wrong), s.snapshotEnd, wrong[0])
	}
	if err := s.checkNoStarts(r.evidence.Executions); err != nil {
		s.t.Error(err)
	}
}

// unfinishedInSnapshot reports whether a repeated trigger was already due when the snapshot was taken,
// but had not started the repeated attempt. The snapshot then holds a queued run or an earlier
// attempt, which the guarantees allow to run again. This happens only if the pods are behind.
func (s *testEnv) unfinishedInSnapshot(v evidence.Violation) bool {
	const claimLead = 500 * time.Millisecond // pods claim a trigger up to this long before its fire time
	startedBefore := func(e evidence.Record) bool { return e.Start.Before(s.snapshotBegin) }
	return v.Fire.Before(s.snapshotEnd.Add(claimLead)) && !slices.ContainsFunc(v.Records, startedBefore)
}

// checkNoStarts returns an error if a handler started during the period in which all pods had to
// stop.
func (s *testEnv) checkNoStarts(all []evidence.Record) error {
	for i := range all {
		if e := &all[i]; e.Start.After(s.cut) && e.Start.Before(s.heal) {
			return fmt.Errorf("%s started %s at %v, after reporting that the store was rolled back", e.Pod, e.Job, e.Start)
		}
	}
	return nil
}
