//go:build belfrysim

package sim

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

var (
	withFeatures    = flag.String("with", "", "comma-separated features that every seed of TestDispatch enables")
	withoutFeatures = flag.String("without", "", `comma-separated features that TestDispatch disables, or "all"; -with takes precedence`)
)

// dispatchFeatures holds the percentage of the seeds that enable each feature.
var dispatchFeatures = map[string]int{
	// Tasks
	"ordered": 80, "limits": 50, "rates": 30, "customers": 50, "campaigns": 50, "long": 40, "priorities": 30,
	"timed": 40, "failures": 50, "deadlines": 25, "debounce": 25, "jobs": 50,
	// Changes by operators
	"edits": 30, "retry-now": 40, "reschedule": 30, "cancel": 30, "holds": 25, "unrelated-holds": 35,
	// Pods
	"pod-limits": 50, "handlers": 30, "queues": 40, "crashes": 25, "restarts": 20, "downtime": 40,
	"large-pods": 20, "small-lanes": 35, "small-hash": 25,
	// The store and its clients
	"skew": 50, "no-clock": 35, "latency": 25, "slow-writes": 35, "stalls": 20, "stale": 25, "silent-loss": 15, "reported-loss": 15,
}

// separateFeatures are drawn separately, so that the seeds of TestDispatchCases do not depend on them.
var separateFeatures = map[string]int{"group-overrides": 35, "group-holds": 30, "queue-rates": 35, "roster": 50, "topics": 25, "varied-jobs": 30}

const (
	dispatchTTL    = 5 * time.Second
	longestStall   = 2 * time.Second // short enough that no session expires
	clientSkew     = 400 * time.Millisecond
	secondQueue    = "second"
	unrelatedQueue = "unrelated" // has no tasks
)

// A dispatchConfig is the part of a simulation that is drawn before it starts.
type dispatchConfig struct {
	seed          uint64
	with, without string          // see the flags
	on            map[string]bool // by feature
	oneWay        time.Duration
	replicaLag    time.Duration
	interval      time.Duration // mean time between the operations of one client
	jobTime       time.Duration // duration of a run of a job in a burst
	failEvery     int           // one in this many tasks has failing attempts
	groups        int           // number of ordered groups
	pods          []podConfig
}

type podConfig struct {
	name              string
	workers, reserved int
	queues, handlers  []string
	queueLimits       map[string]int
}

func drawDispatchConfig(t *testing.T, seed uint64) *dispatchConfig {
	t.Helper()
	return drawWithFeatures(t, seed, *withFeatures, *withoutFeatures)
}

// drawWithFeatures draws a configuration. The lists have the format of the flags -with and -without.
func drawWithFeatures(t *testing.T, seed uint64, withList, withoutList string) *dispatchConfig {
	t.Helper()
	with, without := strings.Split(withList, ","), strings.Split(withoutList, ",")
	for _, name := range slices.Concat(with, without) {
		if name != "" && name != "all" && dispatchFeatures[name]+separateFeatures[name] == 0 {
			t.Fatalf("unknown feature %q; see dispatchFeatures", name)
		}
	}
	r := rand.New(rand.NewPCG(seed, 3))
	c := &dispatchConfig{seed: seed, with: withList, without: withoutList, on: map[string]bool{}}
	draw := func(r *rand.Rand, features map[string]int) {
		for _, name := range slices.Sorted(maps.Keys(features)) {
			drawn := r.IntN(100) < features[name]
			if drawn && !slices.Contains(without, name) && withoutList != "all" || slices.Contains(with, name) {
				c.on[name] = true
			}
		}
	}
	draw(r, dispatchFeatures)
	draw(rand.New(rand.NewPCG(seed, 5)), separateFeatures)

	// The number of draws does not depend on the features, so a flag changes nothing else.
	c.oneWay = between(r, time.Millisecond, 2*time.Millisecond)
	if c.on["latency"] {
		c.oneWay *= 5
	}
	if lag := oneOf(r, staleness/20, staleness/4, staleness*9/10); c.on["stale"] {
		c.replicaLag = lag
	}
	c.interval = oneOf(r, time.Second/4, time.Second/2, time.Second)
	c.jobTime = oneOf(r, 0, 50*time.Millisecond)
	c.failEvery = oneOf(r, 3, 8)
	c.groups = oneOf(r, 2, 6, 24)
	for n := range oneOf(r, 1, 2, 2, 3, 3, 4) {
		c.pods = append(c.pods, c.drawPod(r, n))
	}
	return c
}

// drawPod draws the options of pod n. Pod 0 serves every queue and handler.
func (c *dispatchConfig) drawPod(r *rand.Rand, n int) podConfig {
	p := podConfig{
		name: fmt.Sprint("pod", n), workers: oneOf(r, 2, 3, 4, 8),
		queues: []string{core.DefaultQueue, unrelatedQueue, secondQueue}, handlers: []string{"a", "b"},
	}
	if c.on["large-pods"] {
		p.workers *= 8
	}
	reserved, limit := r.IntN(3), 1+r.IntN(2*p.workers)
	if c.on["pod-limits"] {
		p.reserved = reserved
		p.workers += reserved
		p.queueLimits = map[string]int{core.DefaultQueue: limit}
	}
	if handlers := oneOf(r, p.handlers, p.handlers[:1], p.handlers[1:]); c.on["handlers"] && n > 0 {
		p.handlers = handlers
	}
	if r.IntN(3) == 0 && n > 0 {
		p.queues = p.queues[:2]
	}
	return p
}

// roundTrip returns the mean duration of a call to the store.
func (c *dispatchConfig) roundTrip() time.Duration {
	if c.on["slow-writes"] {
		return 5 * c.oneWay
	}
	return 3 * c.oneWay
}

// clockError returns how far a client's estimate of the cluster's time can be off.
func (c *dispatchConfig) clockError() time.Duration {
	bound := 2*c.roundTrip() + band
	if c.on["skew"] && c.on["no-clock"] {
		bound += clientSkew
	}
	return bound
}

func (c *dispatchConfig) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "features: %s\n", strings.Join(slices.Sorted(maps.Keys(c.on)), ","))
	fmt.Fprintf(&b, "round trip %v, replica lag %v, an operation every %v, %d ordered groups\n", c.roundTrip(), c.replicaLag, c.interval, c.groups)
	for _, p := range c.pods {
		fmt.Fprintf(&b, "%+v\n", p)
	}
	fmt.Fprintf(&b, "again: go test -C test -tags belfrysim ./sim -run Dispatch -seeds=1 -from=%d -dur=%v -with=%s -without=%s",
		c.seed, *dur, c.with, c.without)
	return b.String()
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return (least + time.Duration(r.Int64N(int64(most-least)))).Truncate(time.Microsecond)
}
