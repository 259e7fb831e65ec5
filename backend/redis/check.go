package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// serverInfo holds a server's status and configuration. Values that the server did not report are
// empty.
type serverInfo struct {
	node        string            // node address; set only in a cluster
	info        map[string]string // fields returned by INFO
	config      map[string]string // CONFIG GET values for checkedSettings
	policy      string            // eviction policy; empty if the server allows no command that reports it
	unavailable []string          // commands that the server refused to run

	waitErr error // why the server refuses to run WAIT; nil if it runs the command

	policyAccepted bool // the URL has unsafe=maxmemory-policy
}

// checkedSettings returns the settings that must be read with CONFIG GET because INFO may not
// report them.
func checkedSettings() []string {
	return []string{"appendonly", "appendfsync", "no-appendfsync-on-rewrite", "save", "cluster-require-full-coverage", "auto-aof-rewrite-percentage", "maxmemory-policy"}
}

// Check implements [core.Checker].
func (s *Store) Check(ctx context.Context) ([]core.Finding, error) {
	all, err := s.serverInfos(ctx, checkedSettings())
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	loss, err := s.lossFindings(ctx)
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	return slices.Concat(loss, s.allFindings(ctx, all), s.channelFindings(ctx, s.tryPublish, s.trySubscribe), s.certificateFindings(ctx, all)), nil
}

// checkServers returns an error if any server is certain to lose claims or is less durable than the
// settings require.
func (s *Store) checkServers(ctx context.Context) error {
	all, err := s.serverInfos(ctx, checkedSettings())
	for _, f := range all {
		if err == nil {
			err = nodeError(f, s.checkServer(f))
		}
		if err == nil && len(f.unavailable) > 0 {
			backend.Logger(ctx).Warn("cannot check all Redis server settings; run belfry doctor for details",
				slog.String("server", cmp.Or(f.node, s.settings.addrs()[0])), slog.Any("withheld", f.unavailable))
		}
	}
	if err != nil {
		return err
	}
	for _, found := range slices.Concat(identityFindings(all[0]), s.channelFindings(ctx, s.tryPublish)) {
		backend.Logger(ctx).Warn("the Redis server limits belfry", slog.String("problem", found.Problem), slog.String("remedy", found.Remedy))
	}
	return nil
}

func (s *Store) checkServer(f serverInfo) error {
	mode := cmp.Or(f.info["redis_mode"], f.info["server_mode"]) // Valkey 8 renamed the field
	if mode == "cluster" && !s.layout.cluster {
		return errors.New("the server is a Redis Cluster node; use redis+cluster://")
	}
	for _, found := range serverFindings(f) {
		for _, name := range refusable() {
			if found.Severe && found.Setting == name && !s.settings.accepts(name) {
				return fmt.Errorf("%s: %s; %s; to accept the risk instead, add \"unsafe=%s\" to the URL", name, found.Problem, found.Remedy, name)
			}
		}
	}
	if err := s.checkReplicas(f); err != nil {
		return err
	}
	return checkDurability(f, s.settings.Durability)
}

// serverInfos reads the status and the given settings of every server in the view.
func (s *Store) serverInfos(ctx context.Context, settings []string) ([]serverInfo, error) {
	return read(ctx, s, func(ctx context.Context, r *readPipeline) ([]serverInfo, error) {
		var all []serverInfo
		for _, n := range r.view.nodes {
			f, err := readServerInfo(ctx, n.client, settings)
			if err == nil && (f.number("connected_slaves") > 0 || s.settings.Confirm.Replicas > 0) {
				if err = n.client.Do(ctx, "wait", 0, 1).Err(); commandUnavailable(err) {
					f.waitErr, err = err, nil
				}
			}
			if err != nil {
				r.failed = append(r.failed, failure{n, err})
				return nil, r.view.wrapError(n, err)
			}
			if s.layout.cluster {
				f.node = n.addr
			}
			f.policyAccepted = s.settings.accepts("maxmemory-policy")
			all = append(all, f)
		}
		return all, nil
	})
}

func readServerInfo(ctx context.Context, c *goredis.Client, settings []string) (serverInfo, error) {
	f := serverInfo{info: map[string]string{}, config: map[string]string{}}
	text, err := c.Info(ctx).Result()
	if commandUnavailable(err) {
		f.unavailable = append(f.unavailable, "INFO")
		err = c.Ping(ctx).Err() // the refusal may have come from the setup of the connection
	}
	if err != nil {
		return serverInfo{}, err
	}
	f.info = parseInfo(text)
	for _, name := range settings {
		got, err := c.ConfigGet(ctx, name).Result()
		if commandUnavailable(err) {
			f.unavailable = append(f.unavailable, "CONFIG GET")
			break
		}
		if err != nil {
			return serverInfo{}, err
		}
		f.config[name] = got[name]
	}
	f.policy = cmp.Or(f.info["maxmemory_policy"], f.config["maxmemory-policy"])
	if f.policy == "" && len(f.info) > 0 {
		f.policy = unreportedPolicy
	}
	return f, nil
}

// configRemedy returns instructions for changing a setting permanently. CONFIG SET alone is lost at
// the next restart.
func configRemedy(name, value string) string {
	return fmt.Sprintf("run CONFIG SET %s %s and put %[1]s %[2]s in redis.conf", name, value)
}

// serverFindings returns the problems found in one server's status and configuration.
func serverFindings(f serverInfo) []core.Finding {
	var found remote.Findings
	for _, command := range f.unavailable {
		found.Add(command, "the server does not allow this command, so some of its settings cannot be checked",
			"allow the command (ACL SETUSER ... +info +config|get); if a hosted server has disabled it, check the settings manually")
	}
	found = append(found, evictionFindings(f)...)
	if r := f.info["role"]; r != "" && r != "master" {
		found.Severe("role", "the server is a "+r+", so it rejects writes and its data may be stale",
			"use the address of its primary, "+f.info["master_host"]+":"+f.info["master_port"])
	}
	found = append(found, identityFindings(f)...)
	found = append(found, persistenceFindings(f)...)
	found = append(found, replicationFindings(f)...)
	return append(found, healthFindings(f)...)
}

// replicationFindings reports what would let a failover lose writes.
func replicationFindings(f serverInfo) []core.Finding {
	if f.info["role"] != "master" || f.number("connected_slaves") == 0 || f.hostedBy(memoryDB) {
		return nil
	}
	var found remote.Findings
	switch {
	case errorCode(f.waitErr) == "NOPERM":
		found.Severe("replicas", "the user may not run WAIT, so a failover loses the latest tasks and claims", waitRemedy)
	case f.waitErr != nil:
		found.Add("replicas", "the server has no WAIT command, so a failover can lose the latest tasks and claims",
			"use a server that has the command, or make the jobs idempotent")
	}
	return append(found, replicaLagFindings(f)...)
}
