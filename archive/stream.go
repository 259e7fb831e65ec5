package archive

import (
	"context"
	"iter"
	"path"
	"regexp"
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
	return a.putRecords(ctx, streamsFolder+"/"+stream, records)
}

func (a *Archive) putRecords(ctx context.Context, folder string, records []record) error {
	for o := range a.encodeBatches(folder, records, batchSize, func(*batch) {}) {
		if err := a.objects.put(ctx, o.key, o.data); err != nil {
			return err
		}
	}
	return nil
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

// encodeBatches splits records into batches of one day that end at the given weight. It returns each
// batch with its number of records, and calls adjust before it names a batch.
func (a *Archive) encodeBatches(folder string, records []record, maxWeight int64, adjust func(*batch)) iter.Seq2[newObject, int] {
	return func(yield func(newObject, int) bool) {
		for rest := records; len(rest) > 0; {
			date := rest[0].Time.UTC().Truncate(day)
			n := 0
			for weight := int64(0); n < len(rest) && weight < maxWeight && rest[n].Time.Truncate(day).Equal(date); n++ {
				weight += rest[n].weight()
			}
			b := batchOf(rest[:n])
			adjust(&b)
			o := newObject{key: path.Join(folder, date.Format(dayLayout), b.name()), data: a.encoder().EncodeAll(encodeRecords(rest[:n]), nil)}
			if !yield(o, n) {
				return
			}
			rest = rest[n:]
		}
	}
}
