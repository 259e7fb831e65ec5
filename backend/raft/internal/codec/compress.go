package codec

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/klauspost/compress/s2"

	"github.com/belfry-io/belfry/core"
)

// The body of a KindBatch entry is a batch compressed as one S2 block. The states in a batch are
// similar, so it shrinks to about a sixth of its size. Without compression, writing and sending
// these bytes would be most of the cost of an entry.

// MaxBatchBytes is the maximum size of a batch before compression. Clients split batches at 1 MiB,
// and the largest valid operation takes less than half of this limit.
const MaxBatchBytes = 8 << 20

// bufferPool holds the buffers that are used to encode and compress batches.
var bufferPool = sync.Pool{New: func() any { return new([]byte) }} //nolint:gochecknoglobals // holds only reusable memory

// CompressBatch returns the body of a KindBatch entry for ops.
func CompressBatch(known Position, ops []core.Op) []byte {
	buf := bufferPool.Get().(*[]byte) //nolint:forcetypeassert // the pool holds only this type
	defer bufferPool.Put(buf)
	*buf = appendBatch((*buf)[:0], known, ops)
	out := bufferPool.Get().(*[]byte) //nolint:forcetypeassert // the pool holds only this type
	defer bufferPool.Put(out)
	// s2 needs a worst-case buffer, about six times the result.
	*out = s2.Encode((*out)[:cap(*out)], *buf) //nolint:staticcheck // S2 is part of the log format
	return bytes.Clone(*out)
}

// Decompress decompresses the body of a KindBatch entry. It reuses buf if buf is large enough.
func Decompress(buf, body []byte) ([]byte, error) {
	n, err := s2.DecodedLen(body)
	if err != nil || n > MaxBatchBytes {
		return nil, fmt.Errorf("the compressed batch declares an invalid length (%d bytes): %w", n, ErrCorrupt)
	}
	b, err := s2.Decode(buf[:cap(buf)], body)
	if err != nil {
		return nil, fmt.Errorf("batch: %w: %w", ErrCorrupt, err)
	}
	return b, nil
}

// DecompressedLen returns the size of the batch in a valid body of a KindBatch entry.
func DecompressedLen(body []byte) int {
	n, _ := s2.DecodedLen(body) // 0 for an invalid body
	return n
}

// CheckCompressedBatch returns an error if the FSM could not decode body as a KindBatch entry.
func CheckCompressedBatch(body []byte) error {
	buf := bufferPool.Get().(*[]byte) //nolint:forcetypeassert // the pool holds only this type
	defer bufferPool.Put(buf)
	b, err := Decompress(*buf, body)
	if err != nil {
		return err
	}
	*buf = b
	return checkBatch(b)
}

// DecodeCompressedBatch decodes a body that [CompressBatch] returned.
func DecodeCompressedBatch(body []byte) (Position, []core.Op, error) {
	b, err := Decompress(nil, body)
	if err != nil {
		return Position{}, nil, err
	}
	return DecodeBatch(nil, b)
}
