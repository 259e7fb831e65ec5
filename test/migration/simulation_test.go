//go:build belfrysim

package migration

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/quota"
	"github.com/belfry-io/belfry/transfer"
)

var (
	seeds = flag.Uint64("seeds", 12, "number of simulations to run")
	first = flag.Uint64("from", 1, "the first seed")
)

// A simulation is one migration with faults between two memory stores.
type simulation struct {
	t      *testing.T
	net    *network
	stores [2]*memory.Store
	full   [2]atomic.Bool
	fleets [2]*fleet
	pods   []*process
	ghosts sync.WaitGroup // migrators that were frozen, and continue later
	steps  int            // migrators that were killed or frozen

	freezes  float64 // probability that an interrupted migrator is frozen instead of killed
	maxSteps float64 // latest step of an interruption
}

func (s *simulation) connect(i int, p *process) core.Store {
	return &conn{Store: quota.While(s.stores[i].Connect(), &s.full[i]), net: s.net, proc: p}
}

// simulate runs one seed and returns the violations that the ledger has found. With fill, the new store
// runs out of space during the migration.
func simulate(t *testing.T, seed uint64, fill bool) (steps int, err error) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		s := &simulation{
			t: t, net: &network{rand: rand.New(rand.NewPCG(seed, 39)), loss: []float64{0, 0.01, 0.04}[seed%3]},
			stores: [2]*memory.Store{memory.New(), memory.New()}, freezes: 0.3, maxSteps: 160,
		}
		if seed%8 < 4 { // frozen migrators compete to start and reverse moves
			s.freezes, s.maxSteps = 0.6, 70
		}
		l := newLedger(5, 12*time.Second)
		l.reruns = seed%4 == 3 || fill // a full store cannot record heartbeats or outcomes
		for i, name := range []string{"old", "new"} {
			s.fleets[i] = startFleet(t, l, name, i == 1, func() core.Store {
				s.pods = append(s.pods, &process{})
				return s.connect(i, s.pods[len(s.pods)-1])
			})
		}
		time.Sleep(time.Until(l.from) + s.net.within(3*time.Second))
		s.net.faulty.Store(true)
		to := 0
		if fill {
			s.fillAndMoveBack()
		} else {
			to = s.migrate(l, seed)
		}
		s.net.faulty.Store(false)
		s.ghosts.Wait()
		s.net.late.Wait()
		for _, p := range s.pods {
			p.stall()
		}
		time.Sleep(5 * time.Second)
		s.fleets[0].stopTasks()
		s.fleets[1].stopTasks()
		if steps, err = s.steps, l.check(3*time.Minute); err == nil && !t.Failed() {
			checkMoved(t, l, s.fleets[1-to], s.fleets[to])
		}
	})
	return steps, err
}

// migrate starts migrators until one finishes, and returns the store that has the jobs. It interrupts
// each of the first migrators at a random write. For odd seeds, it sometimes changes the direction.
func (s *simulation) migrate(l *ledger, seed uint64) (to int) {
	to = 1
	for attempt := range 20 {
		if pod := s.pods[int(s.net.float()*float64(len(s.pods)))]; l.reruns && attempt == 1 {
			pod.freeze(15*time.Second + s.net.within(time.Minute))
		} else if attempt < 6 {
			pod.freeze(s.net.within(2 * time.Second))
		}
		if seed%2 == 1 && attempt > 0 && attempt < 6 && s.net.float() < 0.4 {
			to = 1 - to
		}
		step := int64(0)
		if attempt < 6 {
			step = 1 + int64(s.net.float()*s.net.float()*s.maxSteps)
		}
		err := s.attempt(to, step)
		if err == nil && attempt >= 5 {
			s.ghosts.Wait()
			if m, err := s.status(to); err == nil && m == nil { // otherwise a frozen migrator has started its own move since
				return to
			}
			continue
		}
		if m, _ := s.status(1 - to); err == nil && seed%2 == 1 || m != nil && m.Role == admintype.MigrationStandby {
			to = 1 - to
		}
		if errors.Is(err, core.ErrRefused) && attempt >= 6 {
			time.Sleep(3 * time.Second) // a frozen pod does not count as live
		}
		if attempt == 19 {
			s.t.Errorf("the migration does not finish: %v", err)
		}
		time.Sleep(s.net.within(2 * time.Second))
	}
	return to
}

