package backend

import (
	"net/url"
	"slices"
	"strings"
)

const hidden = "xxxxx"

// Redact masks the secrets in a URL so that it can appear in logs and errors. It masks the password
// and the value of every query option that is not known to be safe. If the URL cannot be parsed,
// Redact masks everything that could be a password.
func Redact(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" && strings.Contains(address, "@") {
		return redactUser(cutQuery(address))
	}
	if _, has := u.User.Password(); has {
		u.User = url.UserPassword(u.User.Username(), hidden)
	}
	if u.RawQuery != "" {
		u.RawQuery = redactQuery(u.RawQuery)
	}
	shown := u.String()
	if scheme, rest, _ := strings.Cut(shown, ":"); u.Host == "" && strings.Contains(address, "://") && !strings.HasPrefix(rest, "//") {
		return scheme + "://" + rest // net/url omits the slashes when the host is empty
	}
	return shown
}

// redactUser masks the password in an address that is not a valid URL. A password may contain any
// byte, so everything up to the last @ is masked.
func redactUser(address string) string {
	scheme, rest, found := strings.Cut(address, "://")
	if !found {
		scheme, rest = "", address
	} else {
		scheme += "://"
	}
	at := strings.LastIndexByte(rest, '@')
	if at < 0 {
		return address
	}
	user, _, _ := strings.Cut(rest[:at], ":")
	return scheme + user + ":" + hidden + rest[at:]
}

// cutQuery masks the whole query of an address that is not a valid URL, because its secret parts
// cannot be identified.
func cutQuery(address string) string {
	before, _, found := strings.Cut(address, "?")
	if found {
		return before + "?" + hidden
	}
	return before
}

// redactQuery masks the option values that may be secret and leaves the others unchanged.
func redactQuery(query string) string {
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		plain, err := url.QueryUnescape(name)
		if value != "" && (err != nil || !slices.Contains(safeOptions(), plain)) {
			pairs[i] = name + "=" + hidden
		}
	}
	return strings.Join(pairs, "&")
}

// safeOptions returns the URL options whose values may be logged. It is an allowlist, so that a
// password stays masked even if its option name is misspelled. A safe option that is missing from
// the list is merely masked too.
func safeOptions() []string {
	return []string{
		"prefix", "timeout", "tls", "tls_ca", "tls_cert", "tls_key", "tls_server_name", // shared by several backends
		"durability", "confirm", "unsafe", "master", "db", "protocol", "client_name", "skip_verify", // redis
		"dial_timeout", "read_timeout", "write_timeout", "pool_timeout", "pool_size", "max_retries",
		"max_txn_ops", "max_request_bytes", // etcd
		"dir", "listen", "advertise", "voter", "leave", "dead_after", "disk_timeout", "election", "memory_quota", // raft
	}
}

// hasPasswordOption reports whether a URL passes a password as a query option, which some other
// programs accept.
func hasPasswordOption(address string) bool {
	_, query, _ := strings.Cut(address, "?")
	for pair := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(pair, "=")
		if slices.Contains([]string{"password", "passwd", "pass", "pwd"}, strings.ToLower(name)) {
			return true
		}
	}
	return false
}
