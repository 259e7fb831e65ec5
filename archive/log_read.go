package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync"
	"time"
)

const (
	bytesPerPage    = 4 << 20
	requestsPerPage = 512 // a slow job's log can consist of many small objects
)

// An index lists the chunks of one log in order.
type index struct {
	Log

	chunks   []chunk
	newlines int64 // in the output so far
}

// readAttempts is how often a read starts again because compaction or expiry has deleted an object
// after it was listed.
const readAttempts = 5

// readLog passes the index of the selected log to read.
func readLog[T any](ctx context.Context, a *Archive, q LogQuery, read func(*index) (T, error)) (result T, err error) {
	for range readAttempts {
		var x *index
		x, err = a.index(ctx, q)
		if err == nil {
			result, err = read(x)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return result, err
}

// Log implements [Reader].
func (a *Archive) Log(ctx context.Context, q LogQuery) (Log, error) {
	return readLog(ctx, a, q, func(x *index) (Log, error) { return x.Log, nil })
}

// latestFire returns the fire time of a job's latest run that has a log.
func (a *Archive) latestFire(ctx context.Context, job jobHash) (latest time.Time, err error) {
	fires, err := a.objects.folders(ctx, job.folder())
	if err != nil {
		return latest, err
	}
	if len(fires) > 0 {
		latest, _ = time.Parse(fireLayout, fires[len(fires)-1]) // a foreign folder yields zero
	}
	latest, err = a.latestPackedFire(ctx, job, latest)
	if err == nil && latest.IsZero() {
		err = ErrNoLog
	}
	return latest, err
}

// chunksOf returns the sorted chunks of all attempts of a run.
func (a *Archive) chunksOf(ctx context.Context, run runID) ([]chunk, error) {
	sources := []func(context.Context, runID) ([]chunk, error){a.objectChunks, a.packedChunks}
	found := make([][]chunk, len(sources))
	errs := make([]error, len(sources))
	var listing sync.WaitGroup
	for i, source := range sources {
		listing.Go(func() { found[i], errs[i] = source(ctx, run) })
	}
	listing.Wait()
	all := slices.Concat(found...)
	slices.SortStableFunc(all, compareChunks)
	return all, cmp.Or(errs...)
}

// objectChunks returns the chunks of a run that are objects.
func (a *Archive) objectChunks(ctx context.Context, run runID) ([]chunk, error) {
	var all []chunk
	for o, err := range a.objects.walk(ctx, run.folder()) {
		if err != nil {
			return nil, err
		}
		if c, ok := parseChunk(path.Base(o.key)); ok {
			all = append(all, c)
		}
	}
	return all, nil
}

func (a *Archive) index(ctx context.Context, q LogQuery) (x *index, err error) {
	if q.Fire.IsZero() {
		q.Fire, err = a.latestFire(ctx, hashOf(q.Job))
		if err != nil {
			return nil, err
		}
	}
	all, err := a.chunksOf(ctx, idOfRun(q.Job, q.Fire))
	if err != nil {
		return nil, err
	}
	var last *chunk
	var attempts []int
	for i := range all {
		if i == 0 || all[i].attempt != all[i-1].attempt {
			attempts = append(attempts, all[i].attempt)
		}
		if q.Attempt == 0 || all[i].attempt == q.Attempt {
			last = &all[i]
		}
	}
	if last == nil {
		return nil, ErrNoLog
	}
	x = &index{Job: q.Job, Fire: q.Fire.UTC(), Attempt: last.attempt, Attempts: attempts}
	selected := func(c chunk) bool { return c.attempt == last.attempt && c.token == last.token }
	for _, c := range all {
		if selected(c) {
			x.Redraws = max(x.Redraws, c.motion().reach)
		}
	}
	for _, c := range all {
		if selected(c) && c.offset >= x.Size {
			x.add(c)
		}
	}
	if last.flags&flagMidLine != 0 {
		x.Lines++
	}
	return x, nil
}

func (x *index) add(c chunk) {
	missing := c.line - x.newlines
	if c.offset > x.Size {
		x.Gaps = append(x.Gaps, Gap{Offset: x.Size, Size: c.offset - x.Size, Line: x.Lines + 1})
		if x.Redraws > 0 && c.size > 0 { // lines that are redrawn after the gap need numbers of their own
			missing = max(missing, int64(c.motion().at.Top)+1)
		}
	}
	c.first = x.Lines + missing + 1
	c.last = c.first + c.lines - c.motion().reused
	x.newlines = c.line + c.lines
	x.Size = c.end()
	x.Lines = c.last - 1
	x.Complete = c.flags&flagFinal != 0
	if c.size > 0 {
		x.chunks = append(x.chunks, c)
	}
}

// Bytes implements [Reader].
func (a *Archive) Bytes(ctx context.Context, q BytesQuery) (BytesPage, error) {
	return readLog(ctx, a, q.LogQuery, func(x *index) (BytesPage, error) { return a.bytes(ctx, x, max(q.Offset, 0)) })
}

func (a *Archive) bytes(ctx context.Context, x *index, offset int64) (BytesPage, error) {
	first := slices.IndexFunc(x.chunks, func(c chunk) bool { return c.end() > offset })
	if first < 0 {
		return BytesPage{Offset: offset}, nil
	}
	page := BytesPage{Offset: max(offset, x.chunks[first].offset)}
	end := first + 1
	for end < len(x.chunks) && x.chunks[end].offset == x.chunks[end-1].end() && x.chunks[end].offset-page.Offset < bytesPerPage {
		end++
	}
	for c, err := range a.contents(ctx, &x.Log, x.chunks[first:end]) {
		if err != nil {
			return BytesPage{}, err
		}
		page.Data = append(page.Data, c.data[max(0, page.Offset-c.offset):]...)
		if c.requests >= requestsPerPage {
			break
		}
	}
	return page, nil
}

// Lines implements [Reader].
func (a *Archive) Lines(ctx context.Context, q LinesQuery) (LinesPage, error) {
	return readLog(ctx, a, q.LogQuery, func(x *index) (LinesPage, error) { return a.lines(ctx, x, &q) })
}
