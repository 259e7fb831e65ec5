package redis

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// persistenceFindings reports the data that would be lost if the server's process or machine
// crashed.
func persistenceFindings(f serverInfo) []core.Finding {
	if f.hostedBy(memoryDB) {
		return nil
	}
	var found remote.Findings
	switch {
	case !f.hasAOF() && !f.isReplicated():
		found.Severe("appendonly", "the server reports neither an append-only file nor a replica, so a crash loses accepted jobs and tasks", f.appendOnlyRemedy())
	case !f.hasAOF():
		found.Add("appendonly", "the server has no append-only file, so jobs and tasks are lost if the primary and its replicas fail together, "+
			"or if the primary restarts before a replica takes over", f.appendOnlyRemedy())
	case f.config["appendfsync"] == "no":
		found.Severe("appendfsync", "the append-only file is never synced, so a machine crash loses about 30 s of writes",
			configRemedy("appendfsync", "everysec"))
	case f.skipsSyncs():
		found.Severe("no-appendfsync-on-rewrite", "the append-only file is not synced while the server saves a snapshot or rewrites the file, "+
			"so a machine crash at that time loses about 30 s of writes", configRemedy("no-appendfsync-on-rewrite", "no"))
	case f.config["appendfsync"] == "everysec":
		found.Add("appendfsync", "with everysec, a crash can lose the last two seconds of writes",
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

func (f *serverInfo) hasAOF() bool {
	return f.info["aof_enabled"] == "1" || f.config["appendonly"] == "yes"
}

// skipsSyncs reports whether the server suspends appendfsync while a child process writes to disk.
func (f *serverInfo) skipsSyncs() bool { return f.config["no-appendfsync-on-rewrite"] == "yes" }

// isReplicated reports whether the server has a replica, or has had one recently. A server keeps its
// replication backlog for an hour after its last replica has left, and after it was promoted. Pods
// and commands can therefore start while a replica is being replaced.
func (f *serverInfo) isReplicated() bool {
	return f.number("connected_slaves") > 0 || f.info["repl_backlog_active"] == "1"
}

// checkDurability returns an error unless the server is known to meet the required durability.
func checkDurability(f serverInfo, want Durability) error {
	switch {
	case want == "",
		want == DurabilityRDB && (f.hasAOF() || f.config["save"] != ""),
		want == DurabilityAOF && f.hasAOF(),
		want == DurabilityAlways && f.hasAOF() && f.config["appendfsync"] == "always" && !f.skipsSyncs():
		return nil
	}
	state := fmt.Sprintf("appendonly=%v appendfsync=%q no-appendfsync-on-rewrite=%v save=%q", f.hasAOF(), f.config["appendfsync"], f.skipsSyncs(), f.config["save"])
	if len(f.unavailable) > 0 {
		state = "unknown because the server does not allow " + strings.Join(f.unavailable, " and ")
	}
	return fmt.Errorf("the URL requires \"durability=%s\", but the server's persistence settings are %s; change the server's settings, or lower the durability level in the URL", want, state)
}
