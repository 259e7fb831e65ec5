package redis

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// The hosted services without an append-only file that name themselves in the "os" field of INFO.
const (
	elastiCache = "Amazon ElastiCache"
	memoryDB    = "Amazon MemoryDB" // commits each write to its own transaction log
)

func (f *serverInfo) hostedBy(service string) bool { return strings.HasPrefix(f.info["os"], service) }

// appendOnlyRemedy explains how to enable the append-only file. Hosted servers rarely allow CONFIG,
// and ElastiCache has no such file.
func (f *serverInfo) appendOnlyRemedy() string {
	switch {
	case f.hostedBy(elastiCache) && f.isReplicated():
		return "enable Multi-AZ, and run belfry backup regularly"
	case f.hostedBy(elastiCache):
		return "add a replica and enable Multi-AZ"
	case slices.Contains(f.unavailable, "CONFIG GET"):
		return "enable AOF persistence in the service's settings, or " + configRemedy("appendonly", "yes")
	}
	return "run \"redis-cli config set appendonly yes\" on the server, and put \"appendonly yes\" in its redis.conf"
}

// identifiesProcess reports whether a run_id changes when the server restarts. A proxy may report
// zeros instead.
func identifiesProcess(runID string) bool {
	return runID != unidentified && strings.Trim(runID, "0") != ""
}

// identityFindings reports a server whose restarts cannot be detected. Unlike a missing run_id, a
// constant one is not refused, because released versions accept it.
func identityFindings(f serverInfo) []core.Finding {
	runID, reported := f.info["run_id"]
	if !reported || identifiesProcess(runID) {
		return nil
	}
	return []core.Finding{{
		Setting: "run_id",
		Problem: "the server reports a placeholder as its run_id, so pods may not notice that a restart or failover has lost claims, and those triggers can run twice",
		Remedy:  "use a server that reports its run_id, or make the jobs idempotent",
	}}
}
