package faults_test

import (
	"flag"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

var (
	nemesisFor  = flag.Duration("nemesis-for", time.Minute, "how long the nemesis injects faults")
	nemesisSeed = flag.Uint64("nemesis-seed", 1, "seed of the nemesis's faults")
	nemesisPods = flag.Int("nemesis-pods", 4, "number of pods under the nemesis, from 4 to 64")
)

const (
	nemesisTTL  = 5 * time.Second // session TTL
	maxProblems = 200             // number of problems that are listed
	nemesisTick = 100 * time.Millisecond
)

// A nemesis injects random, overlapping faults into a fleet while a workload runs. Its methods must
// be called from the test's goroutine.
type nemesis struct {
	t      *testing.T
	bin    string
	target nemesisTarget
	home   *fleet   // the fleet on the backend under test
	fleets []*fleet // home, and the fleet of each migration
	work   *workload
	polled monitorTotals

	tasks    sync.WaitGroup // faults that need a working store to begin or end
	busy     map[string]bool
	injected map[string]int // number of faults of each kind
	healed   time.Time      // when the last fault had ended
}

// TestRelease_Nemesis runs recurring jobs, tasks, groups, chains and joins on real pods under
// random faults, and judges the result by the handlers' log. See README.md.
func TestRelease_Nemesis(t *testing.T) {
	t.Parallel()
	if *nemesisPods < 4 || *nemesisPods > 64 {
		t.Fatalf("-nemesis-pods is %d; use a number from 4 to 64", *nemesisPods)
	}
	redis.Quiet()
	bin := proctest.BuildFaultPod(t)
	for name, start := range nemesisTargets() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &nemesis{t: t, bin: bin, target: start(t), busy: map[string]bool{}, injected: map[string]int{}}
			n.run(*nemesisSeed, *nemesisFor)
		})
	}
}

func (n *nemesis) run(seed uint64, length time.Duration) {
	n.home = n.startFleet("pod", n.target, *nemesisPods, "--lose", "0.2", "--delay", "1500ms")
	waitfor.Success(n.t, "the backend is healthy", func() error { return n.target.health(n.t.Context()) })
	n.work = startWorkload(n.t, n.home, length)
	defer n.work.stop()
	n.perform(planFaults(seed, length, n.target.faultKinds()))
	n.tasks.Wait()
	n.work.stop()

	waitfor.Success(n.t, "the backend is healthy", func() error {
		n.tick()
		return n.target.health(n.t.Context())
	})
	n.healed = time.Now()
	n.drain()
	for end := time.Now().Add(3 * nemesisTTL); time.Now().Before(end); { // a forgotten claim would be rerun by then
		n.tick()
	}
	h := n.history()
	problems := h.problems()
	for _, problem := range problems[:min(len(problems), maxProblems)] {
		n.t.Error(problem)
	}
	n.work.checkNoHold()
	n.checkMonitors()
	n.target.checkConsistency()
	n.t.Logf("seed %d, %v: %d problems; %s; %v; faults: %s", seed, length, len(problems), h.summary(), &n.polled, n.faultSummary())
}

// An activeFault has begun and has not ended yet.
type activeFault struct {
	plannedFault

	undo func() (done bool)
}

// perform injects the planned faults, and returns when the last one has ended. A fault is left out
// if an earlier fault on the same resource has not ended in time.
func (n *nemesis) perform(plan []plannedFault) {
	begin := time.Now()
	deadline := plan[len(plan)-1].at + 3*waitfor.Limit // other faults can keep a migration from finishing until the last one has begun
	var active []activeFault
	for len(plan) > 0 || len(active) > 0 {
		n.tick()
		active = slices.DeleteFunc(active, func(f activeFault) bool {
			if time.Since(begin) > deadline {
				n.t.Fatalf("%s has not ended: %v", f.kind.name, n.work.lastError())
			}
			if time.Since(begin) < f.at+f.length || !f.undo() {
				return false
			}
			n.log("end of", &f.plannedFault)
			n.busy[f.resource] = false
			return true
		})
		for ; len(plan) > 0 && plan[0].at <= time.Since(begin); plan = plan[1:] {
			f := plan[0]
			if n.busy[f.resource] {
				continue
			}
			f.at = time.Since(begin)
			if undo := f.kind.inject(n, &f); undo != nil {
				n.log("start of", &f)
				n.busy[f.resource] = true
				n.injected[f.kind.name]++
				active = append(active, activeFault{f, undo})
			}
		}
	}
}

func (n *nemesis) log(what string, f *plannedFault) {
	n.t.Logf("%s %s %s (%s)", clockTime(time.Now()), what, f.kind.name, f.resource)
}

// tick waits briefly, reads the pods' logs and restarts the pods that have exited.
func (n *nemesis) tick() {
	<-time.After(nemesisTick)
	for _, f := range n.fleets {
		f.supervise()
	}
}

// drain supervises the pods until all work is done, or until they have stopped making progress. The
// verdict then reports the work that is left.
func (n *nemesis) drain() {
	least, progressed := math.MaxInt, time.Now()
	for least > 0 && time.Since(progressed) < waitfor.Limit {
		for range time.Second / nemesisTick {
			n.tick()
		}
		if left := n.history().unfinished(); left < least {
			least, progressed = left, time.Now()
		}
	}
}

// background runs f in a goroutine, and returns a function that reports whether f has returned.
func (n *nemesis) background(f func()) (done func() bool) {
	ended := make(chan struct{})
	n.tasks.Go(func() {
		defer close(ended)
		f()
	})
	return func() bool {
		select {
		case <-ended:
			return true
		default:
			return false
		}
	}
}

// history returns what has happened so far.
func (n *nemesis) history() *nemesisLog {
	h := n.work.history()
	h.healed = n.healed
	for _, f := range n.fleets {
		h.processes = append(h.processes, f.processes...)
	}
	return h
}

func (n *nemesis) faultSummary() string {
	var counts []string
	for _, name := range slices.Sorted(maps.Keys(n.injected)) {
		counts = append(counts, fmt.Sprintf("%s %d", name, n.injected[name]))
	}
	return strings.Join(counts, ", ")
}

func clockTime(t time.Time) string { return t.UTC().Format("15:04:05.000") }
