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

// A startedTarget is a store whose servers the run started. Closing it stops the servers and deletes
// their data.
type startedTarget struct {
	target

	scheme  string
	members []*localserver.Temporary
	peers   *localport.Reservation // the addresses for the traffic between etcd members; nil for Redis
	proxies []*tcpproxy.Proxy      // delay the traffic of the pods and between the members
	detours []string               // pairs of a member's address and the proxy that the pods use instead
}

// openStarted starts the store with a name that Servers lists, and opens a target on it.
func openStarted(ctx context.Context, programs map[string]string, kind, run string, w *Workload) (target, error) {
	if !slices.Contains(Servers(), kind) {
		return nil, &core.FieldError{Field: "backend", Problem: fmt.Sprintf("%q cannot be started", kind), Remedy: "use one of " + strings.Join(Servers(), ", ")}
	}
	s := &startedTarget{scheme: schemeOf(startPrefix + kind)}
	etcd := cmp.Or(programs["etcd"], "etcd")
	var err error
	switch kind {
	case "etcd":
		err = s.addEtcd(ctx, etcd, 1, tcpproxy.Latency{})
	case etcdCluster:
		err = s.addEtcd(ctx, etcd, 3, w.taskLoad().latency)
	default:
		err = s.add(ctx, cmp.Or(programs["redis-server"], "redis-server"), func(dir, addr string) []string {
			return localserver.RedisArgs(dir, addr, redisPersistence(kind)...)
		})
	}
	if err == nil {
		s.target, err = openTarget(ctx, &Config{Address: s.url()}, run, w)
	}
	if err != nil {
		return nil, errors.Join(err, s.end())
	}
	return s, nil
}

// addEtcd starts the members of an etcd cluster, with the given latency between them. They accept
// connections before they have a leader.
func (s *startedTarget) addEtcd(ctx context.Context, program string, members int, l tcpproxy.Latency) (err error) {
	if s.peers, err = localport.Reserve(2 * members); err != nil {
		return fmt.Errorf("choose the addresses of the etcd members: %w", err)
	}
	advertised := s.peers.Addrs[:members]
	cluster := make([]localserver.EtcdPeer, members)
	for n, addr := range advertised {
		cluster[n] = localserver.EtcdPeer{Name: fmt.Sprint("member", n), URL: "http://" + addr}
	}
	settings := []string{"--log-level", "error", "--quota-backend-bytes", "8589934592", "--auto-compaction-mode", "periodic", "--auto-compaction-retention", "1m"}
	for n, listen := range advertised {
		// Members send their messages as the replies of streams, so a delay of only the replies would
		// apply twice in each round trip.
		if l.Request > 0 {
			listen = s.peers.Addrs[members+n]
			proxy, err := tcpproxy.Start(ctx, advertised[n], listen, l)
			if err != nil {
				return err
			}
			s.proxies = append(s.proxies, proxy)
		}
		err := s.add(ctx, program, func(dir, addr string) []string {
			return slices.Concat(localserver.EtcdMemberArgs(dir, cluster[n], cluster), localserver.EtcdListenArgs("http://"+addr, "http://"+listen), settings)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// add starts one server, whose arguments depend on its directory and its address for clients.
func (s *startedTarget) add(ctx context.Context, program string, args func(dir, addr string) []string) error {
	server, err := localserver.StartTemporary(ctx, s.scheme, func(dir, addr string) (*exec.Cmd, error) {
		return exec.CommandContext(context.WithoutCancel(ctx), program, args(dir, addr)...), nil
	})
	if err != nil {
		return err
	}
	s.members = append(s.members, server)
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
func (s *startedTarget) url() string {
	if s.scheme == "redis" {
		return "redis://" + s.members[0].Addr + "/0"
	}
	addrs := make([]string, len(s.members))
	for i, server := range s.members {
		addrs[i] = server.Addr
	}
	return "etcd://" + strings.Join(addrs, ",")
}

func (s *startedTarget) addLatency(ctx context.Context, l tcpproxy.Latency) error {
	for _, server := range s.members {
		proxy, err := tcpproxy.Start(ctx, "127.0.0.1:0", server.Addr, l)
		if err != nil {
			return err
		}
		s.proxies = append(s.proxies, proxy)
		s.detours = append(s.detours, server.Addr, proxy.Addr)
	}
	return nil
}

func (s *startedTarget) pod(n int) string {
	return strings.NewReplacer(s.detours...).Replace(s.target.pod(n))
}

// leader returns the server that orders the store's writes, and a description of that server.
func (s *startedTarget) leader(ctx context.Context) (*localserver.Temporary, string, error) {
	etcd, ok := s.target.(*etcdTarget)
	if !ok || len(s.members) == 1 {
		return s.members[0], s.scheme, nil
	}
	all, err := etcd.scrape(ctx)
	if err != nil {
		return nil, "", err
	}
	for i, metrics := range all {
		if metrics["etcd_server_is_leader"] == 1 {
			return s.members[i], "the etcd leader", nil
		}
	}
	return nil, "", errors.New("the etcd cluster has no leader")
}

func (s *startedTarget) clean(context.Context) error { return nil }
func (s *startedTarget) close() error                { return errors.Join(s.target.close(), s.end()) }

// end kills the servers and removes their data.
func (s *startedTarget) end() error {
	errs := make([]error, len(s.members))
	for i, server := range s.members {
		errs[i] = server.Remove(syscall.SIGKILL)
	}
	for _, proxy := range s.proxies {
		proxy.Close()
	}
	s.peers.Release()
	return errors.Join(errs...)
}
