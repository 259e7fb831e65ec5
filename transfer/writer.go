package transfer

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/belfry-io/belfry/core/admintype"
)

// A writer writes a backup file.
type writer struct {
	stream   *zstd.Encoder
	checksum hash.Hash
	buffer   []byte
}

func newWriter(w io.Writer, h header) (*writer, error) {
	if _, err := fmt.Fprintf(w, "%s%d\n", magic, version); err != nil {
		return nil, writeError(err)
	}
	stream, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return nil, writeError(err)
	}
	out := &writer{stream: stream, checksum: sha256.New()}
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	err = out.frame(text)
	return out, err
}

// window is the size of the compression window. It bounds the memory of both writer and reader.
const window = 4 << 20

func (w *writer) write(it *admintype.Item) error {
	w.buffer = appendItem(w.buffer[:0], it)
	return w.frame(w.buffer)
}

func (w *writer) frame(data []byte) error {
	for _, part := range [][]byte{binary.AppendUvarint(nil, uint64(len(data))), data} {
		w.checksum.Write(part)
		if _, err := w.stream.Write(part); err != nil {
			return writeError(err)
		}
	}
	return nil
}

// finish writes the end of the file.
func (w *writer) finish() error {
	if err := w.frame(nil); err != nil {
		return err
	}
	if _, err := w.stream.Write(w.checksum.Sum(nil)); err != nil {
		return writeError(err)
	}
	return writeError(w.stream.Close())
}

// release frees the encoder without writing anything.
func (w *writer) release() { w.stream.Reset(io.Discard) }

func writeError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("write the file: %w", err)
}
