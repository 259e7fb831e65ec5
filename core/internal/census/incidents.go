package census

import (
	"context"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// IncidentKeys returns the keys of the jobs with an incident since the given time, and the time of
// the newest incident. It reads at most maxListed incidents, and reports whether there may be more.
func IncidentKeys(ctx context.Context, store storeio.Store, since clock.Micros) (keys []string, newest clock.Micros, more bool, err error) {
	read := 0
	log := func(ctx context.Context, q storetype.LogQuery) ([]storetype.Entry, error) {
		if read == 0 {
			q.Limit = MaxListed / 20 // most of the time there is no new incident
		}
		return store.Log(ctx, q)
	}
	seen := map[string]bool{}
	for entries, err := range storeio.LogPages(ctx, log, storetype.LogQuery{Limit: MaxListed / 2}) {
		if err != nil {
			return keys, newest, false, err
		}
		for i := range entries {
			e := &entries[i]
			newest = max(newest, clock.FromTime(e.Time))
			if clock.FromTime(e.Time) < since {
				return keys, newest, false, nil
			}
			if !seen[e.Key] && !strings.Contains(e.Key, keyspace.TaskMark) {
				keys = append(keys, e.Key)
				seen[e.Key] = true
			}
		}
		read += len(entries)
		if read >= MaxListed {
			return keys, newest, true, nil
		}
	}
	return keys, newest, false, nil
}
