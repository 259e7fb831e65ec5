package faults_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/transfer"
)

// outageLength is long enough for etcd to expire every session's lease.
const outageLength = 2*nemesisTTL + 2*time.Second

// then returns an undo function that calls f, which ends the fault at once.
func then(f func()) func() bool {
	return func() bool {
		f()
		return true
	}
}

// podFaultKinds returns the faults of a single pod. Some are shorter than the session TTL. Each kind
// is listed twice, so that it occurs twice as often as the other kinds.
func podFaultKinds() []faultKind {
	onPod := func(name string, begin, end func(*fleetPod)) faultKind {
		return faultKind{
			name: name, resource: "pod", targets: *nemesisPods, shortest: time.Second, longest: 2 * nemesisTTL,
			inject: func(n *nemesis, f *plannedFault) func() bool {
				p := n.home.pods[f.target]
				if !p.serving() {
					return nil
				}
				begin(p)
				return p.impair(func() { end(p) })
			},
		}
	}
	return slices.Repeat([]faultKind{
		onPod("pod killed", (*fleetPod).kill, func(p *fleetPod) { p.keepDown = false }),
		onPod("pod frozen", (*fleetPod).Pause, (*fleetPod).Resume),
		onPod("replies delayed and lost", (*fleetPod).Arm, (*fleetPod).Disarm),
	}, 2)
}

// partitionKinds returns partitions of a network whose last hosts are the pods. Any host from the
// index first onwards may be isolated. The groups in outage keep every pod from the store.
func partitionKinds(net *proctest.Network, first int, outage [][]int) []faultKind {
	return []faultKind{
		{
			name: "host partitioned", resource: "network", shortest: time.Second, longest: 2 * nemesisTTL,
			inject: func(n *nemesis, f *plannedFault) func() bool {
				way := []proctest.Way{proctest.BothWays, proctest.Sent, proctest.Received}[f.choice%3]
				host := first + int(f.length)%(len(net.Hosts)-first)
				net.Cut(way, host)
				if pod := host - (len(net.Hosts) - *nemesisPods); pod >= 0 {
					return n.home.pods[pod].impair(net.Heal)
				}
				return then(net.Heal)
			},
		},
		{
			name: "store unreachable", resource: "network", shortest: 2 * time.Second, longest: outageLength + nemesisTTL,
			inject: func(*nemesis, *plannedFault) func() bool {
				net.Split(outage...)
				return then(net.Heal)
			},
		},
	}
}

// A server is a process of a backend, and the function that restarts it.
type server struct {
	*proctest.Process

	restart func()
}

// serverFaultKinds returns the faults of a backend's servers. They share one resource, except that
// one server can be killed while others are frozen.
func serverFaultKinds(servers []server) []faultKind {
	freeze := func(some []server) func() bool {
		some = slices.DeleteFunc(slices.Clone(some), func(s server) bool { return !s.Running() })
		for _, s := range some {
			s.Pause()
		}
		return then(func() {
			for _, s := range some {
				if s.Running() && s.Paused {
					s.Resume()
				}
			}
		})
	}
	return []faultKind{
		{
			name: "server killed", resource: "server process", shortest: time.Second, longest: outageLength,
			inject: func(_ *nemesis, f *plannedFault) func() bool {
				s := servers[f.choice%len(servers)]
				s.Kill()
				return then(s.restart)
			},
		},
		{
			name: "server frozen", resource: "servers", shortest: time.Second, longest: outageLength,
			inject: func(_ *nemesis, f *plannedFault) func() bool {
				i := f.choice % len(servers)
				return freeze(servers[i : i+1])
			},
		},
		{
			name: "all servers frozen", resource: "servers", shortest: outageLength, longest: outageLength + 2*time.Second,
			inject: func(*nemesis, *plannedFault) func() bool { return freeze(servers) },
		},
	}
}

// fullStoreKind returns a fault that makes the store full, and later frees space. The function set
// is retried until it succeeds.
func fullStoreKind(set func(ctx context.Context, full bool) error) faultKind {
	return faultKind{
		name: "store full", resource: "space", shortest: 2 * time.Second, longest: outageLength + nemesisTTL,
		inject: func(n *nemesis, f *plannedFault) func() bool {
			return n.background(func() {
				n.work.retry(func(ctx context.Context) error { return set(ctx, true) })
				<-time.After(f.length)
				n.work.retry(func(ctx context.Context) error { return set(ctx, false) })
			})
		},
	}
}

