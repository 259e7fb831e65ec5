package bench

import (
	"context"
	"errors"
	"strings"

	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

// A startedTarget is a store whose servers the run started. Closing it stops the servers and deletes
// their data.
type startedTarget struct {
	target

	servers *serverGroup
	proxies []*tcpproxy.Proxy // empty if the pods connect directly
}

// openStarted starts the servers of a store and opens a target on them.
func openStarted(ctx context.Context, c *Config, kind, run string, w *Workload) (target, error) {
	servers, err := startServers(ctx, c.Programs, kind, w.taskLoad().latency)
	if err != nil {
		return nil, err
	}
	inner, err := openTarget(ctx, &Config{Address: servers.url()}, run, w)
	if err != nil {
		return nil, errors.Join(err, servers.end())
	}
	return &startedTarget{target: inner, servers: servers}, nil
}

func (s *startedTarget) addLatency(ctx context.Context, l tcpproxy.Latency) error {
	for _, server := range s.servers.members {
		proxy, err := tcpproxy.Start(ctx, "127.0.0.1:0", server.Addr, l)
		if err != nil {
			return err
		}
		s.proxies = append(s.proxies, proxy)
	}
	return nil
}

func (s *startedTarget) pod(n int) string {
	var pairs []string
	for i, proxy := range s.proxies {
		pairs = append(pairs, s.servers.members[i].Addr, proxy.Addr)
	}
	return strings.NewReplacer(pairs...).Replace(s.target.pod(n))
}

// leader returns the server that orders the store's writes, and a description of that server.
func (s *startedTarget) leader(ctx context.Context) (*localserver.Temporary, string, error) {
	members := s.servers.members
	etcd, ok := s.target.(*etcdTarget)
	if !ok || len(members) == 1 {
		return members[0], s.servers.scheme, nil
	}
	all, err := etcd.scrape(ctx)
	if err != nil {
		return nil, "", err
	}
	for i, metrics := range all {
		if metrics["etcd_server_is_leader"] == 1 {
			return members[i], "the etcd leader", nil
		}
	}
	return nil, "", errors.New("the etcd cluster has no leader")
}

func (s *startedTarget) clean(context.Context) error { return nil }

func (s *startedTarget) close() error {
	for _, proxy := range s.proxies {
		proxy.Close()
	}
	return errors.Join(s.target.close(), s.servers.end())
}
