package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
)

// A peer is a scheduler to compare with belfry, configured as its documentation recommends for this
// workload.
type peer struct {
	name   string
	about  string // one-line description
	module string // Go module whose version is reported
	store  storeKind
	server string // the variant of a Redis store, as bench.Servers names it; empty for no persistence
	alone  bool   // the scheduler has no cluster mode, so one pod runs all jobs

	open    func(ctx context.Context) (bench.PeerStore, error) // starts the store; if nil, package bench starts it
	settled func(ctx context.Context, address string) error    // waits for coordination such as a leader election; may be nil

	run      bench.PeerRun // runs a pod with recurring jobs; nil if the peer has none
	settings func(w *bench.Workload) []figure.Fact
	notes    []string                      // caveats for interpreting the results of jobs
	check    func(w *bench.Workload) error // rejects unsupported workloads of jobs; nil accepts all

	runTasks     bench.PeerRun // runs a pod of the task benchmark; nil if the peer does not take part in it
	taskSettings func(w *bench.Workload) []figure.Fact
	taskLoads    []string // supported values of Workload.TaskLoad; "" is the mixed workload
}

// storeKind is the kind of server that a peer needs.
type storeKind string

const (
	noStore   storeKind = "none"
	redis     storeKind = "redis"
	postgres  storeKind = "postgres"
	temporal  storeKind = "temporal"
	jetStream storeKind = "jetstream"
)

// peers returns all peers in the order in which they run.
func peers() []peer {
	return append([]peer{gocronPeer(), gocronReleasedPeer(), asynqPeer(), asynqUniquePeer(), riverPeer(), quartzPeer(), natsPeer()}, temporalPeers()...)
}

// unsupported returns an error if p cannot run the workload.
func (p *peer) unsupported(w *bench.Workload) error {
	switch {
	case w.Tasks > 0 && p.runTasks == nil:
		return fmt.Errorf("the task benchmark has no setup for %s", p.name)
	case w.Tasks > 0 && !slices.Contains(p.taskLoads, w.TaskLoad):
		return fmt.Errorf("the %s workload has no setup for %s", cmp.Or(w.TaskLoad, "mixed"), p.name)
	case w.Tasks == 0 && p.check != nil:
		return p.check(w)
	}
	return nil
}

func (p *peer) storeName() string { return cmp.Or(p.server, string(p.store)) }

// config returns the benchmark configuration for p.
func (p *peer) config() bench.Config {
	c := bench.Config{Address: "memory", Command: hostProcess, Wait: startWithin, Peer: &bench.Peer{Name: p.name, Open: p.open, Settled: p.settled}}
	if p.store == redis {
		c.Address = "start:" + p.storeName()
	}
	return c
}

// subject describes p for a figure.
func (p *peer) subject(w *bench.Workload) figure.Subject {
	s := figure.Subject{Name: p.name, Version: bench.ModuleVersion(p.module), Settings: p.settings(w)}
	if w.Tasks > 0 && p.runTasks != nil {
		s.Settings = p.taskSettings(w)
	}
	if p.store != noStore {
		s.Store = p.storeName()
	}
	return s
}

// facts builds facts from alternating names and values.
func facts(pairs ...string) []figure.Fact {
	var all []figure.Fact
	for pair := range slices.Chunk(pairs, 2) {
		all = append(all, figure.Fact{Name: pair[0], Value: pair[len(pair)-1]})
	}
	return all
}

// redisAddr returns the host and port of the pod's Redis server.
func redisAddr(p *bench.PeerPod) string {
	u, err := url.Parse(p.Address)
	if err != nil {
		return p.Address // dialing will report the invalid address
	}
	return u.Host
}

// startWithin is the startup timeout for the pods and the server.
const startWithin = 3 * time.Minute
