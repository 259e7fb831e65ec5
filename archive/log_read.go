package archive

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"path"
	"slices"
	"time"
)

const bytesPerPage = 4 << 20

// An index lists the chunks of one log in order.
type index struct {
	Log

	chunks []chunk
}

// Log implements [Reader].
func (a *Archive) Log(ctx context.Context, q LogQuery) (Log, error) {
	x, err := a.index(ctx, q)
	return x.Log, err
}

func (a *Archive) index(ctx context.Context, q LogQuery) (x index, err error) {
	if q.Fire.IsZero() {
		fires, err := a.objects.folders(ctx, jobFolder(q.Job))
		if err != nil {
			return x, err
		}
		if len(fires) == 0 {
			return x, ErrNoLog
		}
		q.Fire, _ = time.Parse(fireLayout, fires[len(fires)-1]) // a foreign folder yields ErrNoLog below
	}
	var all []chunk
	for o, err := range a.objects.walk(ctx, runFolder(q.Job, q.Fire)) {
		if err != nil {
			return x, err
		}
		if c, ok := parseChunk(path.Base(o.key)); ok {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b chunk) int {
		return cmp.Or(cmp.Compare(a.attempt, b.attempt), cmp.Compare(a.token, b.token), cmp.Compare(a.offset, b.offset), cmp.Compare(a.size, b.size))
	})
	var last *chunk
	for i := range all {
		if x.Attempts = append(x.Attempts, all[i].attempt); q.Attempt == 0 || all[i].attempt == q.Attempt {
			last = &all[i]
		}
	}
	if last == nil {
		return index{}, ErrNoLog
	}
	x.Job, x.Fire, x.Attempt, x.Attempts = q.Job, q.Fire.UTC(), last.attempt, slices.Clone(slices.Compact(x.Attempts))
	for _, c := range all {
		if c.attempt == last.attempt && c.token == last.token && c.offset >= x.Size {
			x.add(c)
		}
	}
	if last.flags&flagMidLine != 0 {
		x.Lines++
	}
	return x, nil
}

func (x *index) add(c chunk) {
	if c.offset > x.Size {
		x.Gaps = append(x.Gaps, Gap{Offset: x.Size, Size: c.offset - x.Size, Line: x.Lines + 1})
	}
	x.Size, x.Lines, x.Complete = c.end(), c.line+c.lines, c.flags&flagFinal != 0
	if c.size > 0 {
		x.chunks = append(x.chunks, c)
	}
}

func (a *Archive) loadChunk(ctx context.Context, x *index, c *chunk) ([]byte, error) {
	key := runFolder(x.Job, x.Fire) + "/" + c.name()
	data, err := a.load(ctx, key)
	if err == nil && int64(len(data)) != c.size {
		return nil, a.corrupt(key, fmt.Errorf("it has %d bytes", len(data)))
	}
	return data, err
}

// A loadedChunk is a chunk with its output.
type loadedChunk struct {
	chunk

	data []byte
}

// contents returns the chunks of a log in order, from the chunk with the index first.
func (a *Archive) contents(ctx context.Context, x *index, first int) iter.Seq2[loadedChunk, error] {
	return func(yield func(loadedChunk, error) bool) {
		for _, c := range x.chunks[first:] {
			data, err := a.loadChunk(ctx, x, &c)
			if !yield(loadedChunk{c, data}, err) || err != nil {
				return
			}
		}
	}
}

// maxLoads limits the objects that one page reads. A slow job produces many small chunks.
const maxLoads = 256

// Bytes implements [Reader].
func (a *Archive) Bytes(ctx context.Context, q BytesQuery) (BytesPage, error) {
	x, err := a.index(ctx, q.LogQuery)
	if err != nil {
		return BytesPage{}, err
	}
	page, loads := BytesPage{Offset: max(q.Offset, 0)}, 0
	for _, c := range x.chunks {
		at := page.Offset + int64(len(page.Data))
		if c.end() <= at {
			continue
		}
		if loads > 0 && c.offset > at || len(page.Data) >= bytesPerPage || loads == maxLoads {
			break
		}
		data, err := a.loadChunk(ctx, &x, &c)
		if err != nil {
			return BytesPage{}, err
		}
		if loads++; c.offset > at {
			page.Offset, at = c.offset, c.offset
		}
		page.Data = append(page.Data, data[at-c.offset:]...)
	}
	return page, nil
}

// Lines implements [Reader].
func (a *Archive) Lines(ctx context.Context, q LinesQuery) (LinesPage, error) {
	x, err := a.index(ctx, q.LogQuery)
	if err != nil {
		return LinesPage{}, err
	}
	return a.lines(ctx, &x, &q)
}
