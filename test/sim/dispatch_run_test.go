//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestDispatch runs random operations on a cluster, and compares the calls of the handlers with a
// reference model of order, progress, fairness and limits.
func TestDispatch(t *testing.T) {
	if err := core.BreakRule(*only); err != nil {
		t.Fatal(err)
	}
	for i := range *seeds {
		seed := *from + uint64(i)
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) { checkDispatch(t, drawDispatchConfig(t, seed)) })
	}
}

// TestDispatchCases runs the seeds that reach rare situations.
func TestDispatchCases(t *testing.T) {
	for name, seed := range map[string]uint64{
		"an idle pod needs many offers of one lane beside many small lanes": 95,
		"a full pod has a slot, and an idle pod waits with a later task":    254,
		"the notification of the end of a hold is lost":                     331,
	} {
		t.Run(name, func(t *testing.T) {
			config := drawDispatchConfig(t, seed)
			maps.DeleteFunc(config.on, func(feature string, _ bool) bool { return separateFeatures[feature] > 0 })
			checkDispatch(t, config)
		})
	}
}

func checkDispatch(t *testing.T, config *dispatchConfig) {
	t.Helper()
	simulateDispatch(t, config, func(_, report string) { t.Error(report) })
}

// simulateDispatch runs one seed, and calls onViolation with the first violation of each check.
func simulateDispatch(t *testing.T, config *dispatchConfig, onViolation func(check, report string)) {
	t.Helper()
	if config.on["small-lanes"] {
		defer core.SimSmallLanes()()
	}
	if config.on["small-hash"] {
		defer core.SimSmallHash()()
	}
	if config.on["topics"] {
		defer core.SimFewHelpers()()
	}
	if config.on["roster"] || config.on["topics"] {
		defer core.SimLargeFleet()()
	}
	cryptotest.SetGlobalRandom(t, config.seed)
	bubble.Test(t, func(t *testing.T) {
		d := newDispatchSim(t, config)
		d.onViolation = onViolation
		d.run()
	})
}

// A dispatchSim drives the clients and pods of one seed, and keeps the model up to date.
type dispatchSim struct {
	// Each goroutine of the simulation holds mu, except while it waits in unlocked.
	mu sync.Mutex
	dispatchModel

	w        *world
	operator *core.Scheduler
	clients  []*dispatchClient
	farTime  time.Time // if set, some tasks are due around this time, beyond the horizon of the lanes
}

func newDispatchSim(t *testing.T, config *dispatchConfig) *dispatchSim {
	t.Helper()
	w := &world{start: time.Now(), failed: make(chan struct{}), server: newServer(), rand: rand.New(rand.NewPCG(config.seed, 4))}
	w.Shape = Shape{TTL: dispatchTTL, NoClock: config.on["no-clock"], PushHeartbeats: config.on["no-clock"]}
	w.faults = faults{OneWay: config.oneWay}
	w.server.onCommit = func(*change) {}
	d := &dispatchSim{
		w:              w,
		dispatchConfig: config, t: t, start: w.start, reported: map[string]bool{},
		tasks: map[string]*modelTask{}, lanes: map[string]*modelLane{}, holds: map[string]time.Time{},
		live: make([]*modelPod, len(config.pods)), queueStarts: map[string]startTimes{}, jobs: map[string]*modelJob{},
	}
	d.operator = d.newClient("operator", 0).scheduler
	d.clients = []*dispatchClient{d.newClient("exact", 0), d.newClient("ahead", clientSkew), d.newClient("behind", -clientSkew)}
	return d
}

