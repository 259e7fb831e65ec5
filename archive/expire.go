package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// own lists the archive's objects below some folders, each with the time from which its age is
// counted. It omits foreign files, so expiry never deletes them.
func (a *Archive) own(ctx context.Context, folders []string) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		for _, folder := range folders {
			for o, err := range a.objects.walk(ctx, folder) {
				name, _, _ := strings.Cut(path.Base(o.key), tempMark)
				_, ours := parseChunk(name)
				if b, ok := parseBatch(name); ok {
					ours, o.modified = true, time.UnixMicro(b.newest)
				}
				if (ours || err != nil) && !yield(o, err) {
					return
				}
			}
		}
	}
}

// A usage is the size of a class of objects.
type usage struct {
	folders  []string
	total    int64
	byMinute map[int64]int64
}

// expire deletes the objects that are older than before, and then the oldest objects above maxSize.
// Logs and records can each claim half of maxSize, so that a large log cannot erase the history.
func (a *Archive) expire(ctx context.Context, before time.Time, maxSize int64) error {
	logs, records := &usage{folders: []string{logsFolder}}, &usage{folders: []string{outcomesFolder, gapsFolder, streamsFolder}}
	for _, u := range []*usage{logs, records} {
		u.byMinute = map[int64]int64{}
		for o, err := range a.own(ctx, u.folders) {
			switch {
			case err != nil:
			case o.modified.Before(before):
				err = a.objects.remove(ctx, o.key)
			default:
				u.total += o.size
				u.byMinute[o.modified.Unix()/60] += o.size
			}
			if err != nil {
				return err
			}
		}
	}
	forLogs := min(logs.total, max(maxSize/2, maxSize-records.total))
	return errors.Join(a.shrink(ctx, logs, forLogs), a.shrink(ctx, records, maxSize-forLogs))
}

// shrink deletes the oldest objects of a class until the rest fits into size. It lists the objects
// again, so that only the objects of one minute have to be held in memory.
func (a *Archive) shrink(ctx context.Context, u *usage, size int64) error {
	excess, last := u.total-size, int64(0)
	if excess <= 0 {
		return nil
	}
	for _, last = range slices.Sorted(maps.Keys(u.byMinute)) {
		if u.byMinute[last] >= excess {
			break
		}
		excess -= u.byMinute[last]
	}
	var lastMinute []object
	for o, err := range a.own(ctx, u.folders) {
		switch minute := o.modified.Unix() / 60; {
		case err != nil:
		case minute < last:
			err = a.objects.remove(ctx, o.key)
		case minute == last:
			lastMinute = append(lastMinute, o)
		}
		if err != nil {
			return err
		}
	}
	slices.SortStableFunc(lastMinute, func(a, b object) int { return a.modified.Compare(b.modified) })
	for i := 0; i < len(lastMinute) && excess > 0; i++ {
		if err := a.objects.remove(ctx, lastMinute[i].key); err != nil {
			return err
		}
		excess -= lastMinute[i].size
	}
	return nil
}

// mergeSize is the weight of the records that compaction sorts at once.
const mergeSize = 8 << 20

// compact merges the small batches of outcomes that ended before the given time. It groups the
// outcomes by shard, so that the history of one job is in few objects. Pods may compact
// concurrently, because they write before they delete, and readers ignore duplicates.
func (a *Archive) compact(ctx context.Context, before time.Time) error {
	days, err := a.objects.folders(ctx, outcomesFolder)
	for _, day := range days {
		err = errors.Join(err, a.compactDay(ctx, outcomesFolder+"/"+day, before))
	}
	return err
}

func (a *Archive) compactDay(ctx context.Context, folder string, before time.Time) error {
	var keys []string
	var records []record
	var unreadable error
	weight := 0
	for o, err := range a.objects.walk(ctx, folder) {
		if err != nil {
			return err
		}
		b, ok := parseBatch(path.Base(o.key))
		if b.merged {
			break // merged batches sort last
		}
		if !ok || b.newest >= before.UnixMicro() {
			continue
		}
		more, err := a.loadRecords(ctx, o.key)
		if err != nil {
			if !errors.Is(err, fs.ErrNotExist) {
				unreadable = err
			}
			continue
		}
		for i := range more {
			weight += more[i].weight()
		}
		if keys, records = append(keys, o.key), append(records, more...); weight >= mergeSize {
			if err := a.merge(ctx, keys, records); err != nil {
				return err
			}
			keys, records, weight = nil, nil, 0
		}
	}
	return errors.Join(a.merge(ctx, keys, records), unreadable)
}

// merge replaces the batches that have the given keys and records.
func (a *Archive) merge(ctx context.Context, keys []string, records []record) error {
	slices.SortStableFunc(records, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.shard, b.shard), cmp.Compare(a.ID, b.ID), a.Time.Compare(b.Time), cmp.Compare(len(b.Data), len(a.Data)))
	})
	records = slices.CompactFunc(records, func(a, b record) bool { return a.ID == b.ID && a.Time.Equal(b.Time) })
	_, err := a.putRecords(ctx, outcomesFolder, records, func(b *batch) { b.merged = true })
	for i := 0; i < len(keys) && err == nil; i++ {
		err = a.objects.remove(ctx, keys[i])
	}
	return err
}
