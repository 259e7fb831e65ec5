package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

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

	policyAccepted bool // the URL has unsafe=maxmemory-policy
}

// checkedSettings returns the settings that must be read with CONFIG GET because INFO may not
// report them.
func checkedSettings() []string {
	return []string{"appendfsync", "save", "min-replicas-to-write", "cluster-require-full-coverage", "auto-aof-rewrite-percentage", "maxmemory-policy"}
}

// Check implements [core.Checker].
func (s *Store) Check(ctx context.Context) ([]core.Finding, error) {
	all, err := s.serverInfos(ctx, checkedSettings())
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	return slices.Concat(s.allFindings(ctx, all), s.channelFindings(ctx, s.tryPublish, s.trySubscribe), s.certificateFindings(ctx, all)), nil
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
	return s.checkWaitAllowed(ctx)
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
	if err := s.checkReplicaCount(f); err != nil {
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
	} else if err != nil {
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

// persistenceFindings reports the data that would be lost if the server's process or machine
// crashed.
func persistenceFindings(f serverInfo) []core.Finding {
	if f.info["aof_enabled"] == "" || f.hostedBy(memoryDB) {
		return nil
	}
	var found remote.Findings
	switch {
	case f.info["aof_enabled"] == "0" && f.hostedBy(elastiCache):
		found = elastiCacheFindings(f)
	case f.info["aof_enabled"] == "0" && f.config["save"] == "" && f.hasSetting("save"):
		found.Severe("appendonly", "persistence is disabled, so a restart loses all jobs and claims", configRemedy("appendonly", "yes"))
	case f.info["aof_enabled"] == "0":
		found.Severe("appendonly", "only snapshots are enabled, so a crash loses the claims made since the last snapshot and those triggers run again",
			f.appendOnlyRemedy())
	case f.config["appendfsync"] == "no":
		found.Severe("appendfsync", "the append-only file is never synced, so a machine crash loses about 30 s of claims",
			configRemedy("appendfsync", "everysec"))
	case f.config["appendfsync"] == "everysec":
		found.Add("appendfsync", "with everysec, a machine crash loses up to 1 s of claims, and killing the process loses the claims made since the current disk sync began; pods that saw the lost claims detect the rollback and stop",
			configRemedy("appendfsync", "always")+" (this costs one disk sync per batch)")
	}
	for _, name := range []string{"aof_last_write_status", "rdb_last_bgsave_status"} {
		if v := f.info[name]; v != "" && v != "ok" {
			found.Severe(name, "the last write to disk failed: "+v,
				"check the server's log; the disk is usually full or read-only")
		}
	}
	return found
}

// replicationFindings reports the data that would be lost in a failover.
func replicationFindings(f serverInfo) []core.Finding {
	n := f.info["connected_slaves"]
	if f.info["role"] != "master" || n == "" || n == "0" || f.hostedBy(memoryDB) {
		return nil
	}
	return append([]core.Finding{{
		Setting: "replication",
		Problem: "a failover can lose recent job claims because replication is asynchronous (connected replicas: " + n + ")",
		Remedy:  "to limit the loss, set \"min-replicas-to-write 1\" and \"min-replicas-max-lag 10\" in Redis",
	}}, replicaLagFindings(f)...)
}

// hasSetting reports whether CONFIG GET returned the setting. An empty string is a valid value for
// some settings.
func (f *serverInfo) hasSetting(setting string) bool {
	_, ok := f.config[setting]
	return ok
}

// checkDurability returns an error unless the server is known to meet the required durability.
func checkDurability(f serverInfo, want Durability) error {
	aof := f.info["aof_enabled"] == "1"
	switch {
	case want == "",
		want == DurabilityRDB && (aof || f.config["save"] != ""),
		want == DurabilityAOF && aof,
		want == DurabilityAlways && aof && f.config["appendfsync"] == "always":
		return nil
	}
	state := fmt.Sprintf("appendonly=%v appendfsync=%q save=%q", aof, f.config["appendfsync"], f.config["save"])
	if len(f.unavailable) > 0 {
		state = "unknown because the server does not allow " + strings.Join(f.unavailable, " and ")
	}
	return fmt.Errorf("the URL requires \"durability=%s\", but the server's persistence settings are %s; change the server's settings, or lower the durability level in the URL", want, state)
}