func (d *dispatchSim) run() {
	defer d.w.tasks.Wait()
	defer d.w.life.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.w.fork()
	d.startPods()
	d.spawn(&d.w.life, d.monitor)
	d.sleep(recoveryTime)
	if d.on["jobs"] {
		d.putBurst(r)
	}
	if d.on["varied-jobs"] {
		d.putVariedJobs(rand.New(rand.NewPCG(d.seed, 6)))
	}

	if d.on["downtime"] {
		d.farTime = time.Now().Add(*dur/2 + 10*time.Minute)
		d.operate(*dur/2, 0)
		d.downtime(r)
		d.operate(*dur/2, time.Second)
	} else {
		d.operate(*dur, 0)
	}
	for _, o := range d.overrides {
		d.clearOverride(o)
	}
	for len(d.open) > 0 && time.Since(explain.Later(d.lastStart, d.disturbedUntil)) < lostAfter && !d.reported["repeat"] {
		d.sleep(time.Second)
	}
	d.sleep(2 * time.Second) // a finished task must not run again
	if len(d.open) > 0 && !d.reported["repeat"] {
		d.violate("lost", d.open[0], "has not finished, and no task has started for %v (%d are left)", lostAfter, len(d.open))
	}

	d.ended = true
	for _, p := range d.live {
		p.kill()
	}
	d.t.Logf("%d tasks in %v; longest wait beside a free worker: %v for a task, %v for a job\n%v",
		len(d.tasks), time.Since(d.start).Round(time.Second), d.longestIdle, d.longestJobIdle, d.dispatchConfig)
}

// operate runs the clients and the faults for a period. Pods that are down start after podDelay.
func (d *dispatchSim) operate(period, podDelay time.Duration) {
	end := time.Now().Add(period)
	var actors sync.WaitGroup
	for _, c := range d.clients {
		d.spawn(&actors, func() { d.repeat(c.random, end, d.interval, c.operations()) })
	}
	d.sleep(podDelay)
	d.startPods()
	holds, faults := d.w.fork(), d.w.fork()
	d.spawn(&actors, func() { d.repeat(holds, end, time.Second, d.holdOperations(holds)) })
	d.spawn(&actors, func() { d.repeat(faults, end, 6*time.Second, d.faultOperations(faults)) })
	overrides := rand.New(rand.NewPCG(d.seed, uint64(len(d.tasks))))
	d.spawn(&actors, func() { d.repeat(overrides, end, time.Second/2, d.overrideOperations(overrides)) })
	d.unlocked(actors.Wait)
}

// A randomOperation runs in the seeds that enable its feature, or in all if it names none.
type randomOperation struct {
	feature string
	weight  int
	run     func()
}

// repeat runs random operations until end, with a mean pause of interval.
func (d *dispatchSim) repeat(r *rand.Rand, end time.Time, interval time.Duration, operations []randomOperation) {
	var choices []func()
	for _, op := range operations {
		if op.feature == "" || d.on[op.feature] {
			choices = append(choices, slices.Repeat([]func(){op.run}, op.weight)...)
		}
	}
	for len(choices) > 0 {
		d.sleep(min(between(r, 0, 2*interval), time.Until(end)))
		if !time.Now().Before(end) {
			return
		}
		oneOf(r, choices...)()
	}
}

// monitor checks the waiting tasks and jobs until the simulation ends.
func (d *dispatchSim) monitor() {
	for !d.ended {
		if slices.ContainsFunc(d.live, func(p *modelPod) bool { return p.serving }) {
			d.checkProgress()
			d.checkJobProgress()
		}
		d.sleep(d.turnover())
	}
}

func (d *dispatchSim) spawn(group *sync.WaitGroup, f func()) {
	group.Go(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		f()
	})
}

func (d *dispatchSim) unlocked(f func()) {
	d.mu.Unlock()
	defer d.mu.Lock()
	f()
}

func (d *dispatchSim) sleep(duration time.Duration) { d.unlocked(func() { d.w.pause(duration) }) }

// call makes a request and reports whether it succeeded. Only the expected errors may occur.
func (d *dispatchSim) call(lane *modelLane, text string, request func(context.Context) error, expected ...error) bool {
	began := time.Now()
	var err error
	d.unlocked(func() { err = request(d.t.Context()) })
	if err == nil {
		d.note(lane, "%s (called at %s)", text, d.stamp(began))
		return true
	}
	d.note(lane, "%s (called at %s): %v", text, d.stamp(began), err)
	if !slices.ContainsFunc(expected, func(target error) bool { return errors.Is(err, target) }) {
		d.report("request", lane, fmt.Sprintf("%s: %v", text, err))
	}
	return false
}
