//go:build belfrysim

package sim

import (
	"flag"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/core"
)

var (
	raftSeeds = flag.Int("raft", 10, "number of Raft simulations to run")
	raftRule  = flag.String("raftrule", "", "disable this rule of the Raft backend in TestRaft")
)

// members configures a simulation that runs real Raft members.
func members(seed uint64) func(*Shape) {
	return func(s *Shape) { drawRaft(rand.New(rand.NewPCG(seed, 0x72616674)), s) }
}

func TestRaft(t *testing.T) {
	if err := core.BreakRule(*only); err != nil {
		t.Fatal(err)
	}
	if err := raft.BreakRule(*raftRule); err != nil {
		t.Fatal(err)
	}
	var sum Totals
	bad := 0
	for seed := *from; seed < *from+uint64(*raftSeeds); seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			start := time.Now()
			tot, err := simulate(t, Options{Seed: seed, For: *dur, Shape: members(seed)})
			sum.Add(&tot)
			t.Logf("%v: %s", time.Since(start), tot.String())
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
}
