package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"path"
	"slices"
	"time"
)

// A selection selects records by time and, if job is set, outcomes by job.
type selection struct {
	since, until time.Time
	job          string
}

// overlaps reports whether the selection includes any time from oldest to newest.
func (s *selection) overlaps(oldest, newest time.Time) bool {
	return !newest.Before(s.since) && (s.until.IsZero() || oldest.Before(s.until))
}

// entries returns the selected entries of a folder, newest first, with one entry for each ID.
func (a *Archive) entries(ctx context.Context, folder string, s *selection) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var seen recentSet
		var last time.Time
		emit := func(e Entry) bool {
			if !last.IsZero() && e.Time.After(last) || !seen.add(e.ID) { // a repeated scan may find newer entries
				return true
			}
			last = e.Time
			return yield(e, nil)
		}
		var err error
		for range readAttempts {
			err = a.scan(ctx, folder, s, emit)
			if !errors.Is(err, fs.ErrNotExist) {
				break
			}
		}
		if err != nil {
			yield(Entry{}, err)
		}
	}
}

// A listedBatch is a batch with its key and, after loading, its selected entries.
type listedBatch struct {
	key     string
	newest  int64
	entries []Entry
}

// scan passes the selected entries to emit, newest first, until emit returns false.
func (a *Archive) scan(ctx context.Context, folder string, s *selection, emit func(Entry) bool) error {
	shard := shardOf(originOf(s.job))
	load := func(ctx context.Context, b listedBatch) (listedBatch, error) {
		records, err := a.loadRecords(ctx, b.key)
		for _, r := range records {
			if s.overlaps(r.Time, r.Time) && (s.job == "" || r.shard == shard && belongsTo(r.ID, s.job)) {
				b.entries = append(b.entries, Entry{r.ID, r.Time, bytes.Clone(r.Data)})
			}
		}
		return b, err
	}
	var pending []Entry // a later batch may still hold newer entries
	for b, err := range prefetch(ctx, a.batches(ctx, folder, s), atOnce[listedBatch](concurrentScans), load) {
		if err != nil {
			return err
		}
		for len(pending) > 0 && pending[0].Time.UnixMicro() > b.newest {
			if !emit(pending[0]) {
				return nil
			}
			pending = pending[1:]
		}
		pending = append(pending, b.entries...)
		slices.SortFunc(pending, func(a, b Entry) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.ID, a.ID)) })
	}
	for _, e := range pending {
		if !emit(e) {
			break
		}
	}
	return nil
}

// batches lists the batches that may hold selected entries, in descending order of their newest time.
func (a *Archive) batches(ctx context.Context, folder string, s *selection) iter.Seq2[listedBatch, error] {
	listDay := func(ctx context.Context, name string) ([]listedBatch, error) {
		return a.batchesOfDay(ctx, folder+"/"+name, s)
	}
	return func(yield func(listedBatch, error) bool) {
		days, err := a.objects.folders(ctx, folder)
		if err != nil {
			yield(listedBatch{}, err)
			return
		}
		days = slices.DeleteFunc(days, func(name string) bool {
			date, err := time.Parse(dayLayout, name)
			return err != nil || !s.overlaps(date, date.Add(day))
		})
		slices.Reverse(days)
		for batches, err := range prefetch(ctx, each(days), atOnce[string](concurrentScans), listDay) {
			if err != nil {
				yield(listedBatch{}, err)
				return
			}
			for _, b := range batches {
				if !yield(b, nil) {
					return
				}
			}
		}
	}
}

func (a *Archive) batchesOfDay(ctx context.Context, folder string, s *selection) ([]listedBatch, error) {
	var batches []listedBatch
	shard := shardOf(originOf(s.job))
	for o, err := range a.objects.walk(ctx, folder) {
		if err != nil {
			return nil, err
		}
		b, ok := parseBatch(path.Base(o.key))
		if ok && s.overlaps(time.UnixMicro(b.oldest), time.UnixMicro(b.newest+1)) && (s.job == "" || b.shards.has(shard)) {
			batches = append(batches, listedBatch{key: o.key, newest: b.newest})
		}
	}
	slices.SortFunc(batches, func(a, b listedBatch) int { return cmp.Compare(b.newest, a.newest) })
	return batches, nil
}

func (a *Archive) loadRecords(ctx context.Context, key string) ([]record, error) {
	data, err := a.load(ctx, key)
	if err != nil {
		return nil, err
	}
	records, err := decodeRecords(data)
	if err != nil {
		return nil, a.corrupt(key, err)
	}
	return records, nil
}
