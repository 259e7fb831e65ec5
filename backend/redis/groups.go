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
// of groups. Both values are part of format 2; see "The group index" in DESIGN.md.
const (
	groupQueue      = "~waiting"
	firstGroupScore = 1 << 49
)

// groupFormat is the format that has a group index, and also the level from which it is used.
const groupFormat = 2

var (
	//go:embed scripts/groups_guard.lua
	guardText string
	//go:embed scripts/groups_gather.lua
	gatherText string
	//go:embed scripts/groups_repair.lua
	repairText string
	//go:embed scripts/count.lua
	countText string
)

// groupState holds a client's scripts and timers for the group index. The timers only save calls,
// because the scripts read the format themselves.
//
// Only a pod's reads move and repair entries. Older pods cannot see the group index, so a move by
// any other client could hide tasks from the only pods that there are.
type groupState struct {
	ranges, page, count      *goredis.Script // preceded by the guard
	countAll, gather, repair *goredis.Script

	batch       int   // entries that one script call moves
	readPause   pause // follows a read that the guard has ended
	repairPause pause // follows a repair that changed nothing
}

func newGroupState() *groupState {
	return &groupState{
		ranges:   goredis.NewScript(guardText + rangesText),
		page:     goredis.NewScript(guardText + pageText),
		count:    goredis.NewScript(guardText + countText),
		countAll: goredis.NewScript(countText),
		gather:   goredis.NewScript(gatherText),
		repair:   goredis.NewScript(repairText),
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

// moveKeys returns the first keys of the scripts that move group entries.
func (l layout) moveKeys() []string {
	keys := []string{l.epoch(0), l.groups()}
	for stripe := range shards {
		keys = append(keys, l.due(stripe, groupQueue))
	}
	return keys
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
	if reply == int64(groupFormat) && s.isPod.Load() {
		_, _ = s.gather(ctx, r, "") // the read must also succeed on a server that rejects writes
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

// gather runs groups_gather.lua, and reports whether entries may be left to move.
func (s *Store) gather(ctx context.Context, r *readPipeline, setFormat string) (bool, error) {
	return r.script(ctx, s.groups.gather, s.layout.moveKeys(), setFormat, int64(firstGroupScore), s.groups.batch).Bool()
}

// repair runs groups_repair.lua for the given records, and returns the number of changes.
func (s *Store) repair(ctx context.Context, r *readPipeline, records []string) (int, error) {
	keys, args := s.layout.moveKeys(), []any{int64(firstGroupScore)}
	for _, key := range records {
		keys = append(keys, s.layout.state(shardOf(key)))
		args = append(args, key)
	}
	return r.script(ctx, s.groups.repair, keys, args...).Int()
}

// dropStale repairs the group entries that disagree with their records in page. An older client
// leaves such entries behind, but usually the record has only changed since its entry was read.
func (s *Store) dropStale(ctx context.Context, r *readPipeline, entries []entry, page []core.Record) {
	var stale []string
	for i := range page {
		agrees := page[i].Queue == groupQueue && float64(page[i].Due.UnixMicro()) == entries[i].score
		if !agrees && entries[i].score >= firstGroupScore {
			stale = append(stale, entries[i].key)
		}
	}
	if len(stale) == 0 || !s.isPod.Load() || s.groups.repairPause.active() {
		return
	}
	if changes, _ := s.repair(ctx, r, stale); changes == 0 { // after an error, a later read tries again
		s.groups.repairPause.start()
	}
}
