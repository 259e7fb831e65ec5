package democmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/raftcmd"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/scratch"
)

// demoVoters is the number of voters in the demo's cluster. The other pods replicate the data as
// non-voters, because a short demo does not need to survive the loss of two members.
const demoVoters = 3

// demoElection is twice the default election timeout. All members share this process, so a slow
// leader indicates a busy machine and not a failure.
const demoElection = time.Second

// podNames returns the names of n demo pods. The first pod creates the jobs.
func podNames(n int) []string {
	names := []string{"scheduler-leader"}
	for i := 1; i < n; i++ {
		names = append(names, "scheduler-"+strconv.Itoa(i))
	}
	return names
}

// open creates the pods. Each pod gets its own store connection, like a separate process, except
// that all pods share an in-memory store.
func (d *demo) open(ctx context.Context, env *cmdutil.Env) error {
	d.level.Set(slog.LevelWarn)
	log := slog.New(slog.NewTextHandler(d.show.log(), &slog.HandlerOptions{Level: &d.level}))
	ctx, cancel := context.WithTimeout(backend.WithLogger(ctx, log), d.plan.wait)
	defer cancel()
	if err := d.openStores(ctx, env, log); err != nil {
		return err
	}
	for i, name := range d.names {
		s, err := core.New(d.stores[i%len(d.stores)], &core.Options{
			Name: name, Version: env.Version, Queues: d.queues(), Logger: log, OnEvent: d.eventRecorder(log),
		})
		if err != nil {
			return err
		}
		s.Handle(handlers.NameRecord, d.withDisplay(handlers.Record(d.writer)))
		d.registerDashboardHandlers(s, env.Version)
		d.pods = append(d.pods, s)
	}
	d.plan.web.Start(d.pods[0], d.stores[0], log)
	return nil
}

func (d *demo) openStores(ctx context.Context, env *cmdutil.Env, log *slog.Logger) error {
	switch {
	case d.plan.embedded():
		return d.openMembers(ctx, log)
	case cmdutil.IsMemory(d.plan.url):
		store, err := env.OpenStore(ctx, d.plan.url)
		if err != nil {
			return err
		}
		d.stores = append(d.stores, store)
		return nil
	}
	for range d.names {
		store, err := env.OpenStore(ctx, scratch.URL(d.plan.url))
		if err != nil {
			return err
		}
		d.stores = append(d.stores, store)
	}
	return nil
}

// openMembers forms a temporary local Raft cluster with one member per pod. The first member
// bootstraps the cluster.
func (d *demo) openMembers(ctx context.Context, log *slog.Logger) (err error) {
	if d.data, err = os.MkdirTemp("", "belfry-demo-raft-"); err != nil {
		return fmt.Errorf("cannot create a directory for the Raft data: %w", err)
	}
	first, err := d.openMember(ctx, 0, nil, log)
	if err != nil {
		return err
	}
	d.stores = append(d.stores, first)
	members := make([]core.Store, len(d.names))
	members[0] = first
	errs := make([]error, len(d.names))
	var opening sync.WaitGroup
	for i := 1; i < len(d.names); i++ {
		opening.Go(func() {
			if m, err := d.openMember(ctx, i, []string{first.Addr()}, log); err != nil {
				errs[i] = err
			} else {
				members[i] = m
			}
		})
	}
	opening.Wait()
	for _, m := range members[1:] {
		if m != nil {
			d.stores = append(d.stores, m)
		}
	}
	return errors.Join(errs...)
}

func (d *demo) openMember(ctx context.Context, i int, hosts []string, log *slog.Logger) (*raft.Store, error) {
	s, err := raft.New(ctx, raft.Settings{
		Hosts: hosts, Dir: filepath.Join(d.data, d.names[i]), Listen: "127.0.0.1:0", NonVoter: i >= demoVoters,
		Election: demoElection,
		Stay:     true, // all members stop together, so none needs to leave the cluster
		Logger:   log,
		Fatal:    func(err error) { d.abort(fmt.Errorf("the Raft member in pod %s failed: %w", d.names[i], err)) },
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", d.names[i], err)
	}
	return s, nil
}

// close closes the stores concurrently and removes the temporary Raft data.
func (d *demo) close() error {
	d.plan.web.Close()
	d.level.Set(slog.LevelError) // members that stop together would warn about lost peers
	errs := make([]error, len(d.stores))
	var closing sync.WaitGroup
	for i, s := range d.stores {
		closing.Go(func() { errs[i] = s.Close() })
	}
	closing.Wait()
	err := errors.Join(errors.Join(errs...), d.writer.Close())
	if d.data != "" {
		err = errors.Join(err, os.RemoveAll(d.data))
	}
	return err
}

// watchCluster updates the displayed Raft roles until ctx ends.
func (d *demo) watchCluster(ctx context.Context) {
	addrs := map[string]string{} // pod names, keyed by Raft address
	for i, s := range d.stores {
		if m, ok := s.(interface{ Addr() string }); ok {
			addrs[m.Addr()] = d.names[i]
		}
	}
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ; i++ {
		if r, ok := d.stores[i%len(d.stores)].(raftcmd.Cluster); ok { // rotate through the members, because one may be partitioned
			if status, err := r.Status(ctx); err == nil {
				d.showRoles(&status, addrs)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (d *demo) showRoles(status *raft.Status, addrs map[string]string) {
	roles, leader := map[string]string{}, ""
	for _, m := range status.Members {
		roles[addrs[m.Addr]] = raftcmd.Role(m, status.Leader)
		if m.ID == status.Leader {
			leader = addrs[m.Addr]
		}
	}
	d.show.roles(leader, roles)
}
