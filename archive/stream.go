package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"path"
	"regexp"
	"slices"
	"time"
)

const (
	streamsFolder = "streams"
	batchSize     = 512 << 10 // a batch ends when it reaches this weight
	maxEntry      = 16 << 20
)

// An Entry is an item in a stream.
type Entry struct {
	ID   string    `json:"id"` // unique within the stream
	Time time.Time `json:"time"`
	Data []byte    `json:"data"`
}

var streamName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,63}$`)

func checkStream(stream string) error {
	if !streamName.MatchString(stream) {
		return invalid("stream", "the name is not valid", "use 1 to 64 lower-case letters, digits, hyphens and underscores")
	}
	return nil
}

// Append adds entries to a stream. If it returns nil, the entries are durable. After an error, some
// entries may have been stored, and it is safe to repeat the call. Entries expire by their Time.
func (a *Archive) Append(ctx context.Context, stream string, entries []Entry) error {
	if err := checkStream(stream); err != nil {
		return err
	}
	records := make([]record, len(entries))
	for i, e := range entries {
		if year := e.Time.UTC().Year(); e.ID == "" || year < 1970 || year > 2200 || len(e.ID)+len(e.Data) > maxEntry {
			return invalid("entries", "an entry has no ID, has no valid time or is too large", "set ID and Time, and use at most 16 MiB")
		}
		records[i].Entry = e
	}
	_, err := a.putRecords(ctx, streamsFolder+"/"+stream, records, func(*batch) {})
	return err
}

// Entries returns the entries of a stream from since (inclusive) to until (exclusive), newest
// first. A zero time means no limit. If several entries have one ID, only the newest is returned.
func (a *Archive) Entries(ctx context.Context, stream string, since, until time.Time) iter.Seq2[Entry, error] {
	if err := checkStream(stream); err != nil {
		return failed[Entry](err)
	}
	return a.entries(ctx, streamsFolder+"/"+stream, &selection{since: since, until: until})
}

func failed[T any](err error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var zero T
		yield(zero, err)
	}
}

// putRecords stores records in order, and returns how many it stored. It calls adjust before it
// names each batch.
func (a *Archive) putRecords(ctx context.Context, folder string, records []record, adjust func(*batch)) (stored int, err error) {
	for stored < len(records) {
		rest := records[stored:]
		day, n := rest[0].Time.UTC().Truncate(24*time.Hour), 0
		for weight := 0; n < len(rest) && weight < batchSize && rest[n].Time.Truncate(24*time.Hour).Equal(day); n++ {
			weight += rest[n].weight()
		}
		b := batchOf(rest[:n])
		adjust(&b)
		if err := a.objects.put(ctx, path.Join(folder, day.Format(dayLayout), b.name()), a.encoder().EncodeAll(encodeRecords(rest[:n]), nil)); err != nil {
			return stored, err
		}
		stored += n
	}
	return stored, nil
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

// A selection selects records by time and, if job is set, outcomes by job.
type selection struct {
	since, until time.Time
	job          string
}

// overlaps reports whether the selection includes any time from oldest to newest.
func (s *selection) overlaps(oldest, newest time.Time) bool {
	return !newest.Before(s.since) && (s.until.IsZero() || oldest.Before(s.until))
}

func (a *Archive) entries(ctx context.Context, folder string, s *selection) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		days, err := a.objects.folders(ctx, folder)
		seen, stopped := map[string]bool{}, false
		emit := func(e Entry) bool {
			if !seen[e.ID] {
				seen[e.ID], stopped = true, !yield(e, nil)
			}
			return !stopped
		}
		for i := len(days) - 1; i >= 0 && err == nil && !stopped; i-- {
			if day, bad := time.Parse(dayLayout, days[i]); bad != nil || !s.overlaps(day, day.Add(24*time.Hour)) {
				continue
			}
			for range 5 { // compaction or expiry may delete a batch after it was listed
				if err = a.readDay(ctx, folder+"/"+days[i], s, emit); !errors.Is(err, fs.ErrNotExist) {
					break
				}
			}
		}
		if err != nil {
			yield(Entry{}, err)
		}
	}
}

// readDay passes the selected entries of one day to emit, newest first. It loads a batch only when
// the batch may hold the next entry.
func (a *Archive) readDay(ctx context.Context, folder string, s *selection, emit func(Entry) bool) error {
	var batches []batch
	shard := shardOf(originOf(s.job))
	for o, err := range a.objects.walk(ctx, folder) {
		if err != nil {
			return err
		}
		b, ok := parseBatch(path.Base(o.key))
		if ok && s.overlaps(time.UnixMicro(b.oldest), time.UnixMicro(b.newest+1)) && (s.job == "" || b.has(shard)) {
			batches = append(batches, b)
		}
	}
	slices.SortFunc(batches, func(a, b batch) int { return cmp.Compare(b.newest, a.newest) })
	var pending []Entry
	for i := range batches {
		records, err := a.loadRecords(ctx, folder+"/"+batches[i].name())
		if err != nil {
			return err
		}
		for _, r := range records {
			if s.overlaps(r.Time, r.Time) && (s.job == "" || r.shard == shard && belongsTo(r.ID, s.job)) {
				pending = append(pending, Entry{r.ID, r.Time, bytes.Clone(r.Data)})
			}
		}
		slices.SortFunc(pending, func(a, b Entry) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.ID, a.ID)) })
		for ; len(pending) > 0 && (i+1 == len(batches) || pending[0].Time.UnixMicro() > batches[i+1].newest); pending = pending[1:] {
			if !emit(pending[0]) {
				return nil
			}
		}
	}
	return nil
}
