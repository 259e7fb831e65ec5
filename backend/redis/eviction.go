package redis

import (
	"fmt"
	"strings"
)

// unreportedPolicy is the placeholder for the policy of a server that answers INFO, but reports its
// policy neither there nor in CONFIG GET.
const unreportedPolicy = "(not reported)"

// mayEvict reports whether a maxmemory policy may evict belfry's keys, none of which has an
// expiry. Other servers have their own names for evicting policies, so only the names that are known
// to be safe pass. The empty string means that the policy has not been read.
func mayEvict(policy string) bool {
	switch policy {
	case "", "noeviction", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl":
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

// A policyError reports that the server's eviction policy may delete belfry's keys.
type policyError struct{ policy string }

func (e *policyError) Error() string {
	problem, remedy := evictionRisk(e.policy)
	return fmt.Sprintf("maxmemory-policy: %s; %s, or accept the risk with unsafe=maxmemory-policy", problem, remedy)
}
