package raft

import (
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
)

// Settings holds the configuration for [New]. Use [ParseURL] to build it from a URL.
//
// If Dir is empty, the store is a client, not a cluster member. A client ignores every field
// except Hosts, Secret, SecondSecret, Timeout, Logger and those whose names start with TLS.
type Settings struct {
	// Hosts lists member addresses as "host:port". Clients send their requests to these addresses.
	// A new member contacts them to join the cluster. If no cluster exists yet, the first member in
	// the list bootstraps the cluster.
	Hosts []string

	Dir       string // data directory of a member; empty means a client, which stores nothing
	Listen    string // address to listen on; derived from Advertise or Hosts if empty
	Advertise string // address at which others reach this member; derived from Listen or Hosts if empty

	Secret  string // shared secret of at least 32 bytes from which the TLS key is derived; without it or TLSCA, only this account can connect, on loopback
	TLSCA   string // PEM file with the certificate authorities, for mutual TLS instead of Secret
	TLSCert string // PEM file with this side's certificate
	TLSKey  string // PEM file with this side's private key
	TLSName string // name required in the peer's certificate; empty means the dialed host

	// SecondSecret is another secret that peers may use, so that Secret can be rotated without
	// stopping the cluster. Two sides connect if they have a secret in common. It requires Secret.
	SecondSecret string

	NonVoter bool          // the member is never promoted to voter
	Stay     bool          // the member stays in the cluster when it is closed, instead of leaving; set it if the member restarts at the same address
	Dead     time.Duration // time after which an unreachable member may be removed; 1 s to 24 h, at least 4 × Election; 0 means 1 min
	Disk     time.Duration // a disk operation that takes longer than this is fatal; 100 ms to 1 h; 0 means 10 s
	Election time.Duration // election timeout; 100 ms to 10 s; 0 means 500 ms
	Timeout  time.Duration // timeout of one network request; 100 ms to 1 min; 0 means 3 s

	// MemoryQuota is the size of the data, in bytes, at which new jobs and tasks are refused with
	// [core.ErrFull]. The smallest quota of all voters applies. It must be at least 1 MB. If it is 0,
	// it follows from the member's memory and free disk space; see docs/operations/raft.md.
	MemoryQuota int64

	Logger *slog.Logger // nil means [slog.Default]

	// Fatal is a callback that should exit the process. The member calls it when the disk hangs,
	// the disk fails, or a log entry cannot be decoded. The member closes its connections first,
	// and calls Fatal at most once.
	//
	// If Fatal is nil, the member logs the error and exits the process with code 70.
	Fatal func(error)

	departure departure // set by ParseURL

	self    string            // this member's entry in Hosts, or Advertise if no entry matches
	network transport.Network // nil means TCP
	disk    *storage.Disk     // nil means that Dir is opened
	sim     sim               //nolint:unused,nolintlint // simulation hooks; empty in normal builds
}

// isLocal reports whether the cluster uses real connections without a secret or certificates.
func (s *Settings) isLocal() bool {
	_, tcp := s.network.(transport.TCP)
	return tcp && s.Secret == "" && s.TLSCA == ""
}

// security returns the authentication that the settings specify.
func (s *Settings) security() (transport.Security, error) {
	if s.isLocal() {
		return localSecurity()
	}
	c := transport.SecurityConfig{
		Secret: s.Secret, SecondSecret: s.SecondSecret,
		TLSCA: s.TLSCA, TLSCert: s.TLSCert, TLSKey: s.TLSKey, TLSName: s.TLSName, Logger: s.Logger,
	}
	return c.Load()
}
