package archive

import (
	"context"
	"fmt"
	"iter"
)

// prefetchSize is how many bytes of output are loaded ahead of the reader.
const prefetchSize = 8 << 20

// A loadedChunk is a chunk with its output.
type loadedChunk struct {
	chunk

	data     []byte
	requests int // set by contents: the requests for this chunk and the chunks before it
}

// contents returns some chunks of a log in order, with their output. It loads ahead, so that many
// small chunks take little longer than one.
func (a *Archive) contents(ctx context.Context, log *Log, chunks []chunk) iter.Seq2[loadedChunk, error] {
	folder := idOfRun(log.Job, log.Fire).folder()
	share := func(group []chunk) float64 {
		size := group[len(group)-1].end() - group[0].offset
		return max(1.0/concurrentReads, float64(size)/prefetchSize)
	}
	load := func(ctx context.Context, group []chunk) ([]loadedChunk, error) {
		if group[0].at.segment != "" {
			return a.loadPacked(ctx, group)
		}
		return a.loadObjectChunk(ctx, folder, &group[0])
	}
	return func(yield func(loadedChunk, error) bool) {
		requests := 0
		for group, err := range prefetch(ctx, groupByRequest(chunks), share, load) {
			if err != nil {
				yield(loadedChunk{}, err)
				return
			}
			requests++
			for i := range group {
				group[i].requests = requests
				if !yield(group[i], nil) {
					return
				}
			}
		}
	}
}

// groupByRequest splits chunks into groups that one request can read: an object, or up to about
// chunkSize bytes from one segment.
func groupByRequest(chunks []chunk) iter.Seq2[[]chunk, error] {
	return func(yield func([]chunk, error) bool) {
		for rest := chunks; len(rest) > 0; {
			in := rest[0].at.segment
			n := 1
			for in != "" && n < len(rest) && rest[n].at.segment == in && rest[n].offset-rest[0].offset < chunkSize {
				n++
			}
			if !yield(rest[:n], nil) {
				return
			}
			rest = rest[n:]
		}
	}
}

func (a *Archive) loadObjectChunk(ctx context.Context, folder string, c *chunk) ([]loadedChunk, error) {
	key := folder + "/" + c.name()
	data, err := a.load(ctx, key)
	if err != nil {
		return nil, err
	}
	if int64(len(data)) != c.size {
		return nil, a.corrupt(key, fmt.Errorf("it has %d bytes", len(data)))
	}
	return []loadedChunk{{chunk: *c, data: data}}, nil
}
