package transfer

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// A reader reads a backup file.
type reader struct {
	header header

	file     *fileReader
	decoder  *zstd.Decoder
	stream   *bufio.Reader
	checksum hash.Hash
}

// A fileReader remembers an I/O error, so that it is not mistaken for corruption.
type fileReader struct {
	io.Reader

	err error
}

func (f *fileReader) Read(b []byte) (int, error) {
	n, err := f.Reader.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		f.err = err
	}
	return n, err
}

func newReader(r io.Reader) (*reader, error) {
	in := &reader{file: &fileReader{Reader: r}, checksum: sha256.New()}
	file := bufio.NewReader(in.file)
	line, _ := file.ReadSlice('\n')
	if in.file.err != nil {
		return nil, in.explain(in.file.err)
	}
	if err := checkFirstLine(string(line)); err != nil {
		return nil, err
	}
	var err error
	if in.decoder, err = zstd.NewReader(file, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window)); err != nil {
		return nil, in.explain(err)
	}
	in.stream = bufio.NewReader(in.decoder)
	text, err := in.frame()
	if err == nil {
		err = json.Unmarshal(text, &in.header)
	}
	if err != nil {
		in.release()
		return nil, in.explain(err)
	}
	return in, nil
}

func checkFirstLine(line string) error {
	text, ok := strings.CutPrefix(line, magic)
	v, err := strconv.Atoi(strings.TrimSuffix(text, "\n"))
	switch {
	case line == "":
		return invalid("the file is empty", "use a file that belfry backup has written")
	case ok && strings.HasSuffix(text, "\r\n"):
		return invalid("the line endings of the file have been converted", "copy the original again in binary mode")
	case !ok || err != nil || v < 1:
		return invalid("the file is not a belfry backup", "for a job file, use belfry job import; for a Raft snapshot, use belfry raft recover")
	case v > version:
		return fmt.Errorf("the backup has format version %d, but this program supports only version %d and earlier; upgrade belfry: %w", v, version, core.ErrFormat)
	}
	return nil
}

func invalid(problem, remedy string) error {
	return &core.FieldError{Field: "file", Problem: problem, Remedy: remedy}
}

func (r *reader) release() { r.decoder.Close() }

// items yields the items, and then an error unless the end of the file is intact.
func (r *reader) items(yield func(admintype.Item, error) bool) {
	for {
		var it admintype.Item
		data, err := r.frame()
		switch {
		case err != nil:
		case len(data) == 0:
			if err = r.end(); err == nil {
				return
			}
		default:
			it, err = decodeItem(data)
		}
		if err != nil {
			yield(admintype.Item{}, r.explain(err))
			return
		}
		if !yield(it, nil) {
			return
		}
	}
}

func (r *reader) frame() ([]byte, error) {
	n, err := binary.ReadUvarint(r.stream)
	if err != nil {
		return nil, err
	}
	if n > maxFrame {
		return nil, errItem
	}
	data := make([]byte, n)
	_, err = io.ReadFull(r.stream, data)
	r.checksum.Write(binary.AppendUvarint(nil, n))
	r.checksum.Write(data)
	return data, err
}

// end verifies the checksum, and that nothing follows it.
func (r *reader) end() error {
	sum, err := io.ReadAll(io.LimitReader(r.stream, sha256.Size+1))
	switch {
	case len(sum) > sha256.Size, len(sum) == sha256.Size && errors.Is(err, zstd.ErrMagicMismatch):
		return errors.New("other data follows the end of the backup")
	case err != nil:
		return err
	case !bytes.Equal(sum, r.checksum.Sum(nil)):
		return errors.New("the checksum does not match")
	}
	return nil
}

// explain converts an error of the decoder into an error for the user.
func (r *reader) explain(err error) error {
	const remedy = "nothing was changed; use an intact copy or an earlier backup"
	switch {
	case r.file.err != nil:
		return fmt.Errorf("read the backup: %w", r.file.err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return invalid("the file is truncated", remedy)
	}
	return invalid(fmt.Sprintf("the file is corrupt (%v)", err), remedy)
}
