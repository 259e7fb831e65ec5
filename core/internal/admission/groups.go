package admission

import (
	"maps"
	"time"

	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A pod remembers the failures of up to maxGroups groups in each class, until groupMemory after the latest.
const (
	maxGroups   = 10_000
	groupMemory = 10 * time.Minute
)

// groupFailures counts each group's failures on this pod since its latest success here.
type groupFailures struct {
	byName  map[string]groupStreak
	pruneAt time.Duration
}

type groupStreak struct {
	failures int
	latest   time.Duration
}

func (g *groupFailures) add(group string, now time.Duration) {
	streak, known := g.byName[group]
	if group != "" && (known || len(g.byName) < maxGroups) {
		g.byName = lazymap.Set(g.byName, group, groupStreak{failures: streak.failures + 1, latest: now})
	}
}

func (g *groupFailures) hasFailed(group string) bool { return g.byName[group].failures > 0 }

func (g *groupFailures) isFailing(group string) bool { return g.byName[group].failures >= FailingAfter }

// prune forgets the outdated streaks. It looks at all of them, and so does nothing on most calls.
func (g *groupFailures) prune(now time.Duration) {
	if now >= g.pruneAt {
		g.pruneAt = now + groupMemory/10
		maps.DeleteFunc(g.byName, func(_ string, streak groupStreak) bool { return now-streak.latest >= groupMemory })
	}
}
