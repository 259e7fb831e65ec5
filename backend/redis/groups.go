package redis

import (
	"context"
	_ "embed"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

// A group entry is an entry of groupQueue from firstGroupScore on, where the engine keeps the lanes
// of groups. Both values are part of the stored format; see "The group index" in DESIGN.md.
const (
	groupQueue      = "~waiting"
	firstGroupScore = 1 << 49
)

var (
	//go:embed scripts/groups_guard.lua
	guardText string
	//go:embed scripts/groups_gather.lua
	gatherText string
	//go:embed scripts/count.lua
	countText string
)

// groupState holds a client's scripts for the group index.
type groupState struct {
	ranges, page, count *goredis.Script // preceded by the guard
	countAll, gather    *goredis.Script

	batch     int   // entries that one script call moves
	readPause pause // follows a read that the guard has ended
}

func newGroupState() *groupState {
	return &groupState{
		ranges:   goredis.NewScript(guardText + rangesText),
		page:     goredis.NewScript(guardText + pageText),
		count:    goredis.NewScript(guardText + countText),
		countAll: goredis.NewScript(countText),
		gather:   goredis.NewScript(gatherText),
		batch:    1000,
	}
}

// A pause is a short time during which a client does not repeat a call that was useless.
type pause struct{ since atomic.Pointer[time.Time] }

func (p *pause) start() { p.since.Store(new(time.Now())) }

func (p *pause) active() bool {
	since := p.since.Load()
	return since != nil && time.Since(*since) < 100*time.Millisecond
}

// groups returns the name of the group index.
func (l layout) groups() string { return l.meta() + "groups" }

// isGroupEntry reports whether a record in the given stripe has a group entry.
func (l layout) isGroupEntry(r *core.Record, stripe int) bool {
	return !l.cluster && r.Queue == groupQueue && stripe < shards && r.Due.UnixMicro() >= firstGroupScore
}

// reachesGroups reports whether group entries can match q.
func (l layout) reachesGroups(q core.DueQuery) bool {
	return !l.cluster && q.Queue == groupQueue && len(q.Stripes) > 0 && q.To.UnixMicro() > firstGroupScore
}

// onlyGroups reports whether nothing but group entries can match q. q.Stripes must be sorted.
func (l layout) onlyGroups(q core.DueQuery) bool {
	return l.reachesGroups(q) && q.From.UnixMicro() >= firstGroupScore && q.Stripes[len(q.Stripes)-1] < shards
}

// mergedKeys returns the group index, followed by the striped indexes of q.
func (l layout) mergedKeys(q core.DueQuery) []string {
	keys := append(make([]string, 0, 1+len(q.Stripes)), l.groups())
	for _, stripe := range q.Stripes {
		keys = append(keys, l.due(stripe, q.Queue))
	}
	return keys
}

// readGroups runs a guarded script on the group index. It returns false if the caller must read the
// striped indexes too.
func (s *Store) readGroups(ctx context.Context, r *readPipeline, q core.DueQuery, script *goredis.Script, args ...any) ([]any, bool, error) {
	if !s.layout.onlyGroups(q) || s.groups.readPause.active() {
		return nil, false, nil
	}
	reply, err := r.script(ctx, script, []string{s.layout.groups(), s.layout.epoch(0)}, args...).Result()
	if list, ok := reply.([]any); ok || err != nil {
		return list, ok, err
	}
	s.groups.readPause.start()
	if s.isPod.Load() { // any other client may be read-only
		_ = s.gather(ctx, r) // the read must also succeed on a server that rejects writes
	}
	return nil, false, nil
}

// groupEntries is like dueEntries, but reads only the group index. It returns false if that is not
// enough.
func (s *Store) groupEntries(ctx context.Context, r *readPipeline, q core.DueQuery) ([]entry, bool, error) {
	script, args := s.groups.ranges, []any{"score", micros(q.From), upperBound(q), q.Limit}
	if q.AfterKey != "" {
		script, args = s.groups.page, []any{micros(q.From), q.AfterKey, upperBound(q), q.Limit}
	}
	reply, ok, err := s.readGroups(ctx, r, q, script, args...)
	if len(reply) == 0 {
		return nil, ok, err
	}
	entries, err := parseEntries(listsOf(reply)[0])
	return entries, true, err
}

// gather runs groups_gather.lua.
func (s *Store) gather(ctx context.Context, r *readPipeline) error {
	keys := []string{s.layout.epoch(0), s.layout.groups()}
	for stripe := range shards {
		keys = append(keys, s.layout.due(stripe, groupQueue))
	}
	return r.script(ctx, s.groups.gather, keys, int64(firstGroupScore), s.groups.batch).Err()
}

// startGroupIndex lets the readers of a new store use the group index alone. If it fails, a pod's
// first read of a group does the same.
func (s *Store) startGroupIndex(ctx context.Context) {
	_, _ = read(ctx, s, func(ctx context.Context, r *readPipeline) (any, error) { return nil, s.gather(ctx, r) })
}
