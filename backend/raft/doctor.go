package raft

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Thresholds for the findings about disk space and log size.
const (
	lowDiskFraction       = 0.10 // warn below this fraction of free space, unless ampleFreeBytes are free
	ampleFreeBytes        = 10 << 30
	snapshotOverdueFactor = 4 // warn when the log exceeds the snapshot threshold by this factor
)

// Check implements [core.Checker]. It reports these problems:
//   - The cluster cannot survive the loss of a member.
//   - The data is close to a memory quota.
//   - A member is unhealthy.
//   - The leader can reach a member, but the caller cannot.
func (s *Store) Check(ctx context.Context) ([]core.Finding, error) {
	st, err := s.Status(ctx)
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	return slices.Concat(checkCluster(&st), checkMemory(&st), s.checkMembers(ctx, &st), s.checkCertificates(ctx, &st)), nil
}

// checkCertificates checks the certificate of each member that is not known to be unreachable.
func (s *Store) checkCertificates(ctx context.Context, st *Status) []core.Finding {
	var addrs []string
	for i := range st.Members {
		if m := &st.Members[i]; m.Silent == 0 {
			addrs = append(addrs, m.Addr)
		}
	}
	return s.impl.httpClient().CertificateFindings(ctx, statusTimeout, addrs)
}

// findings collects the results of a check.
type findings []core.Finding

func (f *findings) add(severe bool, setting, remedy, format string, args ...any) {
	f.addAbout("", severe, setting, remedy, format, args...)
}

func (f *findings) addAbout(topic core.FindingTopic, severe bool, setting, remedy, format string, args ...any) {
	*f = append(*f, core.Finding{Topic: topic, Severe: severe, Setting: setting, Problem: fmt.Sprintf(format, args...), Remedy: remedy})
}

func memberLabel(m *Member) string { return fmt.Sprintf("member %s at %s", m.ID, m.Addr) }

// checkCluster checks the quorum, reachability and clock skew, as reported in one member's status.
func checkCluster(st *Status) []core.Finding {
	var found findings
	voters, reachable := 0, 0
	for i := range st.Members {
		m := &st.Members[i]
		if m.Voter {
			voters++
			if m.acceptsEntries() {
				reachable++
			}
		}
		if m.Silent > 0 {
			found.addAbout(core.TopicMembers, false, memberLabel(m), "restart its pod; if its data is lost, start a replacement first, and then run belfry raft remove "+m.ID, "the member has been unreachable for %v", m.Silent.Round(time.Second))
		}
		if m.Stalled > 0 {
			found.addAbout(core.TopicMembers, false, memberLabel(m), "unless it is installing a large snapshot, check its log, its disk and its network",
				"the member is reachable, but has accepted no log entries for %v", m.Stalled.Round(time.Second))
		}
		if m.Skew.Abs() > maxSkew {
			found.add(true, memberLabel(m), "correct the clock of its machine, preferably with NTP", "the member's clock differs from the leader's by %v, which can affect the store clock if it becomes the leader", m.Skew.Round(time.Millisecond))
		}
	}
	needed := voters/2 + 1
	switch spare := reachable - needed; {
	case st.Leader == "":
		found.addAbout(core.TopicMembers, true, "leader", fmt.Sprintf("start more voters: %d of %d must be running and able to reach each other", needed, voters), "the cluster has no leader, so no job can be claimed")
	case voters == 1 && len(st.Absent) > 0:
		found.addAbout(core.TopicMembers, true, "voters", "start the pods at those addresses; if the cluster is meant to be smaller, remove the addresses from the members' URLs",
			"the cluster has only one voter, and these members from its URL are absent: %s", strings.Join(st.Absent, ", "))
	case voters == 1:
		found.add(false, "voters", "start pods with a data directory on two more machines", "the cluster has only one voter: no job starts while it is down, and the jobs are lost if its disk fails")
	case spare < 0:
		found.addAbout(core.TopicMembers, true, "voters", "restart the unreachable or stalled voters", "only %d of %d voters accept log entries, so no job can be claimed", reachable, voters)
	case spare == 0:
		found.addAbout(core.TopicMembers, true, "voters", "restart the unreachable voters, or start more pods with a data directory", "%d of %d voters are reachable: one more failure stops the cluster", reachable, voters)
	case voters%2 == 0:
		found.add(false, "voters", "start another pod with a data directory; the leader restores an odd number of voters when all are reachable, so check its log if this persists",
			"%d voters tolerate no more failures than %d would", voters, voters-1)
	}
	return found
}

