package collector

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/belfry-io/belfry/core"
)

// raftGauges are the metrics of a store that is a [core.MemberReporter].
type raftGauges struct {
	voters, healthyVoters, leader, lag *prometheus.Desc
}

func newRaftGauges() raftGauges {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("belfry_raft_"+name, help+" Aggregate across pods with max.", labels, nil)
	}
	return raftGauges{
		voters:        desc("voters", "Number of voters in the Raft cluster."),
		healthyVoters: desc("healthy_voters", "Number of voters that are known to be reachable and to accept log entries."),
		leader:        desc("leader", "Whether the member is the leader (1) or not (0).", "member"),
		lag:           desc("lag_entries", "Committed log entries that the member had not applied at its latest report.", "member"),
	}
}

func (g *raftGauges) describe(c chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{g.voters, g.healthyVoters, g.leader, g.lag} {
		c <- d
	}
}

func (g *raftGauges) collect(ctx context.Context, store core.Store, c chan<- prometheus.Metric) {
	reporter, ok := core.As[core.MemberReporter](store)
	if !ok {
		return
	}
	members, err := reporter.RaftMembers(ctx)
	if err != nil { // belfry_store_up reports that
		return
	}

	var voters, healthyVoters float64
	for _, m := range members {
		voters += oneIf(m.Voter)
		healthyVoters += oneIf(m.Voter && m.Healthy)
		sendGauge(c, g.leader, oneIf(m.Leader), m.ID)
		sendGauge(c, g.lag, float64(m.Lag), m.ID)
	}
	sendGauge(c, g.voters, voters)
	sendGauge(c, g.healthyVoters, healthyVoters)
}
