package podcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// openStoreWithRetry opens a pod's store and retries while the backend is unreachable, because pods
// often start at the same time as their backend. It does not retry after a rejection.
func openStoreWithRetry(ctx context.Context, env *cmdutil.Env, url string, wait time.Duration, log *slog.Logger) (core.Store, error) {
	return cmdutil.OpenWithRetry(ctx, url, wait, log, func(ctx context.Context, url string) (core.Store, error) {
		return openStore(ctx, env, url)
	})
}

// openStore opens the store for a pod. For the address "raft", the pod becomes a member of the
// local cluster. The first pod bootstraps that cluster and later pods join it.
func openStore(ctx context.Context, env *cmdutil.Env, address string) (core.Store, error) {
	if address != cmdutil.BareRaft {
		return env.OpenStore(ctx, address)
	}
	base, err := localRaftDir(env)
	if err != nil {
		return nil, err
	}
	return openLocalRaft(ctx, env, base, backend.LocalRaft())
}

// localRaftDir returns the parent of the local members' data directories.
func localRaftDir(env *cmdutil.Env) (string, error) {
	state, err := stateDir(env)
	return filepath.Join(state, "belfry", "raft"), err
}

// openLocalRaft opens the first local member whose directory and address are not in use.
func openLocalRaft(ctx context.Context, env *cmdutil.Env, base string, addrs []string) (core.Store, error) {
	members := localMembers(base, addrs, raft.ReadStanding)
	for _, member := range members {
		store, err := env.OpenStore(ctx, member.url())
		if !errors.Is(err, raft.ErrInUse) {
			return store, err
		}
	}
	return nil, fmt.Errorf("%w: %d pods are already running on this machine, and \"--backend raft\" allows no more; give each pod its own backend URL, such as \"raft://127.0.0.1:7000?dir=PATH&listen=127.0.0.1:7100\"", core.ErrRefused, len(members))
}

// defaultName returns the host name as the pod's name. For the local Raft cluster it appends the
// member's port, because all pods share the host.
func defaultName(store core.Store, address string) string {
	name, err := os.Hostname()
	if err != nil {
		name = "pod"
	}
	if member, ok := store.(interface{ Addr() string }); ok && address == cmdutil.BareRaft {
		if _, port, err := net.SplitHostPort(member.Addr()); err == nil {
			name += ":" + port
		}
	}
	return name
}

// stateDir returns the user's XDG state directory.
func stateDir(env *cmdutil.Env) (string, error) {
	if dir, _ := env.LookupEnv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return dir, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", cmdutil.Usagef("--backend: cannot find the home directory for the Raft data: %w; set a data directory in the URL, as in \"raft://127.0.0.1:7000?dir=PATH\"", err)
	}
	return filepath.Join(home, ".local", "state"), nil
}

// A localMember is the data directory and address of one member of the local Raft cluster.
type localMember struct {
	dir, addr string
	hosts     []string // addresses to join, or only its own address if it may bootstrap the cluster
	standing  raft.Standing
	err       error // error from reading standing
}

func (l *localMember) url() string {
	q := url.Values{"dir": {l.dir}, "listen": {l.addr}, "advertise": {l.addr}}
	return "raft://" + strings.Join(l.hosts, ",") + "?" + q.Encode()
}

// priority returns the order in which to try l, lowest first. Members with equal priority are
// ordered by their standing.
func (l *localMember) priority() int {
	switch {
	case errors.Is(l.err, raft.ErrInUse):
		return 3 // another pod is using it
	case l.standing.Alone:
		return 0
	case l.err != nil:
		return 1 // it may hold the only copy of the data, so try it and report its error
	}
	return 2
}

// localMembers returns the local members in the order in which to try them.
//
// A pod leaves the cluster when it stops. After all pods have stopped, only the last pod's
// directory is still a member, and the others cannot start without it. That directory therefore
// comes first, regardless of modification times. It is followed by the other former members, the
// unused directories, and the directories in use. The first address may bootstrap the cluster if
// none exists.
func localMembers(base string, addrs []string, readStanding func(dir string) (raft.Standing, error)) []localMember {
	members := make([]localMember, len(addrs))
	var reads sync.WaitGroup // read concurrently, because a directory that is in use takes a second
	for i, addr := range addrs {
		members[i] = localMember{dir: filepath.Join(base, strconv.Itoa(i+1)), addr: addr, hosts: slices.Delete(slices.Clone(addrs), i, i+1)}
		reads.Go(func() { members[i].standing, members[i].err = readStanding(members[i].dir) })
	}
	reads.Wait()
	if !slices.ContainsFunc(members[1:], func(l localMember) bool { return l.standing.Member || l.err != nil }) {
		members[0].hosts = addrs[:1]
	}
	slices.SortStableFunc(members, func(a, b localMember) int {
		return cmp.Or(cmp.Compare(a.priority(), b.priority()), b.standing.Compare(a.standing))
	})
	return members
}
