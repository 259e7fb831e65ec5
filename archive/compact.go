package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/bits"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

const (
	tierWidth  = 8               // objects of similar size that are worth merging
	closeDelay = 2 * time.Minute // after the end of a window, until no more objects are expected for it
)

// A compaction merges the small segments or batches of outcomes in one folder. It writes before it
// deletes, and readers ignore duplicates, so it is safe to interrupt and to run twice at once.
//
// A merged object expires with its newest content, so only objects from the same window of time
// are merged. While the window is open, objects are merged in tiers of similar size, which rewrites
// each byte only a few times. After it has closed, all that is left is merged.
type compaction struct {
	archive *Archive
	limits  limits
	now     time.Time

	growth     int64     // change of the archive's size
	removed    bool      // objects were deleted
	closesAt   time.Time // when the earliest open window closes; zero if there is none
	unreadable error     // an object that was left alone
}

// isSmall reports whether a key names an object that compaction may merge.
func isSmall(key string) bool {
	if s, ok := parseSegment(key); ok {
		return !s.full
	}
	b, ok := parseBatch(path.Base(key))
	return ok && !b.merged && strings.HasPrefix(key, outcomesFolder+"/")
}

func (c *compaction) run(ctx context.Context, folder string) error {
	windows := map[int64][]object{} // by the Unix time at which they close
	for o, err := range c.archive.own(ctx, []string{folder}) {
		if err != nil {
			return err
		}
		if isSmall(o.key) {
			closes := c.limits.windowCloses(o.modified).Unix()
			windows[closes] = append(windows[closes], o)
		}
	}
	merge := mergeOutcomes
	if strings.HasPrefix(folder, segmentsFolder+"/") {
		merge = mergeSegments
	}
	for _, closes := range slices.Sorted(maps.Keys(windows)) {
		objects := windows[closes]
		closed := closes <= c.now.Unix()
		if !closed {
			c.closesAt = explain.Earliest(c.closesAt, time.Unix(closes, 0))
			objects = fullTiers(objects)
		}
		if len(objects) < 2 {
			continue
		}
		if err := merge(ctx, c, objects, closed); err != nil {
			return err
		}
	}
	return nil
}

// fullTiers returns the objects in and below the largest tier of sizes that is worth merging.
func fullTiers(objects []object) []object {
	tierOf := func(o object) int { return bits.Len64(uint64(o.size/4097)) / 2 }
	counts := map[int]int{}
	top := -1
	for _, o := range objects {
		tier := tierOf(o)
		counts[tier]++
		if counts[tier] >= tierWidth {
			top = max(top, tier)
		}
	}
	return slices.DeleteFunc(objects, func(o object) bool { return tierOf(o) > top })
}

// A merger describes how to merge one kind of object, whose content is a list of T.
type merger[T any] struct {
	maxWeight int64
	load      func(ctx context.Context, key string) ([]T, error)
	weight    func(*T) int64

	// encode returns objects with the given items. Their keys sort after those of the inputs, none
	// of which is newer than born. If full is true, they are never merged again.
	encode func(items []T, born time.Time, full bool) []newObject
}

// merge replaces objects by fewer and larger ones.
func (m *merger[T]) merge(ctx context.Context, c *compaction, objects []object, closed bool) error {
	type input struct {
		object

		items []T
		err   error
	}
	load := func(ctx context.Context, o object) (input, error) {
		items, err := m.load(ctx, o.key)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errCorrupt) { // the other objects can be merged
			return input{err: err}, nil
		}
		return input{object: o, items: items}, err
	}
	share := func(o object) float64 { return max(1.0/concurrentScans, float64(o.size)/(256<<10)) }

	var inputs []object
	var items []T
	var weight int64
	for in, err := range prefetch(ctx, each(objects), share, load) {
		switch {
		case err != nil:
			return err
		case errors.Is(in.err, fs.ErrNotExist):
			continue
		case errors.Is(in.err, errCorrupt):
			c.unreadable = in.err
			continue
		}
		inputs = append(inputs, in.object)
		items = append(items, in.items...)
		for i := range in.items {
			weight += m.weight(&in.items[i])
		}
		if weight < m.maxWeight {
			continue
		}
		if err := m.replace(ctx, c, inputs, items, true); err != nil {
			return err
		}
		inputs = nil
		items = nil
		weight = 0
	}
	if len(inputs) < 2 || len(items) == 0 {
		return nil
	}
	return m.replace(ctx, c, inputs, items, closed)
}

func (m *merger[T]) replace(ctx context.Context, c *compaction, inputs []object, items []T, full bool) error {
	var born time.Time
	for _, in := range inputs {
		born = explain.Later(born, in.modified)
	}
	for _, o := range m.encode(items, born, full) {
		if err := c.archive.objects.put(ctx, o.key, o.data); err != nil {
			return err
		}
		c.growth += c.archive.footprint(int64(len(o.data)))
	}
	for part := range slices.Chunk(inputs, maxRemove) {
		var keys []string
		var size int64
		for _, in := range part {
			keys = append(keys, in.key)
			size += in.size
		}
		if err := c.archive.objects.remove(ctx, keys); err != nil {
			return err
		}
		c.growth -= size
		c.removed = true
	}
	return nil
}

func mergeSegments(ctx context.Context, c *compaction, objects []object, closed bool) error {
	m := merger[packedChunk]{
		maxWeight: c.limits.segmentWeight(),
		load:      c.archive.loadSegment,
		weight:    (*packedChunk).weight,
		encode: func(chunks []packedChunk, born time.Time, full bool) []newObject {
			return []newObject{c.archive.encodeSegment(chunks, born.UnixMicro()+1, full)}
		},
	}
	return m.merge(ctx, c, objects, closed)
}

// mergeOutcomes sorts outcomes by shard, so that the history of one job is in few objects.
func mergeOutcomes(ctx context.Context, c *compaction, objects []object, closed bool) error {
	m := merger[record]{
		maxWeight: c.limits.outcomeWeight(),
		load:      c.archive.loadRecords,
		weight:    (*record).weight,
		encode:    c.archive.encodeMergedOutcomes,
	}
	return m.merge(ctx, c, objects, closed)
}

func (a *Archive) encodeMergedOutcomes(records []record, born time.Time, full bool) []newObject { //nolint:revive // the signature of merger.encode
	slices.SortStableFunc(records, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.shard, b.shard), cmp.Compare(a.ID, b.ID), a.Time.Compare(b.Time), cmp.Compare(len(b.Data), len(a.Data)))
	})
	records = slices.CompactFunc(records, func(a, b record) bool { return a.ID == b.ID && a.Time.Equal(b.Time) })
	maxWeight := int64(maxObject)
	adjust := func(b *batch) { b.newest = born.UnixMicro() + 1 }
	if full {
		maxWeight = batchSize
		adjust = func(b *batch) { b.merged = true }
	}
	return slices.Collect(func(yield func(newObject) bool) {
		a.encodeBatches(outcomesFolder, records, maxWeight, adjust)(func(o newObject, _ int) bool { return yield(o) })
	})
}
