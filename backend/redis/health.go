package redis

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// Thresholds for the health findings.
const (
	nearLimit     = 0.80                   // fraction of memory or connections in use that triggers a warning
	atLimit       = 0.95                   // fraction of memory in use at which the finding is severe
	slowFork      = 500 * time.Millisecond // the server is blocked during a fork, while session TTLs keep running
	delayedSyncs  = 10                     // number of delayed fsyncs since the server started
	maxReplicaLag = 10 * time.Second       // time since a replica last acknowledged data
)

// healthFindings reports resources that the server is about to exhaust, even if it is configured
// correctly.
func healthFindings(f serverInfo) []core.Finding {
	found := remote.Findings(append(memoryFindings(f), diskFindings(f)...))
	if most, now := f.number("maxclients"), f.number("connected_clients"); most > 0 && now >= nearLimit*most {
		found.Add("maxclients", fmt.Sprintf("%.0f of %.0f connections are in use; pods cannot connect once the limit is reached", now, most),
			"raise maxclients with CONFIG SET and in redis.conf, or use CLIENT LIST to find the clients that hold the connections")
	}
	return found
}

// number returns a numeric field of INFO, or 0 if the field is missing.
func (f *serverInfo) number(name string) float64 {
	n, err := strconv.ParseFloat(f.info[name], 64)
	if err != nil {
		return 0
	}
	return n
}

// memoryFindings reports memory use that is close to maxmemory or to the machine's total memory.
func memoryFindings(f serverInfo) []core.Finding {
	used, limit, machine := f.number("used_memory"), f.number("maxmemory"), f.number("total_system_memory")
	found := core.Finding{Setting: "maxmemory", Topic: core.TopicSpace}
	switch {
	case limit > 0 && used >= nearLimit*limit:
		found.Severe = used >= atLimit*limit
		state := "nearly full"
		if used >= limit {
			state = "full"
		}
		found.Problem = fmt.Sprintf("the server is %s (%s of %s in use); at the limit, new jobs are rejected and less handler output is stored",
			state, mebibytes(used), mebibytes(limit))
		found.Remedy = "raise maxmemory with CONFIG SET and in redis.conf, or store less by deleting jobs or lowering their payload size or keep setting; use redis-cli --bigkeys to find other large keys"
	case limit == 0 && machine > 0 && used >= nearLimit*machine:
		found.Problem = fmt.Sprintf("no limit is set, and %s of the machine's %s are in use; the kernel will kill the server when memory runs out", mebibytes(used), mebibytes(machine))
		found.Remedy = "set maxmemory to the memory that the machine can spare, so that the server rejects writes instead, or add memory"
	case limit > machine && machine > 0:
		found.Problem = fmt.Sprintf("the limit is %s but the machine has only %s, so the kernel will kill the server before it starts rejecting writes", mebibytes(limit), mebibytes(machine))
		found.Remedy = "use CONFIG SET to lower maxmemory to the memory that the machine can spare"
	default:
		return nil
	}
	return []core.Finding{found}
}

func mebibytes(n float64) string { return fmt.Sprintf("%.1f MiB", n/(1<<20)) }

// diskFindings reports an append-only file that grows without bound, a slow disk and slow forks.
func diskFindings(f serverInfo) []core.Finding {
	var found remote.Findings
	add := func(setting, remedy, format string, args ...any) {
		found = append(found, core.Finding{Setting: setting, Problem: fmt.Sprintf(format, args...), Remedy: remedy})
	}
	if f.hasAOF() {
		size := mebibytes(f.number("aof_current_size"))
		if v := f.info["aof_last_bgrewrite_status"]; v != "" && v != "ok" {
			add("aof_last_bgrewrite_status", "check the server's log; usually the disk is full or the fork failed for lack of memory (set vm.overcommit_memory=1)",
				"the last rewrite of the append-only file failed (%s); the file is %s and will grow until a rewrite succeeds", v, size)
		}
		if f.config["auto-aof-rewrite-percentage"] == "0" {
			add("auto-aof-rewrite-percentage", configRemedy("auto-aof-rewrite-percentage", "100")+", or run BGREWRITEAOF on a schedule",
				"with the value 0, the append-only file is never rewritten automatically; it is %s and will grow until the disk is full", size)
		}
		if n := f.number("aof_delayed_fsync"); n >= delayedSyncs {
			add("aof_delayed_fsync", "use a faster or dedicated disk",
				"%.0f writes since the server started were delayed because a disk sync took longer than a second", n)
		}
	}
	if took := time.Duration(f.number("latest_fork_usec")) * time.Microsecond; took >= slowFork {
		add("latest_fork_usec", "store less data on this server, and disable transparent huge pages on its machine (echo never > /sys/kernel/mm/transparent_hugepage/enabled)",
			"the last snapshot or rewrite blocked the server for %v, and claims are delayed by the same amount", took.Round(time.Millisecond))
	}
	return found
}

// replicaLagFindings reports replicas that are still syncing or are lagging behind the primary.
func replicaLagFindings(f serverInfo) []core.Finding {
	var found remote.Findings
	for _, r := range replicasOf(f.info) {
		name := "replica " + net.JoinHostPort(r.ip, r.port)
		switch {
		case r.state != "online":
			found.Add(name, "the replica has not finished syncing ("+r.state+"), so a failover to it would lose data",
				"wait until the replica is online; if it stays in this state, check its log")
		case r.lag >= maxReplicaLag:
			found.Add(name, fmt.Sprintf("the replica has not acknowledged any data for %v, so a failover to it would lose the claims made in that time", r.lag),
				"check the replica's log and the network between the primary and the replica")
		}
	}
	return found
}

// authFindings reports servers that accept unauthenticated clients on a non-loopback address. It
// tests each server by connecting without a password.
func (s *Store) authFindings(ctx context.Context) []core.Finding {
	var found remote.Findings
	for _, n := range s.current().nodes {
		at, open := allowsAnonymous(ctx, n.client.Options())
		if !open || isLocal(at) {
			continue
		}
		f := core.Finding{
			Setting: "requirepass",
			Problem: "the server requires no password, so anyone who can reach " + at.String() + " can delete jobs or make the pods run programs",
			Remedy:  "create an ACL user for the pods (see docs/operations/redis.md), then run \"ACL SETUSER default off\"",
		}
		if s.layout.cluster {
			f.Problem = n.addr + ": " + f.Problem
		}
		found = append(found, f)
	}
	return found
}

// allowsAnonymous reports whether a server accepts a client that has neither a password nor a
// certificate. It also returns the address that it connected to.
func allowsAnonymous(ctx context.Context, ours *goredis.Options) (at net.Addr, open bool) {
	o := *ours
	if c := o.TLSConfig; c != nil && (len(c.Certificates) > 0 || c.GetClientCertificate != nil) {
		return nil, false // clients authenticate with a certificate
	}
	o.Username, o.Password, o.DB = "", "", 0
	o.CredentialsProvider, o.CredentialsProviderContext, o.StreamingCredentialsProvider = nil, nil, nil
	o.OnConnect, o.PoolSize, o.MinIdleConns, o.MaxIdleConns, o.MaxRetries = nil, 1, 0, 0, -1
	dial := o.Dialer
	o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if err == nil {
			at = c.RemoteAddr()
		}
		return c, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c := goredis.NewClient(&o)
	defer c.Close() //nolint:errcheck // the client made no writes
	return at, c.Ping(ctx).Err() == nil
}

// isLocal reports whether a is a loopback address or a Unix socket.
func isLocal(a net.Addr) bool {
	t, ok := a.(*net.TCPAddr)
	return !ok || t.IP.IsLoopback()
}
