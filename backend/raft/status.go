package raft

import "time"

// A Status is one member's view of the cluster.
type Status struct {
	ID      string    `json:"id"`      // ID of the reporting member
	Addr    string    `json:"addr"`    // its advertised address
	Cluster string    `json:"cluster"` // cluster ID; empty if the member has not joined a cluster yet
	Role    string    `json:"role"`    // "leader", "follower", "candidate", "joining" or "stopped"
	Leader  string    `json:"leader"`  // ID of the leader; empty if unknown
	Term    uint64    `json:"term"`
	Commit  uint64    `json:"commit"`  // commit index
	Applied uint64    `json:"applied"` // index of the latest applied entry
	Records int       `json:"records"`
	Epoch   string    `json:"epoch"`
	Now     time.Time `json:"now"`     // store clock
	Wall    time.Time `json:"wall"`    // the member's wall clock
	LogSize int64     `json:"logSize"` // bytes logged since the latest snapshot

	// LogLimit is the snapshot threshold in bytes. The member takes a snapshot when LogSize exceeds
	// this threshold.
	//
	// DiskSize and DiskFree are the total and free space of the file system that holds the data
	// directory. Both are measured every second. DiskSize is 0 if the operating system does not
	// report it.
	LogLimit int64 `json:"logLimit"`
	DiskSize int64 `json:"diskSize"`
	DiskFree int64 `json:"diskFree"` // bytes available to this member

	// MemoryUsed is the estimated size of the data in bytes. MemoryQuota is the smallest quota of all
	// voters. It is 0 unless the reporting member is a leader that enforces a quota.
	MemoryUsed  int64 `json:"memoryUsed,omitempty"`
	MemoryQuota int64 `json:"memoryQuota,omitempty"`

	Members []Member `json:"members"`

	// Absent holds the addresses in the reporting member's host list that belong to no member. It is empty
	// unless that list has three or more hosts and includes the reporting member.
	Absent []string `json:"absent,omitempty"`

	// RolledBack is true if the leader has detected that the store was rolled back to older data.
	// The leader rejects clients that have seen a write that was lost in the rollback. To resume
	// serving these clients, call [Store.Adopt].
	RolledBack bool `json:"rolledBack,omitempty"`

	// Founder is the first host in the member's host list. If no cluster exists yet, that host
	// bootstraps the cluster.
	Founder string `json:"founder,omitempty"`
}

// A Member describes one cluster member in a [Status].
type Member struct {
	ID      string        `json:"id"`
	Addr    string        `json:"addr"`
	Voter   bool          `json:"voter"`
	Leader  bool          `json:"leader"`
	Silent  time.Duration `json:"silent"`            // how long the leader has been unable to reach the member; 0 if reachable or Unknown
	Unknown bool          `json:"unknown,omitempty"` // reachability is unknown, because the reporting member is not the leader
	Applied uint64        `json:"applied,omitempty"` // index of the latest applied entry; 0 if unknown
	Skew    time.Duration `json:"skew"`              // the member's clock minus the leader's clock

	// Stalled is how long a reachable member has accepted none of the log entries that wait for it, or
	// 0 if it makes progress. A stalled voter does not count towards the quorum.
	Stalled time.Duration `json:"stalled,omitempty"`

	MemoryQuota int64 `json:"memoryQuota,omitempty"` // see [Settings.MemoryQuota]; 0 if unknown
}

// A Digest is the hash of a member's state at a log index. Digests with the same index must have
// the same hash.
type Digest struct {
	ID    string `json:"id"`
	Addr  string `json:"addr"`
	Index uint64 `json:"index"` // 0 if the member did not report a hash
	Hash  string `json:"hash"`  // SHA-256
	Error string `json:"error,omitempty"`
}
