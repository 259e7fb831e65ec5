package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/localport"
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
	members []*Server
	peers   *localport.Reservation // the addresses for the traffic between etcd members; nil for Redis
	proxies []*delayProxy          // delay that traffic; empty if the members connect directly
}

// startServers starts the store with a name that Servers lists. The latency applies between
// the members of an etcd cluster.
func startServers(ctx context.Context, programs map[string]string, kind string, l latency) (*serverGroup, error) {
	if !slices.Contains(Servers(), kind) {
		return nil, &core.FieldError{Field: "backend", Problem: fmt.Sprintf("%q cannot be started", kind), Remedy: "use one of " + strings.Join(Servers(), ", ")}
	}
	g := &serverGroup{scheme: serverScheme(kind)}
	etcd := cmp.Or(programs["etcd"], "etcd")
	var err error
	switch kind {
	case "etcd":
		err = g.addEtcd(ctx, etcd, 1, latency{})
	case etcdCluster:
		err = g.addEtcd(ctx, etcd, 3, l)
	default:
		err = g.add(ctx, kind, cmp.Or(programs["redis-server"], "redis-server"), func(dir, addr string) []string { return redisArgs(kind, dir, addr) })
	}
	if err != nil {
		return nil, errors.Join(err, g.end())
	}
	return g, nil
}

// addEtcd starts the members of an etcd cluster. They accept connections before they have a leader.
func (g *serverGroup) addEtcd(ctx context.Context, program string, members int, l latency) (err error) {
	if g.peers, err = localport.Reserve(2 * members); err != nil {
		return fmt.Errorf("choose the addresses of the etcd members: %w", err)
	}
	advertised := g.peers.Addrs[:members]
	for n, listen := range advertised {
		// Members send their messages as the replies of streams, so a delay of only the replies would
		// apply twice in each round trip.
		if l.request > 0 {
			listen = g.peers.Addrs[members+n]
			proxy, err := startDelayProxy(ctx, advertised[n], listen, l)
			if err != nil {
				return err
			}
			g.proxies = append(g.proxies, proxy)
		}
		if err := g.add(ctx, "etcd", program, func(dir, addr string) []string { return etcdArgs(dir, addr, listen, advertised, n) }); err != nil {
			return err
		}
	}
	return nil
}

// add starts one server, whose arguments depend on its directory and its address for clients.
func (g *serverGroup) add(ctx context.Context, kind, program string, args func(dir, addr string) []string) error {
	path, err := exec.LookPath(program)
	if err != nil {
		return fmt.Errorf("start %s: %w", kind, err)
	}
	s, err := StartServer(ctx, kind, func(dir string, hosts []string) (*exec.Cmd, error) {
		return exec.CommandContext(context.WithoutCancel(ctx), path, args(dir, hosts[0])...), nil //nolint:gosec // the user chose this program
	})
	if err != nil {
		return err
	}
	g.members = append(g.members, s)
	return nil
}

// etcdArgs returns the command-line arguments of member n.
func etcdArgs(dir, addr, listenPeer string, peers []string, n int) []string {
	cluster := make([]string, len(peers))
	for i, peer := range peers {
		cluster[i] = fmt.Sprintf("member%d=http://%s", i, peer)
	}
	name, peer, _ := strings.Cut(cluster[n], "=")
	client := "http://" + addr
	return []string{
		"--name", name, "--data-dir", filepath.Join(dir, "data"), "--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", "http://" + listenPeer, "--initial-advertise-peer-urls", peer, "--initial-cluster", strings.Join(cluster, ","),
		"--log-level", "error", "--quota-backend-bytes", "8589934592", "--auto-compaction-mode", "periodic", "--auto-compaction-retention", "1m",
	}
}

func redisArgs(kind, dir, addr string) []string {
	_, port, _ := net.SplitHostPort(addr)
	args := []string{"--port", port, "--bind", "127.0.0.1", "--dir", dir, "--save", "", "--maxmemory-policy", "noeviction"}
	switch kind {
	case "redis-aof":
		return append(args, "--appendonly", "yes", "--appendfsync", "everysec")
	case "redis-always":
		return append(args, "--appendonly", "yes", "--appendfsync", "always")
	}
	return append(args, "--appendonly", "no")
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
		errs[i] = s.End(syscall.SIGKILL)
	}
	for _, proxy := range g.proxies {
		proxy.close()
	}
	g.peers.Release()
	return errors.Join(errs...)
}