// transferKind returns a fault that tries once to move the backend's leadership.
func transferKind(transfer func(ctx context.Context, choice int) error) faultKind {
	return faultKind{
		name: "leadership transfer", resource: "leadership",
		inject: func(n *nemesis, f *plannedFault) func() bool {
			return n.background(func() {
				_ = n.work.try(func(ctx context.Context) error { return transfer(ctx, f.choice) }) // other faults may prevent it
			})
		},
	}
}

// operationKinds returns the things that operators and clients do to a fleet.
func operationKinds() []faultKind {
	return []faultKind{
		{
			name: "hold", resource: "hold", shortest: 2 * time.Second, longest: 2 * nemesisTTL, reserves: 20 * time.Second,
			inject: func(n *nemesis, f *plannedFault) func() bool { return n.background(func() { n.work.hold(f.length) }) },
		},
		{
			name: "all workers busy", resource: "workers", reserves: 30 * time.Second,
			inject: func(n *nemesis, _ *plannedFault) func() bool { return n.background(n.work.flood) },
		},
		{name: "migration", resource: "migration", reserves: 150 * time.Second, inject: (*nemesis).migrate},
	}
}

// migrate follows the documented procedure to move the jobs to a new Redis server, and then moves
// them back. Every third migration is reversed before it has finished.
func (n *nemesis) migrate(f *plannedFault) func() bool {
	backend := newRedisBackend(n.t, 2, "")
	away := n.startFleet(fmt.Sprint("away", len(n.fleets)), backend, 2, "--standby")
	done := n.background(func() {
		n.work.retry(func(ctx context.Context) error { return awaitStandby(ctx, away) })
		n.work.pointAt(away)
		<-time.After(5 * time.Second) // one-off work falls due on the standby
		if f.choice%3 == 0 {
			ctx, cancel := context.WithTimeout(n.t.Context(), 8*time.Second)
			n.work.persist(ctx, func(ctx context.Context) error { return n.move(ctx, n.home, away) })
			cancel()
		}
		if f.choice%3 != 0 || !hasMigration(n.t.Context(), away) {
			n.work.persist(n.t.Context(), func(ctx context.Context) error { return n.move(ctx, n.home, away) })
			<-time.After(5 * time.Second)
		}
		n.work.pointAt(n.home)
		n.work.persist(n.t.Context(), func(ctx context.Context) error { return n.move(ctx, away, n.home) })
	})
	return func() bool {
		if !done() {
			return false
		}
		for _, p := range away.pods {
			p.kill()
		}
		backend.server.Kill()
		return true
	}
}

// move runs one migrator. It logs the progress and the result, which show why a migration is slow.
func (n *nemesis) move(ctx context.Context, from, to *fleet) error {
	logged := time.Now()
	_, err := transfer.Migrate(ctx, from.store, to.store, core.MigrateOptions{
		SourceName: from.name, TargetName: to.name, AllowUnserved: true,
		Progress: func(m *admintype.Migration) {
			if time.Since(logged) >= 2*nemesisTTL {
				logged = time.Now()
				n.t.Logf("%s the migrator to %s has moved %d of %d jobs, and waits for %q", clockTime(logged), to.name, m.Moved, m.Total, m.Waiting)
			}
		},
	})
	n.t.Logf("%s the migrator to %s returned %v", clockTime(time.Now()), to.name, err)
	return err
}

// awaitStandby returns an error unless all pods of the fleet have started.
func awaitStandby(ctx context.Context, f *fleet) error {
	pods, err := f.client.Pods(ctx)
	if err == nil && len(pods) < len(f.pods) {
		return fmt.Errorf("%d pods have started on the standby", len(pods))
	}
	return err
}

// hasMigration reports whether a migration to the fleet's standby store has begun.
func hasMigration(ctx context.Context, f *fleet) bool {
	m, err := admin.New(f.client).Migration(ctx)
	return err == nil && m != nil && m.Peer != ""
}
