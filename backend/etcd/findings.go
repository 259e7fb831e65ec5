package etcd

import (
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// reachable returns the endpoints that reported their status.
func (v *clusterStatus) reachable() []endpointStatus {
	return slices.DeleteFunc(slices.Clone(v.endpoints), func(e endpointStatus) bool { return e.status == nil })
}

// clusterFindings reports endpoints that belong to different clusters.
func (v *clusterStatus) clusterFindings() []core.Finding {
	var found remote.Findings
	clusters := make(map[uint64]string)
	for _, e := range v.reachable() {
		clusters[e.status.GetHeader().GetClusterId()] = e.addr
	}
	if len(clusters) > 1 {
		found.Severe("endpoints", "the URL lists members of different clusters: "+pairs(clusters, "%[2]s in cluster %[1]x"),
			"list members of only one cluster")
	}
	return found
}

// pairs formats each key and value of m, sorts the results and joins them with commas.
func pairs[K comparable](m map[K]string, format string) string {
	var all []string
	for k, v := range m {
		all = append(all, fmt.Sprintf(format, k, v))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// endpointFindings reports unreachable endpoints, and members that are missing from the URL.
func (v *clusterStatus) endpointFindings() []core.Finding {
	var found remote.Findings
	reached, nameless := make(map[uint64]bool), false
	for _, e := range v.endpoints {
		if permissionDenied(e.err) { // the endpoint is up, but its member ID is unknown
			nameless = true
			continue
		}
		if e.status == nil {
			found = append(found, core.Finding{
				Setting: "endpoints",
				Topic:   core.TopicMembers,
				Problem: fmt.Sprintf("%s is unreachable: %v", e.addr, e.err),
				Remedy:  "repair that member, or replace it with another member in the URL",
			})
			continue
		}
		reached[e.status.GetHeader().GetMemberId()] = true
	}
	var missing []string
	for _, m := range v.members {
		if !m.GetIsLearner() && !reached[m.GetID()] {
			missing = append(missing, nameOf(m))
		}
	}
	if len(found) == 0 && !nameless && len(missing) > 0 {
		found.Add("endpoints", "the URL does not list "+strings.Join(missing, ", ")+"; pods can only fail over to members that are in the URL",
			"list all members in the URL: etcd://a:2379,b:2379,c:2379")
	}
	return found
}

func nameOf(m *pb.Member) string {
	if m.GetName() == "" { // the member has never started
		return fmt.Sprintf("member %x", m.GetID())
	}
	return "member " + m.GetName()
}

// memberFindings reports membership problems that reduce the cluster's fault tolerance.
func (v *clusterStatus) memberFindings() []core.Finding {
	var found remote.Findings
	voters := 0
	for _, m := range v.members {
		switch {
		case m.GetIsLearner():
			found.Add("members", nameOf(m)+" is a learner, so it does not vote or serve belfry's requests",
				fmt.Sprintf("run etcdctl member promote %x", m.GetID()))
			continue
		case m.GetName() == "":
			found.Add("members", nameOf(m)+" has never started, but still counts toward the quorum size",
				fmt.Sprintf("start the member, or run etcdctl member remove %x", m.GetID()))
		}
		voters++
	}
	switch {
	case voters == 1:
		found.Add("members", "the cluster has only one member, so no jobs run while it is down and its disk holds the only copy of the data",
			"run three members on three machines")
	case voters%2 == 0:
		found.Add("members", fmt.Sprintf("a cluster of %d members tolerates %d failure(s), the same as a cluster of %d", voters, voters/2-1, voters-1),
			"run an odd number of members")
	}
	return found
}

// alarmFindings reports the cluster's active alarms.
func (v *clusterStatus) alarmFindings() []core.Finding {
	var found remote.Findings
	for _, a := range v.alarms {
		name := fmt.Sprintf("member %x", a.GetMemberID())
		if i := slices.IndexFunc(v.members, func(m *pb.Member) bool { return m.GetID() == a.GetMemberID() }); i >= 0 {
			name = nameOf(v.members[i])
		}
		switch a.GetAlarm() {
		case pb.AlarmType_NONE:
		case pb.AlarmType_NOSPACE:
			found.Severe("alarm", name+" has no space left, so no job can start and only deletions are accepted", remedyFull)
			found[len(found)-1].Topic = core.TopicSpace
		case pb.AlarmType_CORRUPT:
			found.Severe("alarm", name+" has corrupt data, so all writes are rejected", remedyCorrupt)
		}
	}
	return found
}

// quotaFindings reports databases that are close to their size quota, above which etcd rejects all
// writes.
func (v *clusterStatus) quotaFindings() []core.Finding {
	var found remote.Findings
	for _, e := range v.reachable() {
		if !nearQuota(e.status) {
			continue
		}
		size, used, quota := e.status.GetDbSize(), e.status.GetDbSizeInUse(), quotaOf(e.status)
		f := core.Finding{
			Setting: "quota-backend-bytes",
			Topic:   core.TopicSpace,
			Problem: fmt.Sprintf("the database at %s uses %d MiB of its %d MiB quota, and etcd will reject all writes if the database exceeds the quota", e.addr, size>>20, quota>>20),
			Remedy:  "raise etcd's \"--quota-backend-bytes\" setting (see docs/operations/etcd.md)",
		}
		if used < quota/2 {
			f.Remedy = fmt.Sprintf("only %d MiB hold live data; run etcdctl defrag on one member at a time", used>>20)
		}
		found = append(found, f)
	}
	return found
}

// compactionFindings reports servers that do not compact old revisions often enough.
func (v *clusterStatus) compactionFindings() []core.Finding {
	f := core.Finding{
		Setting: "auto-compaction-retention",
		Remedy:  "start the servers with --auto-compaction-mode=periodic --auto-compaction-retention=10m",
	}
	switch {
	case v.history.neverCompacted:
		f.Problem = fmt.Sprintf("the history has never been compacted; all %d revisions are kept, and the database will grow until it is full", v.history.revision)
	case v.history.long:
		f.Problem = fmt.Sprintf("more than %d old revisions are kept, which makes the database grow", longHistory)
	default:
		return nil
	}
	return []core.Finding{f}
}

// authFindings reports missing authentication or encryption on endpoints that are not loopback
// addresses.
func (v *clusterStatus) authFindings() []core.Finding {
	if v.settings.loopback() {
		return nil
	}
	var found remote.Findings
	if v.authDisabled && (v.settings.TLS == nil || v.settings.TLS.GetClientCertificate == nil && len(v.settings.TLS.Certificates) == 0) {
		found.Add("auth", "anyone who can reach the servers can read and change all jobs, because they require neither a user nor a client certificate",
			"run etcdctl auth enable as described in docs/operations/etcd.md, or start the servers with --client-cert-auth")
	}
	if v.settings.Username != "" && v.settings.TLS == nil {
		found.Add("tls", "the password and all jobs are sent over the network unencrypted",
			"configure TLS certificates on the servers and use etcds://")
	}
	return found
}