// checkMemory compares the size of the data with the quota of each member.
func checkMemory(st *Status) []core.Finding {
	var found findings
	used := mebibytes(st.MemoryUsed)
	for i := range st.Members {
		m := &st.Members[i]
		switch quota := mebibytes(m.MemoryQuota); {
		case !memorySpace(st.MemoryUsed, m.MemoryQuota).Low:
		case !m.Voter:
			found.addAbout(core.TopicSpace, false, memberLabel(m), remedyFull, "the data takes %s, and this non-voter may run out of memory, because its quota of %s is not enforced", used, quota)
		case st.MemoryUsed < m.MemoryQuota:
			found.addAbout(core.TopicSpace, false, memberLabel(m), remedyFull, "the data takes %s of the quota of %s, at which new jobs and tasks are refused", used, quota)
		default:
			found.addAbout(core.TopicSpace, true, memberLabel(m), remedyFull, "the store is full: the data takes %s of the quota of %s, so new jobs and tasks are refused", used, quota)
		}
	}
	return found
}

// checkMembers requests and checks the status of each member that is not known to be unreachable.
func (s *Store) checkMembers(ctx context.Context, st *Status) []core.Finding {
	statuses, errs := s.memberStatuses(ctx, st.Members)
	var found []core.Finding
	for i := range st.Members {
		switch m := &st.Members[i]; {
		case m.Silent > 0: // already reported by checkCluster
		case errs[i] != nil:
			found = append(found, unreachableFindings(m, st, errs[i])...)
		default:
			found = append(found, checkMember(m, &statuses[i])...)
		}
	}
	return found
}

// memberStatuses requests each member's own status concurrently. The results are in the order of the
// members. A member that is known to be unreachable gets no request, and has a zero status.
func (s *Store) memberStatuses(ctx context.Context, members []Member) ([]Status, []error) {
	statuses, errs := make([]Status, len(members)), make([]error, len(members))
	var wg sync.WaitGroup
	for i := range members {
		if m := &members[i]; m.Silent == 0 {
			wg.Go(func() { statuses[i], errs[i] = fetchStatus(ctx, s.impl.httpClient(), m.Addr) })
		}
	}
	wg.Wait()
	return statuses, errs
}

// unreachableFindings returns the findings for a member that the caller cannot reach, although the
// leader has not reported it as unreachable.
func unreachableFindings(m *Member, st *Status, err error) []core.Finding {
	var found findings
	if m.Unknown {
		found.addAbout(core.TopicMembers, false, memberLabel(m), "restart its pod, or check the network path to it", "the member is unreachable from this machine, and no leader could be queried: %v", err)
		return found
	}
	if st.Role != "leader" {
		return nil
	}
	found.addAbout(core.TopicMembers, false, memberLabel(m), "check this machine's credentials, and the network and the firewall between it and the member", "the member is reachable from the leader, but not from this machine: %v", err)
	return found
}

// checkMember checks the log size and the disk space that a member reports in its own status.
func checkMember(m *Member, own *Status) []core.Finding {
	var found findings
	if own.LogLimit > 0 && own.LogSize > snapshotOverdueFactor*own.LogLimit {
		found.add(false, memberLabel(m), "check the pod's log for the reason why no snapshot was taken",
			"the Raft log has grown by %s since the last snapshot, although a snapshot is due after %s; this fills the disk and slows restarts", mebibytes(own.LogSize), mebibytes(own.LogLimit))
	}
	const freeSpace = "enlarge the volume, or free up disk space outside the data directory; a member exits when its disk is full"
	switch {
	case own.DiskSize == 0: // disk size is unknown
	case diskTooFull(own):
		found.addAbout(core.TopicSpace, true, memberLabel(m), freeSpace, "the disk has %s free, which is too little for the log and the next snapshot (%s)", mebibytes(own.DiskFree), mebibytes(diskNeeded(own)))
	case diskLow(own):
		found.addAbout(core.TopicSpace, false, memberLabel(m), freeSpace, "the disk has %s free of %s", mebibytes(own.DiskFree), mebibytes(own.DiskSize))
	}
	return found
}

func mebibytes(n int64) string { return fmt.Sprintf("%.0f MiB", float64(n)/(1<<20)) }
