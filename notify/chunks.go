package notify

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A state that is too large for one record is stored in immutable chunks. The chunks are written
// first. The compare-and-set of the state record, which lists them, then commits the whole state.

const chunkPrefix = admintype.NotifierKey + "/chunk/"

// chunksOf returns the key prefix of chunks that were written to replace the given version of the
// state record. The prefixes sort by version.
func chunksOf(base uint64) string { return fmt.Sprintf("%s%020d/", chunkPrefix, base) }

// writeChunks stores an encoded state and returns the keys of its chunks.
func (n *Notifier) writeChunks(ctx context.Context, base uint64, data []byte) ([]string, error) {
	var keys []string
	for chunk := range slices.Chunk(data, core.MaxSpec) {
		k := fmt.Sprintf("%s%x", chunksOf(base), sha256.Sum256(chunk))
		_, err := n.apply(ctx, core.Op{Old: core.Record{Key: k}, New: core.Record{Key: k, Spec: chunk}})
		if err != nil && !errors.Is(err, core.ErrConflict) { // an existing chunk has the same content
			return nil, err
		}
		keys = append(keys, k)
	}
	return keys, nil
}

// readChunks replaces the list of chunks in m with the state that they hold.
func (n *Notifier) readChunks(ctx context.Context, m *state) error {
	var data []byte
	for _, k := range m.Chunks {
		recs, err := n.store.Get(ctx, core.GetQuery{Keys: []string{k}, Spec: true})
		if err != nil {
			return err
		}
		if recs[0].Version == 0 {
			return fmt.Errorf("%w (chunk %s is missing): %w", errChunkMissing, k, core.ErrConflict)
		}
		data = append(data, recs[0].Spec...)
	}
	m.Chunks = nil
	return m.decode(data)
}

var errChunkMissing = errors.New("the notification state changed while it was being read")

// chunksLost reports whether the state record still lists chunks that do not exist. A backup can hold
// such a record, because it reads the record and its chunks at different times. The notifier then
// starts with an empty state and reports the current problems again.
func (n *Notifier) chunksLost(ctx context.Context, m *state) bool {
	const staleReads = 2 * time.Second // see core.Store
	if !ctxtime.Sleep(ctx, staleReads) {
		return false
	}
	recs, err := n.store.Get(ctx, core.GetQuery{Keys: []string{admintype.NotifierKey}})
	return err == nil && recs[0].Version == m.record.Version && errors.Is(n.readChunks(ctx, &state{Chunks: m.Chunks}), errChunkMissing)
}

// pruneChunks deletes unused chunks after version base of the state record was replaced. Chunks of
// later versions stay, because another pod may be about to commit them. A failure must not hold up
// delivery, and the next write tries again.
func (n *Notifier) pruneChunks(ctx context.Context, base uint64, used []string) {
	recs, err := n.store.List(ctx, core.ListQuery{Prefix: chunkPrefix, Limit: core.MaxBatch})
	if err != nil {
		return
	}
	for _, rec := range recs {
		if rec.Key < chunksOf(base+1) && !slices.Contains(used, rec.Key) {
			_, _ = n.apply(ctx, core.Op{Old: rec, Delete: true})
		}
	}
}
