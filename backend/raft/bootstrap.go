package raft

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// discoverCluster determines which cluster this member belongs to. That is the cluster recorded in
// its data directory, the cluster of the listed hosts, or a new cluster that it must bootstrap.
//
// If any host already belongs to a cluster, the member joins that cluster. This prevents a member
// that lost its directory from bootstrapping a second one. A member bootstraps only after a
// majority of the hosts have reported that they belong to no cluster.
func (n *node) discoverCluster(ctx context.Context) (bootstrap bool, err error) {
	empty, err := n.disk.IsEmpty()
	if err != nil {
		return false, err
	}
	own := n.disk.Identity().Cluster
	for logged := false; ; {
		statuses := n.pollHosts(ctx)
		cluster := firstCluster(statuses, own)
		switch {
		case cluster != "" && own != "" && cluster != own:
			return false, n.wrongClusterError(own, cluster)
		case !empty && own != "":
			return false, nil
		case cluster != "":
			return false, n.disk.SetCluster(cluster) // must be saved before any Raft state
		case n.conflictingBootstrapHost(statuses) != "":
			return false, fmt.Errorf("%w: cannot bootstrap the cluster because this member's host list starts with %s, but another member's list starts with %s; give all members the same host list",
				core.ErrRefused, n.settings.Hosts[0], n.conflictingBootstrapHost(statuses))
		case n.mayBootstrap(statuses):
			// If an earlier bootstrap crashed before Raft stored any state, reuse its cluster ID.
			return true, n.disk.SetCluster(cmp.Or(own, table.NewEpoch()))
		}
		if !logged {
			logged = true
			n.log.Info("waiting for the cluster to be bootstrapped", slog.String("by", n.settings.Hosts[0]), slog.Any("hosts", n.settings.Hosts))
		}
		if !ctxtime.Sleep(ctx, discoveryInterval) {
			return false, fmt.Errorf("%w: %s", ctx.Err(), n.explainNoCluster(statuses))
		}
	}
}

// explainNoCluster describes why no cluster has been bootstrapped. It suggests an advertise
// parameter if a member's own address differs from its address in the host list.
func (n *node) explainNoCluster(statuses map[string]Status) string {
	hosts := n.settings.Hosts
	first, listed := statuses[hosts[0]], slices.Contains(hosts, n.self)
	responded := []string{"this member"}
	for _, host := range hosts {
		if _, ok := statuses[host]; ok {
			responded = append(responded, host)
		}
	}
	reason := fmt.Sprintf("the hosts are %s, but only %s responded, and none belongs to a cluster; the first host bootstraps the cluster once a majority responds",
		strings.Join(hosts, ", "), strings.Join(responded, ", "))
	switch {
	case first.Addr != "" && first.Addr != hosts[0]:
		reason += fmt.Sprintf(". %s responds but advertises itself as %s; if it is also waiting, start it with advertise=%s", hosts[0], first.Addr, hosts[0])
	case !listed:
		reason += fmt.Sprintf(". None of the hosts matches this machine (%s); if this machine is in the list, set advertise= to its entry, for example advertise=%s", n.addr, hosts[0])
	}
	return reason
}

// wrongClusterError returns the error for a data directory that belongs to a different cluster than
// the hosts do.
func (n *node) wrongClusterError(own, cluster string) error {
	return fmt.Errorf("%w: the data directory %s belongs to cluster %s, but the configured hosts (%s) belong to cluster %s; correct the host list, or keep this directory and give the pod another one",
		core.ErrRefused, n.settings.Dir, own, strings.Join(n.settings.Hosts, ", "), cluster)
}

// firstCluster returns the cluster ID that the hosts report, or "" if there is none. If the hosts
// disagree, it returns an ID other than own, so that the caller detects the mismatch.
func firstCluster(statuses map[string]Status, own string) string {
	first := ""
	for _, a := range statuses {
		if a.Cluster != "" && (first == "" || a.Cluster != own) {
			first = a.Cluster
		}
	}
	return first
}

// conflictingBootstrapHost returns another member's bootstrap host if it differs from this
// member's, and "" otherwise. With different bootstrap hosts, two clusters could form.
func (n *node) conflictingBootstrapHost(statuses map[string]Status) string {
	for _, a := range statuses {
		if a.Founder != n.bootstrapHost() {
			return a.Founder
		}
	}
	return ""
}

// mayBootstrap reports whether this member is the first host and a majority of the hosts, including
// this member, has responded.
func (n *node) mayBootstrap(statuses map[string]Status) bool {
	hosts := n.settings.Hosts
	if len(hosts) == 0 {
		return true
	}
	return hosts[0] == n.self && 2*(len(statuses)+1) > len(hosts)
}

// pollHosts requests the status of all other hosts concurrently. The result omits hosts that did
// not respond.
func (n *node) pollHosts(ctx context.Context) map[string]Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var (
		mu       sync.Mutex
		wg       sync.WaitGroup
		statuses = map[string]Status{}
	)
	for _, host := range n.settings.Hosts {
		if host == n.self {
			continue
		}
		wg.Go(func() {
			var s Status
			if err := n.client.GetJSON(ctx, host, pathStatus, &s); err != nil || s.ID == n.disk.Identity().ID {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			statuses[host] = s
		})
	}
	wg.Wait()
	return statuses
}
