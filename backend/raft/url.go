package raft

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/storeurl"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

const defaultPort = "7000"

// ParseURL parses a URL in this format:
//
//	raft://[:SECRET@]host[:port],host[:port]...[?dir=PATH&listen=ADDR&advertise=ADDR&...]
//
// If the URL has a "dir" parameter, it configures a cluster member, and the host list is optional.
// Otherwise, the URL configures a client. If the URL has a "secret_file" parameter, ParseURL reads
// the secret from that file. See docs/operations/raft.md for all parameters.
//
// The parameter leave=false sets [Settings.Stay]. Without a "leave" parameter, a voter whose
// advertised address is among at least three listed hosts also stays in the cluster when it is
// closed, unless the other pods would then have no quorum.
//
// Errors from ParseURL match [core.ErrInvalid] and never contain the secret.
func ParseURL(raw string) (Settings, error) {
	s, err := parseURL(raw)
	if err == nil {
		err = s.applyDefaults()
	}
	if err != nil {
		return Settings{}, fmt.Errorf("raft url: %w", err)
	}
	if isListed(s.Hosts, s.Advertise) && s.departure == leaveByDefault {
		s.departure = stayIfPossible
	}
	return s, nil
}

func parseURL(raw string) (Settings, error) {
	scheme, rest, ok := strings.Cut(raw, "://")
	if !ok || !strings.EqualFold(scheme, "raft") {
		return Settings{}, &core.FieldError{Field: "scheme", Problem: "the URL scheme must be raft", Remedy: "write raft://host:port"}
	}
	splitSecret := strings.Contains(rest, "@") && storeurl.Misplaced(rest) // errors must not quote its parts
	rest, query, _ := strings.Cut(rest, "?")
	rest, path, hasPath := strings.Cut(rest, "/")
	at := strings.LastIndexByte(rest, '@')
	if hasPath && path != "" || strings.Contains(rest+query, "#") || splitSecret {
		return Settings{}, &core.FieldError{
			Field: "hosts", Problem: "the URL has unexpected text in or after the host list",
			Remedy: "put '?' before the parameters, and percent-encode any '/', '?' or '#' in the secret (as %2F, %3F or %23)",
		}
	}
	secret, err := userSecret(rest[:max(at, 0)])
	if err != nil {
		return Settings{}, err
	}
	hosts, err := splitHosts(rest[at+1:])
	if err != nil {
		return Settings{}, err
	}
	s, err := readQuery(query)
	if err != nil {
		return Settings{}, err
	}
	if secret != "" {
		if s.Secret != "" {
			return Settings{}, &core.FieldError{Field: "secret_file", Problem: "the URL already contains a secret", Remedy: "remove either that secret or secret_file"}
		}
		s.Secret = secret
	}
	s.Hosts = hosts
	return s, nil
}

// userSecret returns the password from the userinfo part of a URL.
func userSecret(info string) (string, error) {
	if info == "" {
		return "", nil
	}
	user, password, _ := strings.Cut(info, ":")
	if user != "" {
		return "", &core.FieldError{Field: "user", Problem: "user names are not supported", Remedy: "put a colon before the secret: raft://:SECRET@host:port"}
	}
	secret, err := url.PathUnescape(password)
	if err != nil {
		return "", &core.FieldError{Field: "secret", Problem: "the secret has invalid percent-encoding", Remedy: "write each literal '%' as %25, or use secret_file"}
	}
	return secret, nil
}

// splitHosts parses a host list such as "a:7000,b,[::1]:7000". It accepts an empty list.
func splitHosts(list string) ([]string, error) {
	if list == "" {
		return nil, nil
	}
	var hosts []string
	for entry := range strings.SplitSeq(list, ",") {
		addr, err := hostAddr(entry)
		if err != nil {
			return nil, err
		}
		if slices.Contains(hosts, addr) {
			return nil, &core.FieldError{Field: "hosts", Problem: fmt.Sprintf("%q is listed twice", addr), Remedy: "list each member once"}
		}
		hosts = append(hosts, addr)
	}
	return hosts, nil
}

