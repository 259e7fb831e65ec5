package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

// A target provides the backend-specific operations that a run needs beyond [core.Store]: an
// isolated namespace and server statistics. Backends without a dedicated implementation use
// [sharedTarget].
type target interface {
	// address returns the store URL for the run's namespace.
	address() string

	// pod returns the store URL for pod n.
	pod(n int) string

	// clean removes only the data that the run created.
	clean(ctx context.Context) error

	// meter returns nil if the store's server cannot be measured.
	meter() Meter

	close() error
}

// A delayTarget is a target that can simulate network latency.
type delayTarget interface {
	// addLatency puts a proxy between the pods and the store. Call it before the pods start.
	addLatency(ctx context.Context, l tcpproxy.Latency) error
}

// A Meter reads statistics from a store's server. The statistics cover the whole server, including
// the load from other clients.
type Meter interface {
	// Facts returns the server's version and the settings that affect its performance, most
	// important first.
	Facts(ctx context.Context) ([]figure.Fact, error)

	// Read returns the server's cumulative counters. Each call to Read puts some load on the
	// server. Where possible, the returned counters exclude that load.
	Read(ctx context.Context) (Reading, error)
}

// A Reading is a snapshot of a server's counters. Each counter is a total since the server started.
type Reading struct {
	CPU      float64          // CPU seconds
	Commands map[string]int64 // calls by command, including those from scripts; nil if the server reports neither commands nor bytes
	Scripts  int64            // script calls or transactions
	BytesIn  int64            // received from clients
	BytesOut int64            // sent to clients
	Memory   int64            // bytes currently in use; 0 if unknown
}

// readMeter returns the current reading of m, or a zero Reading if m is nil.
func readMeter(ctx context.Context, m Meter) (Reading, error) {
	if m == nil {
		return Reading{}, nil
	}
	r, err := m.Read(ctx)
	if err != nil {
		return Reading{}, fmt.Errorf("cannot read the store's resource usage: %w", err)
	}
	return r, nil
}

// minus returns the difference between r and an earlier reading.
func (r Reading) minus(before Reading) Reading {
	d := Reading{
		CPU: r.CPU - before.CPU, Scripts: r.Scripts - before.Scripts, BytesIn: r.BytesIn - before.BytesIn, BytesOut: r.BytesOut - before.BytesOut,
		Commands: map[string]int64{},
	}
	if r.Commands == nil {
		d.Commands = nil
	}
	for name, n := range r.Commands {
		if n -= before.Commands[name]; n != 0 {
			d.Commands[name] = n
		}
	}
	return d
}

func (r *Reading) commands() int64 {
	var sum int64
	for _, n := range r.Commands {
		sum += n
	}
	return sum
}

// openTarget returns the target for the store that [Config.Address] selects.
func openTarget(ctx context.Context, c *Config, run string, w *Workload) (target, error) {
	if c.Peer != nil && c.Peer.Open != nil {
		s, err := c.Peer.Open(ctx)
		if err != nil {
			return nil, err
		}
		return peerTarget{s}, nil
	}
	if kind, start := strings.CutPrefix(c.Address, startPrefix); start {
		return openStarted(ctx, c.Programs, kind, run, w)
	}
	address := backend.Full(c.Address)
	switch {
	case isEmbedded(c.Address):
		return openRaft(c.Address, w.Pods)
	case isRedis(address):
		return openRedis(ctx, address, run)
	case isEtcd(address):
		return openEtcd(ctx, address, run)
	}
	return &sharedTarget{url: address, run: run, jobs: w.storedJobs()}, nil
}

// schemeOf returns the URL scheme of the store that a [Config.Address] selects.
func schemeOf(address string) string {
	if kind, start := strings.CutPrefix(address, startPrefix); start {
		if end := strings.IndexAny(kind, "-:"); end >= 0 {
			return kind[:end]
		}
		return kind
	}
	if isEmbedded(address) {
		return "raft"
	}
	scheme, _, _ := strings.Cut(backend.Full(address), "://")
	return strings.ToLower(scheme)
}

// isEmbedded reports whether the address is "raft" or "raft:N", so that the pods form their own cluster.
func isEmbedded(address string) bool {
	return address == "raft" || strings.HasPrefix(address, "raft:") && !strings.HasPrefix(address, "raft://")
}

func isRedis(address string) bool {
	return slices.Contains([]string{"redis", "rediss", "unix"}, schemeOf(address))
}

func isEtcd(address string) bool {
	return slices.Contains([]string{"etcd", "etcds"}, schemeOf(address))
}

// isMemory reports whether address refers to the in-memory store, which requires all pods to share
// a process.
func isMemory(address string) bool { return strings.HasPrefix(strings.ToLower(address), "memory:") }

// sharedTarget is a store that cannot give a run its own namespace. The run still uses its own
// queue and job IDs, so it does not affect other pods or jobs. Cleanup deletes the jobs normally,
// so any data that outlives a deleted job remains.
type sharedTarget struct {
	url  string
	run  string
	jobs int

	store core.Store // used for cleanup; nil if the data disappears with the host processes
}

func (s *sharedTarget) address() string { return s.url }
func (s *sharedTarget) pod(int) string  { return s.url }
func (s *sharedTarget) meter() Meter    { return nil }
func (s *sharedTarget) close() error    { return nil }

// deleters is the number of goroutines that delete jobs concurrently.
const deleters = 16

// clean deletes the run's jobs.
func (s *sharedTarget) clean(ctx context.Context) error {
	if s.store == nil {
		return nil
	}
	client, err := core.New(s.store, &core.Options{Name: "bench", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	err = inParallel(deleters, func(first int) (failed error) {
		for n := first; n < s.jobs; n += deleters {
			if err := client.Delete(ctx, jobID(s.run, n)); err != nil && !errors.Is(err, core.ErrNotFound) {
				failed = err // one error per goroutine is enough
			}
		}
		return failed
	})
	if err != nil {
		return fmt.Errorf("cannot delete the jobs of benchmark run %s: %w", s.run, err)
	}
	return nil
}
