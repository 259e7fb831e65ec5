package raft

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

const minSecretLen = 32 // bytes

// applyDefaults fills in the defaults and rejects settings that are invalid or insecure.
func (s *Settings) applyDefaults() error {
	if err := s.defaultTimeouts(); err != nil {
		return err
	}
	if err := s.checkCredentials(); err != nil {
		return err
	}
	if s.Dir == "" && s.disk == nil {
		return s.checkClient()
	}
	if s.MemoryQuota != 0 && s.MemoryQuota < minQuota {
		return &core.FieldError{Field: "memory_quota", Problem: fmt.Sprintf("%d bytes are too few", s.MemoryQuota), Remedy: "use at least 1MB"}
	}
	if err := s.defaultAddrs(detectLocalHost()); err != nil {
		return err
	}
	return s.checkExposure()
}

func (s *Settings) defaultTimeouts() error {
	for _, t := range []struct {
		name            string
		value           *time.Duration
		fallback        time.Duration
		lowest, highest time.Duration
	}{
		{"dead_after", &s.Dead, time.Minute, time.Second, 24 * time.Hour},
		{"disk_timeout", &s.Disk, 10 * time.Second, 100 * time.Millisecond, time.Hour},
		{"election", &s.Election, 500 * time.Millisecond, 100 * time.Millisecond, 10 * time.Second},
		{"timeout", &s.Timeout, 3 * time.Second, 100 * time.Millisecond, time.Minute},
	} {
		*t.value = cmp.Or(*t.value, t.fallback)
		if *t.value < t.lowest || *t.value > t.highest {
			return &core.FieldError{Field: t.name, Problem: fmt.Sprintf("%v is out of range", *t.value), Remedy: fmt.Sprintf("use a value from %v to %v", t.lowest, t.highest)}
		}
	}
	if s.Dead < 4*s.Election {
		return &core.FieldError{
			Field: "dead_after", Problem: fmt.Sprintf("%v is too short for an election timeout of %v", s.Dead, s.Election),
			Remedy: fmt.Sprintf("use at least %v", 4*s.Election),
		}
	}
	return nil
}

// checkCredentials validates the combination of the secret and the TLS file names.
func (s *Settings) checkCredentials() error {
	named := 0
	for _, file := range []string{s.TLSCA, s.TLSCert, s.TLSKey} {
		if file != "" {
			named++
		}
	}
	switch {
	case named > 0 && s.Secret != "":
		return &core.FieldError{Field: "tls_ca, tls_cert, tls_key", Problem: "certificate files cannot be combined with a secret", Remedy: "use either the secret or the certificate files"}
	case named != 0 && named != 3:
		return &core.FieldError{Field: "tls_ca, tls_cert, tls_key", Problem: "at least one of these parameters is missing", Remedy: "set all three, because mutual TLS requires a certificate on both sides"}
	case named == 0 && s.TLSName != "":
		return &core.FieldError{Field: "tls_server_name", Problem: "this parameter applies only to certificate files", Remedy: "remove it, or set tls_ca, tls_cert and tls_key"}
	case s.SecondSecret != "" && s.Secret == "":
		return &core.FieldError{Field: "second_secret_file", Problem: "there is a second secret but no first one", Remedy: "put a single secret in secret_file"}
	}
	if err := checkSecretLen("secret", s.Secret); err != nil {
		return err
	}
	return checkSecretLen("second_secret_file", s.SecondSecret)
}

func checkSecretLen(field, secret string) error {
	if secret == "" || len(secret) >= minSecretLen {
		return nil
	}
	return &core.FieldError{
		Field: field, Problem: fmt.Sprintf("the secret has %d bytes, but at least %d are required", len(secret), minSecretLen),
		Remedy: "generate a longer secret with \"openssl rand -hex 32\"",
	}
}

func (s *Settings) checkClient() error {
	if len(s.Hosts) == 0 {
		return &core.FieldError{Field: "hosts", Problem: "a client needs the address of at least one member", Remedy: "use a URL such as \"raft://host:port\" (to run a member instead, add \"dir=PATH\")"}
	}
	if s.Listen != "" || s.Advertise != "" || s.NonVoter || s.Stay {
		return &core.FieldError{Field: "listen, advertise, voter, leave", Problem: "these parameters apply only to members, but this is a client URL", Remedy: "remove the parameters, or add \"dir=PATH\" to run a member"}
	}
	for _, host := range s.Hosts {
		if _, port, err := net.SplitHostPort(host); err != nil || port == "0" || isWildcard(host) {
			return &core.FieldError{Field: "hosts", Problem: fmt.Sprintf("%q is not a reachable address", host), Remedy: "use the host:port that the member advertises"}
		}
	}
	return nil
}

