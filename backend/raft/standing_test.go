package raft

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestStanding stops two members in turn. The last one to stop is the only voter and must rank
// above the other.
func TestStanding(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t).grow(2)
		dirs := []string{filepath.Join(c.dir, "0"), filepath.Join(c.dir, "1")}
		if _, err := ReadStanding(dirs[0]); !errors.Is(err, ErrInUse) {
			t.Errorf("while its member runs: %v", err)
		}
		for _, s := range c.mem {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
		left, err := ReadStanding(dirs[0])
		last, lastErr := ReadStanding(dirs[1])
		if err := errors.Join(err, lastErr); err != nil || !left.Member || left.Alone || !last.Alone || last.Compare(left) <= 0 {
			t.Errorf("%v: the first %+v, the last %+v", err, left, last)
		}
		none, err := ReadStanding(filepath.Join(c.dir, "none"))
		if err != nil || none != (Standing{}) || left.Compare(none) <= 0 {
			t.Errorf("without a directory: %+v, %v", none, err)
		}
	})
}
