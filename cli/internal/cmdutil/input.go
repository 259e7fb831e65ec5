package cmdutil

import (
	"fmt"
	"io"
	"os"

	"github.com/belfry-io/belfry/internal/base/textfile"
)

// OpenInput opens the named file, or standard input for "-". Call done after reading.
func (env *Env) OpenInput(name string) (in io.Reader, done func(), err error) {
	if name == "-" {
		return env.Stdin, func() {}, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, nil, err
	}
	return f, func() { _ = f.Close() }, nil // the file is only read
}

// ReadInput reads a file, or standard input if name is "-".
func (env *Env) ReadInput(name string, limit int64) ([]byte, error) {
	in, done, err := env.OpenInput(name)
	if err != nil {
		return nil, err
	}
	defer done()
	data, err := textfile.ReadAll(in, limit)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", DisplayName(name), err)
	}
	return data, nil
}

// DisplayName returns the name to use for a file in messages. For "-" it returns "standard input".
func DisplayName(file string) string {
	if file == "-" {
		return "standard input"
	}
	return file
}

// A ReplayInput is input that a command reads twice in constant memory, so that it can check
// everything before it changes anything. Input that is not a regular file is copied to a [Spool].
type ReplayInput struct {
	in      io.Reader
	opened  *os.File // nil for standard input
	regular bool
	size    int64 // bytes read so far
	spool   Spool
}

// OpenReplayInput opens a file, or standard input if name is "-". The caller must call Close.
func (env *Env) OpenReplayInput(name string) (*ReplayInput, error) {
	r := &ReplayInput{in: env.Stdin}
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		info, err := f.Stat()
		r = &ReplayInput{in: f, opened: f, regular: err == nil && info.Mode().IsRegular()}
	}
	if !r.regular {
		r.in = io.TeeReader(r.in, &r.spool)
	}
	return r, nil
}

// Read reads the input for the first time.
func (r *ReplayInput) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	r.size += int64(n)
	return n, err
}

// Replay returns a reader of the part that has been read, even if the file has grown since.
func (r *ReplayInput) Replay() (io.Reader, error) {
	if r.regular {
		return io.NewSectionReader(r.opened, 0, r.size), nil
	}
	return r.spool.Reader()
}

// Close releases the file and its copy.
func (r *ReplayInput) Close() {
	if r.opened != nil {
		_ = r.opened.Close() // the file was only read
	}
	r.spool.Close()
}
