package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/localport"
	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

const (
	// startPrefix is the address prefix for a server that the run starts itself.
	startPrefix = "start:"

	// etcdCluster is the name of an etcd cluster with three members.
	etcdCluster = "etcd:3"
)

// Servers returns the names of the servers that the benchmark can start. To start one, use the
// address "start:NAME". The Redis variants differ in their persistence settings, and "etcd:3" is a
// cluster with three members.
func Servers() []string { return append(PeerServers(), "etcd", etcdCluster) }

// PeerServers returns the names among [Servers] on which another scheduler for Redis can run.
func PeerServers() []string { return []string{"redis", "redis-aof", "redis-always"} }

// serverScheme returns the URL scheme for a name that Servers lists.
func serverScheme(kind string) string {
	if end := strings.IndexAny(kind, "-:"); end >= 0 {
		return kind[:end]
	}
	return kind
}

// A serverGroup holds the server processes of one store.
type serverGroup struct {
	scheme  string
	members []*localserver.Temporary
	peers   *localport.Reservation // the addresses for the traffic between etcd members; nil for Redis
	proxies []*tcpproxy.Proxy      // delay that traffic; empty if the members connect directly
}

// startServers starts the store with a name that Servers lists. The latency applies between
// the members of an etcd cluster.
func startServers(ctx context.Context, programs map[string]string, kind string, l tcpproxy.Latency) (*serverGroup, error) {
	if !slices.Contains(Servers(), kind) {
		return nil, &core.FieldError{Field: "backend", Problem: fmt.Sprintf("%q cannot be started", kind), Remedy: "use one of " + strings.Join(Servers(), ", ")}
	}
	g := &serverGroup{scheme: serverScheme(kind)}
	etcd := cmp.Or(programs["etcd"], "etcd")
	var err error
	switch kind {
	case "etcd":
		err = g.addEtcd(ctx, etcd, 1, tcpproxy.Latency{})
	case etcdCluster:
		err = g.addEtcd(ctx, etcd, 3, l)
	default:
		err = g.add(ctx, cmp.Or(programs["redis-server"], "redis-server"), func(dir, addr string) []string {
			return localserver.RedisArgs(dir, addr, redisPersistence(kind)...)
		})
	}
	if err != nil {
		return nil, errors.Join(err, g.end())
	}
	return g, nil
}

// addEtcd starts the members of an etcd cluster. They accept connections before they have a leader.
func (g *serverGroup) addEtcd(ctx context.Context, program string, members int, l tcpproxy.Latency) (err error) {
	if g.peers, err = localport.Reserve(2 * members); err != nil {
		return fmt.Errorf("choose the addresses of the etcd members: %w", err)
	}
	advertised := g.peers.Addrs[:members]
	cluster := make([]localserver.EtcdPeer, members)
	for n, addr := range advertised {
		cluster[n] = localserver.EtcdPeer{Name: fmt.Sprint("member", n), URL: "http://" + addr}
	}
	settings := []string{"--log-level", "error", "--quota-backend-bytes", "8589934592", "--auto-compaction-mode", "periodic", "--auto-compaction-retention", "1m"}
	for n, listen := range advertised {
		// Members send their messages as the replies of streams, so a delay of only the replies would
		// apply twice in each round trip.
		if l.Request > 0 {
			listen = g.peers.Addrs[members+n]
			proxy, err := tcpproxy.Start(ctx, advertised[n], listen, l)
			if err != nil {
				return err
			}
			g.proxies = append(g.proxies, proxy)
		}
		err := g.add(ctx, program, func(dir, addr string) []string {
			return slices.Concat(localserver.EtcdMemberArgs(dir, cluster[n], cluster), localserver.EtcdListenArgs("http://"+addr, "http://"+listen), settings)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// add starts one server, whose arguments depend on its directory and its address for clients.
func (g *serverGroup) add(ctx context.Context, program string, args func(dir, addr string) []string) error {
	s, err := localserver.StartTemporary(ctx, g.scheme, func(dir, addr string) (*exec.Cmd, error) {
		return exec.CommandContext(context.WithoutCancel(ctx), program, args(dir, addr)...), nil
	})
	if err != nil {
		return err
	}
	g.members = append(g.members, s)
	return nil
}

func redisPersistence(kind string) []string {
	switch kind {
	case "redis-aof":
		return []string{"--appendfsync", "everysec"}
	case "redis-always":
		return []string{"--appendfsync", "always"}
	}
	return []string{"--appendonly", "no"}
}

// url returns the store's backend URL.
func (g *serverGroup) url() string {
	if g.scheme == "redis" {
		return "redis://" + g.members[0].Addr + "/0"
	}
	addrs := make([]string, len(g.members))
	for i, s := range g.members {
		addrs[i] = s.Addr
	}
	return "etcd://" + strings.Join(addrs, ",")
}

// end kills the servers and removes their data.
func (g *serverGroup) end() error {
	errs := make([]error, len(g.members))
	for i, s := range g.members {
		errs[i] = s.Remove(syscall.SIGKILL)
	}
	for _, proxy := range g.proxies {
		proxy.Close()
	}
	g.peers.Release()
	return errors.Join(errs...)
}
