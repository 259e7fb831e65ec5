package table

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/belfry-io/belfry/backend/internal/pack"
)

// A snapshot is a sequence of frames. Each frame is a varint length followed by that many bytes,
// and an empty frame ends a section. The snapshot ends with a 4-byte little-endian CRC-32C of all
// preceding bytes.

var castagnoli = crc32.MakeTable(crc32.Castagnoli) //nolint:gochecknoglobals // constant

// A frameWriter buffers frames until flush is called.
type frameWriter struct {
	w        io.Writer
	n        int64 // bytes written
	checksum uint32
	buf      []byte
	scratch  []byte
}

// begin buffers the format byte that precedes the first frame.
func (f *frameWriter) begin(format byte) { f.buf = append(f.buf, format) }

// body returns an empty scratch buffer for building the next frame.
func (f *frameWriter) body() []byte { return f.scratch[:0] }

// add buffers a frame that was built in the slice returned by body.
func (f *frameWriter) add(body []byte) {
	f.scratch = body
	f.buf = pack.AppendBytes(f.buf, body)
}

// endSection buffers the empty frame that ends a section.
func (f *frameWriter) endSection() { f.buf = append(f.buf, 0) }

// flush writes the buffered frames.
func (f *frameWriter) flush() error {
	f.checksum = crc32.Update(f.checksum, castagnoli, f.buf)
	return f.write()
}

// end writes the buffered frames and the checksum.
func (f *frameWriter) end() error {
	f.checksum = crc32.Update(f.checksum, castagnoli, f.buf)
	f.buf = binary.LittleEndian.AppendUint32(f.buf, f.checksum)
	return f.write()
}

func (f *frameWriter) write() error {
	n, err := f.w.Write(f.buf)
	f.n += int64(n)
	f.buf = f.buf[:0]
	return err
}

// A frameReader reads frames.
type frameReader struct {
	r        io.Reader
	buf      []byte
	from, to int    // bounds of the unconsumed bytes in buf
	checksum uint32 // covers the bytes already discarded from buf
}

func newFrameReader(r io.Reader) *frameReader { return &frameReader{r: r, buf: make([]byte, 64<<10)} }

// fill reads until n unconsumed bytes are buffered. The buffer grows only as data arrives, so a
// corrupt length cannot cause a large allocation.
func (f *frameReader) fill(n int) error {
	if f.to-f.from >= n {
		return nil
	}
	f.discard()
	for f.to < n {
		if f.to == len(f.buf) {
			f.buf = append(f.buf, make([]byte, len(f.buf))...)
		}
		got, err := io.ReadAtLeast(f.r, f.buf[f.to:], 1)
		f.to += got
		if errors.Is(err, io.EOF) {
			return ErrCorrupt
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// discard adds the consumed bytes to the checksum and removes them from the buffer.
func (f *frameReader) discard() {
	f.checksum = crc32.Update(f.checksum, castagnoli, f.buf[:f.from])
	f.to = copy(f.buf, f.buf[f.from:f.to])
	f.from = 0
}

// bytes reads n bytes. The result is valid until the next read.
func (f *frameReader) bytes(n int) ([]byte, error) {
	if err := f.fill(n); err != nil {
		return nil, err
	}
	f.from += n
	return f.buf[f.from-n : f.from : f.from], nil
}

// maxFrame is the frame size limit. It exceeds the size of the largest record with a full history.
const maxFrame = 16 << 20

// next reads a frame, which is valid until the next read. An empty frame marks the end of a
// section.
func (f *frameReader) next() ([]byte, error) {
	n, err := f.length()
	if err != nil {
		return nil, err
	}
	if n > maxFrame {
		return nil, ErrCorrupt
	}
	return f.bytes(int(n))
}

// length reads the length of a frame.
func (f *frameReader) length() (uint64, error) {
	var n uint64
	for shift := 0; shift < 35; shift += 7 {
		b, err := f.bytes(1)
		if err != nil {
			return 0, err
		}
		n |= uint64(b[0]&0x7f) << shift
		if b[0] < 0x80 {
			return n, nil
		}
	}
	return 0, ErrCorrupt
}

// end verifies the checksum and that no data follows it.
func (f *frameReader) end() error {
	f.discard()
	sum := f.checksum
	b, err := f.bytes(4)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(b) != sum {
		return ErrCorrupt
	}
	switch err := f.fill(1); {
	case errors.Is(err, ErrCorrupt): // EOF, as expected
		return nil
	case err != nil:
		return err
	}
	return ErrCorrupt
}
