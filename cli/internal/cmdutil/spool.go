package cmdutil

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/belfry-io/belfry/cli/internal/output"
)

// spoolMemory is the number of bytes that a Spool keeps in memory.
const spoolMemory = 1 << 20

// A Spool holds any amount of data in constant memory. Data beyond spoolMemory goes to a temporary
// file that only the user can read. The zero value is ready to use, and the caller must call Close.
type Spool struct {
	held    []byte
	file    *os.File
	size    int64 // bytes in file
	removed bool
}

func (s *Spool) Write(p []byte) (int, error) {
	if s.held = append(s.held, p...); len(s.held) <= spoolMemory {
		return len(p), nil
	}
	if err := s.flush(); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (s *Spool) flush() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "belfry-"); err == nil {
			s.removed = os.Remove(s.file.Name()) == nil // on Unix, even a killed process then leaves no file
		}
	}
	if err == nil {
		_, err = s.file.Write(s.held)
	}
	if err != nil {
		return fmt.Errorf("write a temporary file: %w; set TMPDIR to a writable directory with free space", err)
	}
	s.size, s.held = s.size+int64(len(s.held)), s.held[:0]
	return nil
}

// Len returns the number of bytes that have been written.
func (s *Spool) Len() int64 { return s.size + int64(len(s.held)) }

// Reader returns a reader of everything that has been written.
func (s *Spool) Reader() (io.ReadSeeker, error) {
	if s.file == nil {
		return bytes.NewReader(s.held), nil
	}
	if err := s.flush(); err != nil {
		return nil, err
	}
	return io.NewSectionReader(s.file, 0, s.size), nil
}

// Close removes the temporary file.
func (s *Spool) Close() {
	if s.file == nil {
		return
	}
	if _ = s.file.Close(); !s.removed { // the data is no longer needed
		_ = os.Remove(s.file.Name())
	}
}

// An IDList holds any number of job IDs in constant memory. It lets a command change exactly the
// jobs that the user confirmed. The zero value is ready to use, and the caller must call Close.
type IDList struct {
	Len   int
	First []string // the first few IDs

	spool Spool
}

// Add appends an ID.
func (l *IDList) Add(id string) error {
	if l.Len++; l.Len <= output.MaxNamed {
		l.First = append(l.First, id)
	}
	_, err := io.WriteString(&l.spool, id+"\n") // a key cannot contain a newline
	return err
}

// String returns the first few IDs and the number of omitted IDs.
func (l *IDList) String() string { return output.FirstOf(l.First, l.Len) }

// Pages returns an iterator over the IDs, in pages of the given size.
func (l *IDList) Pages(size int) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		r, err := l.spool.Reader()
		if err != nil {
			yield(nil, err)
			return
		}
		var page []string
		lines := bufio.NewReader(r)
		for left := l.Len; left > 0; left-- {
			line, err := lines.ReadString('\n')
			if err != nil {
				yield(nil, fmt.Errorf("read a temporary file: %w", err))
				return
			}
			if page = append(page, line[:len(line)-1]); len(page) == size || left == 1 {
				if !yield(page, nil) {
					return
				}
				page = nil
			}
		}
	}
}

// Close releases the list's temporary file.
func (l *IDList) Close() { l.spool.Close() }