// defaultAddrs fills in the listen and advertised addresses. If only one is set, the other is
// derived from it. If neither is set, both are derived from this machine's entry in the host list.
func (s *Settings) defaultAddrs(local localHost) error {
	if s.Listen != "" {
		if err := checkAddr("listen", s.Listen); err != nil {
			return err
		}
	}
	if s.Advertise == "" {
		addr, err := s.defaultAdvertise(local)
		if err != nil {
			return err
		}
		s.Advertise = addr
	}
	if err := checkAddr("advertise", s.Advertise); err != nil {
		return err
	}
	if isWildcard(s.Advertise) {
		return &core.FieldError{Field: "advertise", Problem: fmt.Sprintf("%q is a wildcard address, which other members cannot dial", s.Advertise), Remedy: "set \"advertise=host:port\" to an address that other members can reach"}
	}
	if s.Listen == "" {
		s.Listen = listenFor(s.Advertise)
	}
	if len(s.Hosts) == 0 {
		s.Hosts = []string{s.Advertise}
	}
	for _, host := range s.Hosts {
		if _, port, err := net.SplitHostPort(host); err != nil || isWildcard(host) || port == "0" && host != s.Advertise {
			return &core.FieldError{Field: "hosts", Problem: fmt.Sprintf("%q is not a reachable address", host), Remedy: "use the host:port that the member advertises"}
		}
	}
	s.findSelf(local)
	return nil
}

// findSelf sets s.self to this member's entry in the host list, even if the member advertises a
// different name.
func (s *Settings) findSelf(local localHost) {
	if s.self = s.Advertise; slices.Contains(s.Hosts, s.Advertise) {
		return
	}
	_, port, _ := net.SplitHostPort(s.Advertise) // already validated
	if own := s.localHosts(local, port); len(own) == 1 {
		s.self = own[0]
	}
}

// defaultAdvertise returns the address to advertise when Advertise is not set.
func (s *Settings) defaultAdvertise(local localHost) (string, error) {
	if s.Listen != "" && !isWildcard(s.Listen) {
		return s.Listen, nil
	}
	port := defaultPort
	if len(s.Hosts) > 0 {
		_, port, _ = net.SplitHostPort(s.Hosts[0]) // the host list is validated elsewhere
	}
	if s.Listen != "" {
		_, port, _ = net.SplitHostPort(s.Listen) // already validated
	}
	wanted := port
	if s.Listen == "" {
		wanted = ""
	}
	own := s.localHosts(local, wanted)
	switch {
	case len(own) == 1:
		return own[0], nil
	case len(own) > 1:
		return "", &core.FieldError{
			Field: "advertise", Problem: "the host list has more than one address of this machine (" + strings.Join(own, " and ") + ")",
			Remedy: "choose one as this member's address, for example \"advertise=" + own[0] + "\"",
		}
	case len(s.Hosts) == 0 && s.Listen == "":
		return net.JoinHostPort("127.0.0.1", port), nil
	case local.name == "":
		return "", &core.FieldError{Field: "advertise", Problem: "the host name of this machine is unknown", Remedy: "set \"advertise=host:port\" to an address that other members can reach"}
	}
	return net.JoinHostPort(local.name, port), nil
}

// listenFor returns the listen address for an advertised address. A member that advertises a
// loopback address listens only on loopback. Other members listen on all interfaces.
func listenFor(advertise string) string {
	host, port, _ := net.SplitHostPort(advertise) // checked
	ip, err := netip.ParseAddr(host)
	v6 := err == nil && ip.Unmap().Is6()
	switch {
	case isLoopback(advertise) && v6:
		return net.JoinHostPort("::1", port)
	case isLoopback(advertise):
		return net.JoinHostPort("127.0.0.1", port)
	case v6:
		return net.JoinHostPort("::", port)
	}
	return net.JoinHostPort("0.0.0.0", port)
}

// checkExposure rejects a member that is reachable from other machines without a secret or
// certificates, which are the only way to authenticate those machines.
func (s *Settings) checkExposure() error {
	if s.Secret != "" || s.TLSCA != "" {
		return nil
	}
	for _, a := range []struct{ name, addr string }{{"listen", s.Listen}, {"advertise", s.Advertise}} {
		if !isLoopback(a.addr) {
			return &core.FieldError{
				Field: "secret_file", Problem: fmt.Sprintf("no secret is set, so other machines would have unauthenticated access to this member at %s (its %q address)", a.addr, a.name),
				Remedy: "create a secret with \"openssl rand -hex 32 > FILE\", and set \"secret_file=FILE\" on all members and clients",
			}
		}
	}
	return nil
}

func checkAddr(name, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || !validPort(port) || host != "" && !validHost(host) {
		return &core.FieldError{Field: name, Problem: fmt.Sprintf("%q is not a valid address", addr), Remedy: "write host:port, with an IPv6 address in brackets"}
	}
	return nil
}

// isWildcard reports whether addr stands for all interfaces.
func isWildcard(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		return err == nil
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsUnspecified()
}

// isLoopback reports whether the host in addr is localhost or a loopback IP address.
func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback() || strings.EqualFold(host, "localhost")
}
