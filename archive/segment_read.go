package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

const (
	concurrentReads = 64 // of small objects and indexes
	concurrentScans = 16 // of listings and of objects that may be large
)

// listSegments returns the segments whose fire times are on a day.
func (a *Archive) listSegments(ctx context.Context, day string) ([]segment, error) {
	var all []segment
	for o, err := range a.objects.walk(ctx, segmentsFolder+"/"+day) {
		if err != nil {
			return nil, err
		}
		if s, ok := parseSegment(o.key); ok {
			all = append(all, s)
		}
	}
	return all, nil
}

// readIndex passes each entry of a segment's index to visit.
func (a *Archive) readIndex(ctx context.Context, s *segment, visit func(runID, chunk)) error {
	compressed, err := a.objects.get(ctx, s.key(), span{size: s.indexSize})
	if err != nil {
		return err
	}
	return a.decodeIndex(s, compressed, visit)
}

func (a *Archive) decodeIndex(s *segment, compressed []byte, visit func(runID, chunk)) error {
	entries, err := a.decoder().DecodeAll(compressed, nil)
	if err == nil {
		err = s.decodeIndex(entries, visit)
	}
	if err != nil {
		return a.corrupt(s.key(), err)
	}
	return nil
}

// packedChunks returns the chunks of a run that are in segments.
func (a *Archive) packedChunks(ctx context.Context, run runID) ([]chunk, error) {
	segments, err := a.listSegments(ctx, run.day().Format(dayLayout))
	if err != nil {
		return nil, err
	}
	segments = slices.DeleteFunc(segments, func(s segment) bool { return !s.mayHold(run) })
	load := func(ctx context.Context, s segment) ([]chunk, error) {
		lookup := indexLookup{segment: s.key(), run: run}
		found, cached := a.indexes.get(lookup)
		if cached {
			return found, nil
		}
		err := a.readIndex(ctx, &s, func(of runID, c chunk) {
			if of == run {
				found = append(found, c)
			}
		})
		if err == nil {
			a.indexes.put(lookup, found)
		}
		return found, err
	}
	var all []chunk
	for found, err := range prefetch(ctx, each(segments), atOnce[segment](concurrentReads), load) {
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// latestPackedFire returns the latest fire time of a job that has chunks in a segment, or known if
// that is later.
func (a *Archive) latestPackedFire(ctx context.Context, job jobHash, known time.Time) (time.Time, error) {
	days, err := a.objects.folders(ctx, segmentsFolder)
	if err != nil {
		return known, err
	}
	days = slices.DeleteFunc(days, func(day string) bool { return day < known.UTC().Format(dayLayout) })
	slices.Reverse(days)
	for segments, err := range prefetch(ctx, each(days), atOnce[string](concurrentScans), a.listSegments) {
		if err != nil {
			return known, err
		}
		latest, err := a.latestFireIn(ctx, segments, job)
		if err != nil || latest.After(known) {
			return latest, err
		}
	}
	return known, nil
}

// latestFireIn returns the latest fire time of a job in the segments of one day, or zero.
func (a *Archive) latestFireIn(ctx context.Context, segments []segment, job jobHash) (latest time.Time, err error) {
	segments = slices.DeleteFunc(segments, func(s segment) bool { return !s.shards.has(runID{job: job}.shard()) })
	slices.SortFunc(segments, func(a, b segment) int { return cmp.Compare(b.last, a.last) })
	load := func(ctx context.Context, s segment) (last time.Time, err error) {
		err = a.readIndex(ctx, &s, func(run runID, _ chunk) {
			if run.job == job {
				last = run.fireTime() // the index is sorted
			}
		})
		return last, err
	}
	for last, err := range prefetch(ctx, each(segments), atOnce[segment](concurrentScans), load) {
		if err != nil {
			return time.Time{}, err
		}
		latest = explain.Later(last, latest)
		segments = segments[1:]
		if len(segments) > 0 && segments[0].day.UnixMicro()+segments[0].last <= latest.UnixMicro() {
			break
		}
	}
	return latest, nil
}

// loadSegment reads all chunks of a segment.
func (a *Archive) loadSegment(ctx context.Context, key string) ([]packedChunk, error) {
	s, _ := parseSegment(key)
	data, err := a.objects.get(ctx, key, span{})
	if err != nil {
		return nil, err
	}
	var runs []runID
	var chunks []chunk
	err = a.decodeIndex(&s, data[:min(s.indexSize, int64(len(data)))], func(run runID, c chunk) {
		runs = append(runs, run)
		chunks = append(chunks, c)
	})
	if err != nil {
		return nil, err
	}
	loaded, err := a.extract(chunks, data, 0)
	packed := make([]packedChunk, len(loaded))
	for i := range loaded {
		packed[i] = packedChunk{loadedChunk: loaded[i], run: runs[i]}
	}
	return packed, err
}

// loadPacked reads consecutive chunks of one segment with one request.
func (a *Archive) loadPacked(ctx context.Context, chunks []chunk) ([]loadedChunk, error) {
	first := chunks[0].at
	last := chunks[len(chunks)-1].at
	data, err := a.objects.get(ctx, first.segment, span{offset: first.frame.offset, size: last.frame.end() - first.frame.offset})
	if err != nil {
		return nil, err
	}
	return a.extract(chunks, data, first.frame.offset)
}

var errShortSegment = errors.New("it is shorter than its index says")

// extract decompresses chunks from data, which is the part of their segment that begins at start.
func (a *Archive) extract(chunks []chunk, data []byte, start int64) ([]loadedChunk, error) {
	loaded := make([]loadedChunk, len(chunks))
	var frame span
	var output []byte
	for i, c := range chunks {
		if c.at.frame != frame {
			frame = c.at.frame
			if frame.offset < start || frame.end()-start > int64(len(data)) {
				return nil, a.corrupt(c.at.segment, errShortSegment)
			}
			var err error
			output, err = a.decoder().DecodeAll(data[frame.offset-start:frame.end()-start], nil)
			if err != nil {
				return nil, a.corrupt(c.at.segment, err)
			}
		}
		end := c.at.skip + c.size
		if end > int64(len(output)) {
			return nil, a.corrupt(c.at.segment, errShortSegment)
		}
		loaded[i] = loadedChunk{chunk: c, data: output[c.at.skip:end:end]}
	}
	return loaded, nil
}

// maxCached limits the lookups and chunks in an indexCache.
const maxCached = 50_000

// An indexCache remembers which chunks of a run are in a segment, because each page of a log needs
// the positions of all its chunks. Segments are immutable, so a result never becomes stale.
type indexCache struct {
	mu     sync.Mutex
	chunks map[indexLookup][]chunk
	size   int
}

type indexLookup struct {
	segment string
	run     runID
}

func (c *indexCache) get(lookup indexLookup) (chunks []chunk, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	chunks, ok = c.chunks[lookup]
	return chunks, ok
}

func (c *indexCache) put(lookup indexLookup, chunks []chunk) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chunks == nil || c.size > maxCached {
		c.chunks = map[indexLookup][]chunk{}
		c.size = 0
	}
	c.chunks[lookup] = chunks
	c.size += 1 + len(chunks)
}
