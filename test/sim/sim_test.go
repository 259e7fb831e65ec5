//go:build belfrysim

package sim

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

var (
	seeds = flag.Int("seeds", 16, "number of simulations to run")
	from  = flag.Uint64("from", 1, "the first seed")
	dur   = flag.Duration("dur", 20*time.Second, "duration of each simulation's fault phase, in simulated time")
	only  = flag.String("rule", "", "disable this engine rule in TestSim and TestDispatch")
)

func TestMain(m *testing.M) {
	flag.Parse()
	runtime.GOMAXPROCS(1) // reduces the interleavings that the seed does not determine
	os.Exit(m.Run())
}

// simulate runs one simulation in a synctest bubble.
func simulate(t *testing.T, o Options) (tot Totals, err error) {
	t.Helper()
	o.Test, _, _ = strings.Cut(t.Name(), "/")
	cryptotest.SetGlobalRandom(t, o.Seed)
	bubble.Test(t, func(t *testing.T) { tot, err = Run(t.Context(), o) })
	return tot, err
}

// withRequests shapes the clusters of TestSim.
func withRequests(seed uint64) func(*Shape) {
	return func(s *Shape) {
		s.Requests, s.LowCaps = true, seed%3 != 0
		s.Timing, s.Roster = true, seed%5 >= 3
		if seed%4 == 0 { // some stores have no clock
			withoutClock(seed%8 == 0)(s)
		}
	}
}

func TestSim(t *testing.T) {
	if err := core.BreakRule(*only); err != nil {
		t.Fatal(err)
	}
	var sum Totals
	bad := 0
	for seed := *from; seed < *from+uint64(*seeds); seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			tot, err := simulate(t, Options{Seed: seed, For: *dur, Shape: withRequests(seed)})
			sum.Add(&tot)
			if err != nil {
				bad++
				t.Error(err)
			}
		})
		if bad >= 5 {
			break
		}
	}
	t.Logf("%s; %d violations", sum.String(), bad)
	if bad == 0 && sum.Seeds >= 8 && min(sum.SharedStarts, sum.Intervals, sum.Survivors, sum.JoinedInWindow) == 0 {
		t.Error("the workload did not include unions, intervals after completion and joins")
	}
}