// fillAndMoveBack fills the new store during a migration, and moves back while that store is full. It kills
// the first migrators, and may give the store room between two of them. It freezes none, because a full
// store cannot fence off a stalled write.
func (s *simulation) fillAndMoveBack() {
	s.freezes = 0
	filled := time.AfterFunc(2*time.Second+s.net.within(6*time.Second), func() { s.full[1].Store(true) })
	defer filled.Stop()
	if err := s.attempt(1, 0); !errors.Is(err, core.ErrFull) {
		s.t.Errorf("the migration into the full store: %v", err)
	}
	for range 4 {
		_ = s.attempt(0, 1+int64(s.net.float()*s.maxSteps/2))
		s.ghosts.Wait()
		time.Sleep(maxDelay) // the pods keep writing, so some request is almost always late
		if m, _ := s.status(1); m != nil && m.Finished.IsZero() && s.net.float() < 0.3 {
			s.full[1].Store(false)
			time.Sleep(s.net.within(5 * time.Second))
			s.full[1].Store(true)
		}
	}
	must(s.t, s.attempt(0, 0))
	s.full[1].Store(false)
	time.Sleep(20 * time.Second)
	must(s.t, s.attempt(0, 0)) // collects the tasks that the new store has accepted since
}

// status returns the migration status of a store. It bypasses the faulty network.
func (s *simulation) status(i int) (*admintype.Migration, error) {
	client, err := core.New(s.stores[i], nil)
	if err != nil {
		return nil, err
	}
	return admin.New(client).Migration(context.Background())
}

var errInterrupted = errors.New("interrupted")

// attempt runs one migrator. At the given step, which is the moment before or after a write, it kills
// or freezes the migrator. Step 0 never comes.
func (s *simulation) attempt(to int, step int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	p, result := &process{}, make(chan error, 2)
	stores := []*memory.Store{s.stores[1-to].Connect(), s.stores[to].Connect()}
	var steps atomic.Int64
	p.onWrite = func() {
		if steps.Add(1) != step {
			return
		}
		if s.net.float() < s.freezes {
			p.freeze(time.Duration(s.net.float() * float64(s.net.within(time.Minute))))
		} else {
			_, _ = stores[0].Close(), stores[1].Close()
		}
		result <- errInterrupted
	}
	s.ghosts.Go(func() {
		defer cancel()
		from := quota.While(stores[0], &s.full[1-to])
		target := quota.While(stores[1], &s.full[to])
		_, err := transfer.Migrate(ctx, &conn{from, s.net, p}, &conn{target, s.net, p}, core.MigrateOptions{})
		result <- err
	})
	err := <-result
	if errors.Is(err, errInterrupted) {
		s.steps++
	}
	s.t.Logf("%s: migrator towards store %d, step %d: %v", time.Now().Format("15:04:05.000"), to, step, err)
	return err
}

func TestSimulation(t *testing.T) {
	interruptions := 0
	for seed := *first; seed < *first+*seeds; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			steps, err := simulate(t, seed, false)
			interruptions += steps
			must(t, err)
		})
		if seed%4 == 0 {
			t.Run(fmt.Sprint(seed, "-full"), func(t *testing.T) {
				steps, err := simulate(t, seed, true)
				interruptions += steps
				must(t, err)
			})
		}
	}
	if t.Logf("%d migrators were killed or frozen", interruptions); interruptions == 0 {
		t.Error("no migrator was interrupted")
	}
}

// TestRelease_BrokenRules disables one rule of the migration at a time, and expects the matching violation.
func TestRelease_BrokenRules(t *testing.T) {
	for rule, want := range map[string]string{"noseal": "twice: ", "nowait": "twice: ", "twogroups": "group: ", "twolocks": "lock: "} {
		t.Run(rule, func(t *testing.T) {
			must(t, core.BreakRule(rule))
			defer func() { _ = core.BreakRule("") }()
			var found error
			bubble.Test(t, func(t *testing.T) {
				s := &simulation{net: &network{rand: rand.New(rand.NewPCG(1, 1))}, stores: [2]*memory.Store{memory.New(), memory.New()}}
				l := newLedger(5, 12*time.Second)
				for i, name := range []string{"old", "new"} {
					startFleet(t, l, name, i == 1, func() core.Store { return s.connect(i, &process{}) })
				}
				time.Sleep(time.Until(l.from) + time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				_, _ = transfer.Migrate(ctx, s.connect(0, &process{}), s.connect(1, &process{}), core.MigrateOptions{})
				found = l.check(0)
			})
			if !strings.Contains(fmt.Sprint(found), want) {
				t.Errorf("want a violation of the kind %q, got: %v", want, found)
			}
		})
	}
}
