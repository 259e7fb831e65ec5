package jobfile

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"iter"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

const (
	chunkSize = 32 << 10  // bytes that a Stream parses at once
	smallFile = 512 << 10 // a file of this size is parsed as a whole
)

// A Stream is a validated job file of any size. It keeps eight bytes for each job in memory, and
// reads the jobs again when the caller ranges over [Stream.Pages].
type Stream struct {
	Name      string          // see [File.Name]
	Calendars []core.Calendar // see [File.Calendars]
	Len       int             // number of jobs

	file      string
	r         io.ReadSeeker
	chunkSize int
	whole     *File // set if the file was parsed as a whole
	seed      maphash.Seed
	ids       []uint64 // sorted hashes of the job IDs
	chunks    []uint64 // hashes of the validated chunks
}

// OpenStream validates the job file in r as [Read] does. r must stay open while the Stream is in use.
// OpenStream calls progress with the number of jobs that it has checked since the previous call. If
// progress returns an error, OpenStream returns that error.
//
// A large file is parsed in parts. The file must be JSON or have a YAML list in block style, and a
// job may use only its own anchors and the anchors that precede the list. OpenStream passes any
// other file to Read, which holds the file in memory and accepts at most [MaxLength] bytes.
func OpenStream(name string, r io.ReadSeeker, progress func(jobs int) error) (*Stream, error) {
	s := &Stream{file: name, r: r, chunkSize: chunkSize, seed: maphash.MakeSeed()}
	if s.longerThan(smallFile) {
		err := s.validate(progress)
		unsplit, ok := errors.AsType[*splitError](err)
		switch {
		case err == nil:
			return s, nil
		case !ok:
			return nil, err
		case unsplit.final || s.longerThan(MaxLength):
			return nil, s.explain(unsplit)
		}
	}
	err := s.rewind()
	if err == nil {
		s.whole, err = Read(name, r)
	}
	if err != nil {
		return nil, err
	}
	s.Name, s.Calendars, s.Len, s.ids = s.whole.Name, s.whole.Calendars, len(s.whole.Jobs), nil
	for i := range s.whole.Jobs {
		s.ids = append(s.ids, maphash.String(s.seed, s.whole.Jobs[i].ID))
	}
	slices.Sort(s.ids)
	return s, nil
}

// MayContain returns true for every job ID in the file. It compares randomly seeded 64-bit hashes,
// so it can return true for another ID with a negligible probability.
func (s *Stream) MayContain(id string) bool {
	_, found := slices.BinarySearch(s.ids, maphash.String(s.seed, id))
	return found
}

// Pages returns an iterator over the jobs in file order. There is at least one page, and each page
// has the file's name and calendars. If the file has changed since it was validated, the iterator
// yields an error instead of the changed page.
func (s *Stream) Pages() iter.Seq2[*File, error] {
	return func(yield func(*File, error) bool) {
		if s.whole != nil {
			yield(s.whole, nil)
			return
		}
		changed, stopped := fmt.Errorf("%s changed after it was validated", s.file), errors.New("the caller stopped")
		left := s.chunks
		err := s.split(func(c *chunk) error {
			if len(left) == 0 || left[0] != s.hash(c) {
				return changed
			}
			left = left[1:]
			d := &decoder{problems: problems{file: s.file}, checksID: func(string) bool { return false }}
			if err := d.chunk(c); err != nil {
				return err
			}
			if err := d.err(); err != nil {
				return err
			}
			if d.read.Name, d.read.Calendars = s.Name, s.Calendars; !yield(&d.read, nil) {
				return stopped
			}
			return nil
		})
		if _, unsplit := errors.AsType[*splitError](err); unsplit || err == nil && len(left) > 0 {
			err = changed
		}
		if err != nil && !errors.Is(err, stopped) {
			yield(nil, err)
		}
	}
}

// validate checks all jobs. If two IDs have the same hash, a second pass compares the IDs.
func (s *Stream) validate(progress func(jobs int) error) error {
	d, err := s.check(progress, func(id string) bool {
		s.ids = append(s.ids, maphash.String(s.seed, id))
		return false
	})
	if err != nil {
		return err
	}
	slices.Sort(s.ids)
	suspects := map[uint64]bool{}
	for i := 1; i < len(s.ids) && len(suspects) < maxProblems; i++ {
		if s.ids[i] == s.ids[i-1] {
			suspects[s.ids[i]] = true
		}
	}
	if len(suspects) > 0 {
		d, err = s.check(func(int) error { return progress(0) }, func(id string) bool { return suspects[maphash.String(s.seed, id)] })
		if err != nil {
			return err
		}
	}
	s.Name, s.Calendars, s.Len = d.read.Name, d.read.Calendars, len(s.ids)
	return d.err()
}

// check decodes the file and discards the jobs. The returned decoder holds the problems.
func (s *Stream) check(progress func(jobs int) error, checksID func(string) bool) (*decoder, error) {
	d := &decoder{problems: problems{file: s.file}, idLines: map[string]int{}, checksID: checksID}
	enough := errors.New("too many problems")
	s.chunks = nil
	err := s.split(func(c *chunk) error {
		s.chunks = append(s.chunks, s.hash(c))
		d.read = File{Name: d.read.Name, Calendars: d.read.Calendars}
		if err := d.chunk(c); err != nil {
			return err
		}
		if d.full() {
			return enough
		}
		return progress(len(d.read.Jobs))
	})
	if err != nil && !errors.Is(err, enough) {
		return nil, err
	}
	d.requireContent()
	return d, nil
}

// chunk decodes the jobs of c. The other fields of a document are decoded with its last chunk.
func (d *decoder) chunk(c *chunk) error {
	docs, err := c.parse()
	if err != nil {
		return err
	}
	if c.more && docs[0].kind == kindObject {
		docs[0] = docs[0].get("jobs")
	}
	d.read.Jobs = d.documents(docs)
	return nil
}

// explain converts the reason why the file cannot be split to the errors that Read would return.
func (s *Stream) explain(unsplit *splitError) error {
	p := problems{file: s.file}
	p.addParseErrors(unsplit.problems)
	if unsplit.final {
		return p.err()
	}
	return errors.Join(p.err(), &Error{File: s.file, Problem: fmt.Sprintf("a file larger than %d MiB is read in parts; "+
		`write JSON or a YAML list with "- " before each job, define shared anchors once before the list, or split the file`, MaxLength>>20)})
}

func (s *Stream) hash(c *chunk) uint64 {
	return maphash.Comparable(s.seed, [...]uint64{maphash.Bytes(s.seed, c.header), maphash.Bytes(s.seed, c.body)})
}

func (s *Stream) split(emit func(*chunk) error) error {
	if err := s.rewind(); err != nil {
		return err
	}
	return split(s.file, s.r, s.chunkSize, emit)
}

// longerThan reports whether the file has more than n bytes as UTF-8. The next pass over the file
// reports any read error.
func (s *Stream) longerThan(n int64) bool {
	if s.rewind() != nil {
		return false
	}
	_, err := io.CopyN(io.Discard, textfile.Reader(s.r), n+1)
	return err == nil
}

func (s *Stream) rewind() error {
	if _, err := s.r.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("cannot read the job file %s: %w", s.file, err)
	}
	return nil
}
