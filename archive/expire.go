package archive

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

// ownObject reports whether a key names an object of the archive or its temporary file. If the name
// has the time from which the object's age counts, it also returns that time.
func ownObject(key string) (born time.Time, ok bool) {
	key, _, _ = strings.Cut(key, tempMark)
	if s, ok := parseSegment(key); ok {
		return time.UnixMicro(s.written), true
	}
	if b, ok := parseBatch(path.Base(key)); ok {
		return time.UnixMicro(b.newest), true
	}
	_, ok = parseChunk(path.Base(key))
	return time.Time{}, ok
}

func isOwn(key string) bool {
	_, ok := ownObject(key)
	return ok
}

// own lists the archive's objects below some folders. It omits foreign files, so expiry never
// deletes them.
//
// Each object has the time from which its age counts, and the space that it uses. The first object
// in a folder also carries the space of the folder.
func (a *Archive) own(ctx context.Context, folders []string) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		for _, folder := range folders {
			previous := folder + "/"
			for o, err := range a.objects.walk(ctx, folder) {
				if err != nil {
					yield(o, err)
					return
				}
				born, ok := ownObject(o.key)
				if !ok || o.modified.IsZero() { // the second case is an object that has just been removed
					continue
				}
				o.modified = cmp.Or(born, o.modified)
				o.size = a.footprint(o.size) + newFolders(previous, o.key)*a.objects.blockSize()
				previous = o.key
				if !yield(o, nil) {
					return
				}
			}
		}
	}
}

// newFolders counts the folders above key that are not above previous.
func newFolders(previous, key string) (n int64) {
	for folder := path.Dir(key); folder != "." && !strings.HasPrefix(previous, folder+"/"); folder = path.Dir(folder) {
		n++
	}
	return n
}

// A usage is the size of a class of objects.
type usage struct {
	folders  []string
	total    int64
	byMinute map[int64]int64
}

// An expiry is one pass that deletes old objects, and measures the rest.
type expiry struct {
	archive *Archive
	doomed  []string // keys that wait for a batch

	size          int64     // space that the remaining objects use
	oldest        time.Time // no remaining object is older; zero if none remains
	outcomesUntil time.Time // newest outcome that was deleted
}

// expire deletes the objects that are older than before, and then the oldest objects above maxSize.
// Logs and records can each claim half of maxSize, so that a large log cannot erase the history.
func (a *Archive) expire(ctx context.Context, before time.Time, maxSize int64) (*expiry, error) {
	e := &expiry{archive: a}
	logs := &usage{folders: []string{logsFolder, segmentsFolder}}
	records := &usage{folders: []string{outcomesFolder, gapsFolder, streamsFolder}}
	for _, u := range []*usage{logs, records} {
		if err := e.measure(ctx, u, before); err != nil {
			return e, err
		}
	}
	forLogs := min(logs.total, max(maxSize/2, maxSize-records.total))
	if err := e.shrink(ctx, logs, forLogs); err != nil {
		return e, err
	}
	if err := e.shrink(ctx, records, maxSize-forLogs); err != nil {
		return e, err
	}
	for _, u := range []*usage{logs, records} {
		e.size += u.total
		for minute := range u.byMinute {
			e.oldest = explain.Earliest(e.oldest, time.Unix(minute*60, 0))
		}
	}
	return e, nil
}

// purge frees the space of all deleted objects that Object Lock no longer protects.
func (a *Archive) purge(ctx context.Context) error {
	for _, folder := range []string{logsFolder, segmentsFolder, outcomesFolder, gapsFolder, streamsFolder} {
		if err := a.objects.purge(ctx, folder, isOwn); err != nil && !errors.Is(err, errLocked) {
			return err
		}
	}
	return nil
}

// measure deletes the objects of a class that are older than before, and adds up the others.
func (e *expiry) measure(ctx context.Context, u *usage, before time.Time) error {
	u.byMinute = map[int64]int64{}
	for o, err := range e.archive.own(ctx, u.folders) {
		switch {
		case err != nil:
		case o.modified.Before(before):
			err = e.remove(ctx, o)
		default:
			u.total += o.size
			u.byMinute[o.modified.Unix()/60] += o.size
		}
		if err != nil {
			return err
		}
	}
	return e.flush(ctx)
}

// shrink deletes the oldest objects of a class until the rest fits into size. It lists the objects
// again, so that only the objects of one minute have to be held in memory.
func (e *expiry) shrink(ctx context.Context, u *usage, size int64) error {
	if u.total <= size {
		return nil
	}
	var last int64 // the minute of which some objects remain
	for _, last = range slices.Sorted(maps.Keys(u.byMinute)) {
		if u.total-u.byMinute[last] <= size {
			break
		}
		u.total -= u.byMinute[last]
		delete(u.byMinute, last)
	}
	var lastMinute []object
	for o, err := range e.archive.own(ctx, u.folders) {
		switch minute := o.modified.Unix() / 60; {
		case err != nil:
		case minute < last:
			err = e.remove(ctx, o)
		case minute == last:
			lastMinute = append(lastMinute, o)
		}
		if err != nil {
			return err
		}
	}
	slices.SortStableFunc(lastMinute, func(a, b object) int { return a.modified.Compare(b.modified) })
	for i := 0; i < len(lastMinute) && u.total > size; i++ {
		if err := e.remove(ctx, lastMinute[i]); err != nil {
			return err
		}
		u.total -= lastMinute[i].size
	}
	return e.flush(ctx)
}

// remove deletes an object with the next batch.
func (e *expiry) remove(ctx context.Context, o object) error {
	if strings.HasPrefix(o.key, outcomesFolder+"/") {
		e.outcomesUntil = explain.Later(e.outcomesUntil, o.modified)
	}
	e.doomed = append(e.doomed, o.key)
	if len(e.doomed) < maxRemove {
		return nil
	}
	return e.flush(ctx)
}

func (e *expiry) flush(ctx context.Context) error {
	if len(e.doomed) == 0 {
		return nil
	}
	keys := e.doomed
	e.doomed = nil
	return e.archive.objects.remove(ctx, keys)
}