// hostAddr validates one entry of the host list and adds the default port if it has none.
func hostAddr(entry string) (string, error) {
	host, port, err := net.SplitHostPort(entry)
	if err != nil { // no port, or malformed
		if host, port, err = net.SplitHostPort(entry + ":" + defaultPort); err != nil {
			host = ""
		}
	}
	if host == "" || !validHost(host) || !validPort(port) {
		return "", &core.FieldError{
			Field: "hosts", Problem: "one of the hosts is not a valid address", // not quoted, because it may be a secret that lacks its "@"
			Remedy: "write host:port,host:port, with IPv6 addresses in brackets",
		}
	}
	return net.JoinHostPort(host, port), nil
}

// validHost reports whether host is an IP address or a name without spaces, control characters and
// URL delimiters.
func validHost(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return !strings.ContainsFunc(host, func(r rune) bool {
		return r <= ' ' || r == 0x7f || strings.ContainsRune(`@:/?#[]<>"\^{}|%,=`, r)
	})
}

func validPort(port string) bool {
	_, err := strconv.ParseUint(port, 10, 16)
	return err == nil
}

// readQuery parses the URL parameters and rejects unknown ones.
func readQuery(query string) (Settings, error) {
	p, err := storeurl.ParseQuery(query)
	if err != nil {
		return Settings{}, err
	}
	if err := checkQuery(p.Values); err != nil {
		return Settings{}, err
	}
	secretFile, secondSecretFile := p.Take("secret_file"), p.Take("second_secret_file")
	whenStopped := leaveByDefault
	if p.Values.Has("leave") {
		whenStopped = leaveOnRequest
	}
	s := Settings{
		Dir: p.Take("dir"), Listen: p.Take("listen"), Advertise: p.Take("advertise"),
		TLSCA: p.Take("tls_ca"), TLSCert: p.Take("tls_cert"), TLSKey: p.Take("tls_key"), TLSName: p.Take("tls_server_name"),
		NonVoter: !p.Bool("voter", true), Stay: !p.Bool("leave", true), departure: whenStopped,
		Dead: p.Duration("dead_after", 1), Disk: p.Duration("disk_timeout", 1), Election: p.Duration("election", 1), Timeout: p.Duration("timeout", 1),
	}
	if size := p.Take("memory_quota"); size != "" {
		s.MemoryQuota = textutil.ParseSize(size)
		if s.MemoryQuota == 0 {
			p.Fail("memory_quota", strconv.Quote(size)+" is not a size", "use a value such as 500MB or 2GiB")
		}
	}
	if err := p.End(); err != nil {
		return Settings{}, err
	}
	if s.Secret, err = readSecret("secret_file", secretFile); err != nil {
		return Settings{}, err
	}
	s.SecondSecret, err = readSecret("second_secret_file", secondSecretFile)
	return s, err
}

// checkQuery rejects empty parameters. It also rejects member parameters in a client URL, even if
// they have their default value.
func checkQuery(values url.Values) error {
	members := []string{"listen", "advertise", "voter", "leave", "dead_after", "disk_timeout", "election", "memory_quota"}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case values.Get(name) == "":
			return &core.FieldError{Field: name, Problem: "the parameter has no value", Remedy: "remove it, or give it a value"}
		case !values.Has("dir") && slices.Contains(members, name):
			return &core.FieldError{Field: name, Problem: "the parameter applies only to members, but this is a client URL", Remedy: "remove it, or add \"dir=PATH\" to run a member"}
		}
	}
	return nil
}

// readSecret reads the file that a parameter names. It returns "" if the parameter is not set.
func readSecret(parameter, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	secret, err := textfile.Secret(file)
	if err != nil {
		return "", &core.FieldError{Field: parameter, Problem: err.Error(), Remedy: "create the file with \"openssl rand -hex 32 > FILE\""}
	}
	return secret, nil
}
