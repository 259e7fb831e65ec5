package archive

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	spoolFileSize = 16 << 20
	spoolStall    = 5 * time.Second // a slower write marks the spool's disk as stalled
)

var (
	errSpoolFull    = errors.New("the spool is full")
	errSpoolStalled = errors.New("the spool's disk is not responding")
)

// A spool holds chunks on the local disk until they are uploaded. Its files are unlinked at once,
// so a killed pod leaves nothing behind.
type spool struct {
	dir     string
	limit   int64
	stalled atomic.Int32 // writes that have timed out and not returned

	mu      sync.Mutex
	size    int64 // of all open files
	current *spoolFile
}

// A spoolFile is closed when none of its chunks is needed any more.
type spoolFile struct {
	*os.File

	size   int64
	chunks int
}

// An extent is the position of a chunk in the spool.
type extent struct {
	file   *spoolFile
	offset int64
}

// store copies data to the disk. If it returns errSpoolStalled, it may still be reading data.
func (s *spool) store(data []byte) (extent, error) {
	if s.stalled.Load() > 0 {
		return extent{}, errSpoolStalled
	}
	var at extent
	done, abandoned := make(chan error), make(chan struct{})
	go func() {
		var err error
		at, err = s.write(data)
		select {
		case done <- err:
		case <-abandoned:
			if s.stalled.Add(-1); err == nil {
				s.release(at)
			}
		}
	}()
	timeout := time.NewTimer(spoolStall)
	defer timeout.Stop()
	select {
	case err := <-done:
		return at, err
	case <-timeout.C:
		s.stalled.Add(1)
		close(abandoned)
		return extent{}, errSpoolStalled
	}
}

func (s *spool) write(data []byte) (extent, error) {
	at, err := s.reserve(int64(len(data)))
	if err != nil {
		return at, err
	}
	if _, err := at.file.WriteAt(data, at.offset); err != nil {
		s.release(at)
		return at, fmt.Errorf("write to the spool: %w", err)
	}
	return at, nil
}

func (s *spool) reserve(n int64) (extent, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.size+n > s.limit {
		return extent{}, errSpoolFull
	}
	if s.current == nil || s.current.size >= min(spoolFileSize, s.limit/4) {
		f, err := os.CreateTemp(s.dir, "belfry-spool-")
		if err != nil {
			return extent{}, fmt.Errorf("create the spool: %w", err)
		}
		_ = os.Remove(f.Name()) // fails on Windows, where release removes the file
		s.current = &spoolFile{File: f}
	}
	at := extent{s.current, s.current.size}
	s.size, s.current.size, s.current.chunks = s.size+n, s.current.size+n, s.current.chunks+1
	return at, nil
}

func (s *spool) release(at extent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := at.file
	if g.chunks--; g.chunks > 0 {
		return
	}
	if s.size -= g.size; s.current == g {
		s.current = nil
	}
	_ = g.Close()           // the data is no longer needed
	_ = os.Remove(g.Name()) // already removed, except on Windows
}
