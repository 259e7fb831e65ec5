package etcd

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// Settings is the configuration for [New]. [ParseURL] builds it from a URL.
type Settings struct {
	Endpoints    []string // host:port of one or more members; the store uses one at a time
	Username     string   // etcd user; empty disables password authentication
	Password     string
	PasswordFile string      // file that contains the password; read at every login
	TLS          *tls.Config // nil disables TLS
	Prefix       string      // key prefix; may contain letters, digits and :._-/, but no leading or trailing slash; empty means "belfry"

	Timeout    time.Duration // timeout for one request, from 100 ms to 1 min; 0 means 2 s
	MaxTxnOps  int           // the server's --max-txn-ops, from 16 to 10,000; 0 means 128
	MaxRequest int           // the server's --max-request-bytes, from 256 KiB to 64 MiB; 0 means 1.5 MiB
}

// Allowed ranges for the fields of Settings.
const (
	minTimeout, maxTimeout = 100 * time.Millisecond, time.Minute
	minTxnOps, maxTxnOps   = 16, 10_000
	minRequest, maxRequest = 256 << 10, 64 << 20
)

// complete fills in the defaults and validates the settings.
func (s *Settings) complete() error {
	s.setDefaults()
	if len(s.Endpoints) == 0 {
		return &core.FieldError{Field: "endpoints", Problem: "no endpoint is specified", Remedy: "list at least one etcd member, for example etcd://host:2379"}
	}
	for _, e := range s.Endpoints {
		if host, _, err := net.SplitHostPort(e); err != nil || host == "" {
			return &core.FieldError{Field: "endpoints", Problem: fmt.Sprintf("%q is not in host:port format", e), Remedy: "use an address such as host:2379"}
		}
	}
	switch {
	case s.Timeout < minTimeout || s.Timeout > maxTimeout:
		return outOfRange("timeout", s.Timeout, minTimeout, maxTimeout)
	case s.MaxTxnOps < minTxnOps || s.MaxTxnOps > maxTxnOps:
		return outOfRange("max_txn_ops", s.MaxTxnOps, minTxnOps, maxTxnOps)
	case s.MaxRequest < minRequest || s.MaxRequest > maxRequest:
		return outOfRange("max_request_bytes", s.MaxRequest, minRequest, maxRequest)
	}
	if err := s.checkLogin(); err != nil {
		return err
	}
	return checkPrefix(s.Prefix)
}

func (s *Settings) setDefaults() {
	s.Prefix = cmp.Or(s.Prefix, "belfry")
	s.Timeout = cmp.Or(s.Timeout, 2*time.Second)
	s.MaxTxnOps = cmp.Or(s.MaxTxnOps, 128)
	s.MaxRequest = cmp.Or(s.MaxRequest, 3<<19)
}

func outOfRange(field string, got, from, to any) error {
	return &core.FieldError{Field: field, Problem: fmt.Sprintf("%v is out of range", got), Remedy: fmt.Sprintf("use a value from %v to %v", from, to)}
}

// checkLogin returns an error unless the user and the password are either both set or both empty.
// It also checks that the password file can be read. Each login reads that file again.
func (s *Settings) checkLogin() error {
	switch {
	case s.Password != "" && s.PasswordFile != "":
		return &core.FieldError{Field: "password_file", Problem: "both a password and a password file are specified", Remedy: "specify only one of them"}
	case s.Username == "" && (s.Password != "" || s.PasswordFile != ""):
		return &core.FieldError{Field: "user", Problem: "a password is specified without a user", Remedy: "add a user name before the password in the URL"}
	case s.Username != "" && s.Password == "" && s.PasswordFile == "":
		return &core.FieldError{
			Field: "password", Problem: "the user has no password", // the name may be a password that lacks its colon
			Remedy: "add the password to the URL, or set \"password_file\"",
		}
	case s.PasswordFile != "":
		if _, err := s.password(); err != nil {
			return fmt.Errorf("%w: %w", core.ErrInvalid, err)
		}
	}
	return nil
}

// password returns the password for the next login, reading it from PasswordFile if that is set.
func (s *Settings) password() (string, error) {
	if s.PasswordFile == "" {
		return s.Password, nil
	}
	password, err := textfile.Secret(s.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("password_file: %w", err)
	}
	return password, nil
}

func checkPrefix(p string) error {
	if err := remote.CheckPrefix(p); err != nil {
		return err
	}
	if strings.HasPrefix(p, "/") || strings.HasSuffix(p, "/") {
		return &core.FieldError{Field: "prefix", Problem: fmt.Sprintf("%q begins or ends with a slash", p), Remedy: "remove the slash"}
	}
	return nil
}
