package cmdutil

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/internal/rpc"
)

// An UnreachableError reports that a backend could not be reached. For a server's HTTP API, the
// backend can also be the store behind the server.
type UnreachableError struct {
	url string // with secrets redacted
	err error

	Setting string // where the user has set the URL
}

func (u *UnreachableError) Error() string {
	store, ok := errors.AsType[*rpc.StoreError](u.err)
	switch {
	case !ok:
		return u.url + " cannot be reached: " + u.reason()
	case errors.Is(store, context.DeadlineExceeded):
		return u.url + " is up, but its store did not respond in time; check the store and the server's log, or increase --" + FlagWait
	}
	return u.url + " is up, but it cannot reach its store: " + store.Err.Error() + "; check the store and the server's log"
}

func (u *UnreachableError) Unwrap() error { return u.err }

// NewUnreachableError returns an [UnreachableError] for url, with its secrets redacted.
func NewUnreachableError(url string, err error) error {
	return &UnreachableError{backend.Redact(url), err, "--" + FlagBackend + " or " + EnvBackend}
}

// reason returns the cause and a remedy. For common network errors it omits the chain of wrapped
// errors.
func (u *UnreachableError) reason() string {
	dns, named := errors.AsType[*net.DNSError](u.err)
	switch {
	case errors.Is(u.err, syscall.ECONNREFUSED) && isRaftMember(u.url):
		return "connection refused; start the other members, including the one that stopped last, or correct the hosts in " + u.Setting
	case errors.Is(u.err, syscall.ECONNREFUSED) && IsRaft(u.url):
		return "connection refused; start the cluster's members (for a local cluster, belfry pod --backend raft), or set another address in " + u.Setting
	case errors.Is(u.err, syscall.ECONNREFUSED):
		return "connection refused; start the server, or set another address in " + u.Setting
	case named && dns.IsNotFound:
		return "unknown host " + dns.Name + "; correct the host name in " + u.Setting
	case errors.Is(u.err, context.DeadlineExceeded), errors.Is(u.err, syscall.ETIMEDOUT):
		return u.err.Error() + "; check the address and any firewalls, or increase --" + FlagWait
	}
	return u.err.Error()
}
