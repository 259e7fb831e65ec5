package redis

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// unreportedPolicy is the placeholder for the policy of a server that answers INFO, but reports its
// policy neither there nor in CONFIG GET.
const unreportedPolicy = "(not reported)"

// mayEvict reports whether a maxmemory policy may evict belfry's keys, none of which has an
// expiry. Other servers have their own names for evicting policies, so only the names that are known
// to be safe pass. The empty string means that the policy has not been read.
func mayEvict(policy string) bool {
	switch policy {
	case "", "noeviction", "volatile-lru", "volatile-lrm", "volatile-lfu", "volatile-random", "volatile-ttl":
		return false
	}
	return true
}

// evictionRisk describes a policy that may evict belfry's keys.
func evictionRisk(policy string) (problem, remedy string) {
	remedy = configRemedy("maxmemory-policy", "noeviction")
	if strings.HasPrefix(policy, "allkeys-") {
		return policy + " lets the server evict jobs and claims when it runs out of memory", remedy
	}
	return "the policy " + policy + " is unknown, so the server may evict jobs and claims when it runs out of memory",
		"turn off eviction in the service's settings, or " + remedy
}

// evictionFindings reports a policy that may evict belfry's keys. A reported policy is severe even if
// the user has accepted it, because a setting can fix it. No setting makes a server reveal a hidden
// policy, so that finding is not severe once the user has accepted it.
func evictionFindings(f serverInfo) []core.Finding {
	var found remote.Findings
	switch {
	case f.policy == unreportedPolicy && f.policyAccepted:
		found.Add("maxmemory-policy", "the policy is not reported, so belfry cannot check that the server never evicts jobs and claims",
			"check in the service's settings that eviction is turned off")
	case mayEvict(f.policy):
		problem, remedy := evictionRisk(f.policy)
		found.Severe("maxmemory-policy", problem, remedy)
	}
	return found
}

// A policyError reports that the server's eviction policy may delete belfry's keys.
type policyError struct{ policy string }

func (e *policyError) Error() string {
	problem, remedy := evictionRisk(e.policy)
	return fmt.Sprintf("maxmemory-policy: %s; %s, or accept the risk with unsafe=maxmemory-policy", problem, remedy)
}
