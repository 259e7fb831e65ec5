package jobdef

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// The cache keeps only a bounded number of rarely firing jobs. They do not evict the jobs that fire
// every few seconds.
func TestSpecCacheIsBounded(t *testing.T) {
	t.Parallel()
	c := NewCache()
	put := func(id string, every time.Duration) {
		s := NewSpec(Job{ID: id, Schedule: jobtype.Schedule(schedule.Every(every))}, 1)
		s.size = 150
		c.Put(id, s)
	}
	const fast, slow = 10_000, 100_000
	for i := range fast {
		put(fmt.Sprint("fast-", i), time.Second)
	}
	for i := range slow {
		put(fmt.Sprint("slow-", i), 100*time.Second)
	}
	if c.Get("fast-0", 2) != nil || c.Get("slow-99999", 1) == nil {
		t.Error("a definition of another number was found, or the latest was not")
	}
	kept := func(kind string, n int) (found int) {
		for i := range n {
			if c.Get(fmt.Sprint(kind, i), 1) != nil {
				found++
			}
		}
		return found
	}
	if n := kept("fast-", fast); n != fast {
		t.Errorf("%d of %d jobs that fire every second are kept", n, fast)
	}
	if n, most := kept("slow-", slow), 2*slowSpecBytes/(specOverhead+150)+2; n == 0 || n > most {
		t.Errorf("%d of %d jobs that seldom fire are kept; want at most %d", n, slow, most)
	}
}
