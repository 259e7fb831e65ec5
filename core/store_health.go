package core

import "context"

// A FindingTopic marks a [Finding] that is about the store's current state. belfry sends a
// notification for such a finding even if it is not severe. The zero value is for all other findings.
type FindingTopic string

// These are the topics of findings.
const (
	TopicSpace   FindingTopic = "space"   // the store is full or nearly full
	TopicMembers FindingTopic = "members" // a server is unreachable, or the quorum is at risk
)

// A MemberReporter is a Store that runs a Raft cluster, and can describe its members for the metrics.
// RaftMembers should also respond while the cluster has no leader.
type MemberReporter interface {
	RaftMembers(ctx context.Context) ([]RaftMember, error)
}

// A RaftMember is one member in the result of a [MemberReporter].
type RaftMember struct {
	ID      string
	Voter   bool
	Leader  bool
	Healthy bool   // the member is known to be reachable and to accept log entries
	Lag     uint64 // committed entries that the member had not applied at its latest report
}

// Space reports how full the store is. It returns the zero Space if the store is not a [SpaceReporter].
func (s *Scheduler) Space(ctx context.Context) (Space, error) { return s.requests.Space(ctx) }
