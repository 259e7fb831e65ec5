package storeurl

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds the password of a URL without net/url, because a password that lacks its
// percent-encoding or a delimiter makes the URL invalid, or valid with another meaning.

const hidden = "xxxxx"

var (
	schemePrefix = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)
	hostAndPort  = regexp.MustCompile(`^(\[[^\]]*\]|[^:=\s\[\]]*)(:\d*)?$`)
	userName     = regexp.MustCompile(`^[\w.-]*$`)
)

// Misplaced reports whether a password may extend beyond the user information of a URL, where it
// would be parsed as a host, path or parameter and could leak into an error message. That happens if
// it contains an unescaped /, ? or #, or if its @ is missing. rest is the URL after "://".
func Misplaced(rest string) bool {
	_, hosts, tail := split(rest)
	for host := range strings.SplitSeq(hosts, ",") {
		if !hostAndPort.MatchString(host) {
			return true
		}
	}
	path, query, _ := strings.Cut(tail, "?")
	for pair := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(pair, "=")
		if strings.Contains(pair, "@") && !isPublic(name) && !isConfidential(name) {
			return true
		}
	}
	return strings.Contains(path, "@")
}

// split divides a URL after "://" into the user information with its @, the host list, and the rest.
func split(rest string) (user, hosts, tail string) {
	authority := rest
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		authority, tail = rest[:i], rest[i:]
	}
	at := strings.LastIndexByte(authority, '@') + 1
	return authority[:at], authority[at:], tail
}

// Scheme returns the scheme of a URL, or "" if address does not start with a scheme and "://".
func Scheme(address string) string {
	return strings.TrimSuffix(schemePrefix.FindString(address), "://")
}

// Redact masks every part of address that may be a secret.
func Redact(address string) string {
	scheme := schemePrefix.FindString(address)
	rest := address[len(scheme):]
	user, hosts, tail := split(rest)
	lacksSlash := scheme == "" && strings.Contains(tail, ":") // as in "redis:/user:password"
	if Misplaced(rest) || lacksSlash {
		return scheme + hidden
	}
	if path, query, found := strings.Cut(tail, "?"); found {
		tail = path + "?" + redactQuery(query)
	}
	return scheme + redactUser(user) + hosts + tail
}

// redactUser masks the password in the user information. A name without a password is masked too,
// because it may be a password that lacks its colon.
func redactUser(user string) string {
	if user == "" {
		return ""
	}
	name, password, _ := strings.Cut(strings.TrimSuffix(user, "@"), ":")
	if password == "" || !userName.MatchString(name) {
		return hidden + "@"
	}
	return name + ":" + hidden + "@"
}

// redactQuery masks the values that may be secret. After such a value it also masks unknown names,
// because a password may contain an unescaped &.
func redactQuery(query string) string {
	pairs := strings.Split(query, "&")
	afterSecret := false
	for i, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case isPublic(name):
		case afterSecret && !isConfidential(name):
			pairs[i] = hidden
		case value != "":
			pairs[i] = name + "=" + hidden
			afterSecret = true
		}
	}
	return strings.Join(pairs, "&")
}

// isPublic reports whether the value of a parameter may be logged. It uses an allowlist, so that a
// password stays masked even if its parameter is misspelled.
func isPublic(name string) bool {
	return slices.Contains([]string{
		"prefix", "timeout", "tls", "tls_ca", "tls_cert", "tls_key", "tls_server_name", // shared by several backends
		"durability", "confirm", "unsafe", "master", "db", "protocol", "client_name", "skip_verify", // redis
		"dial_timeout", "read_timeout", "write_timeout", "pool_timeout", "pool_size", "max_retries",
		"max_txn_ops", "max_request_bytes", // etcd
		"dir", "listen", "advertise", "voter", "leave", "dead_after", "disk_timeout", "election", "memory_quota", // raft
	}, name)
}

// isConfidential reports whether a parameter is known to hold credentials or the path of their file.
func isConfidential(name string) bool {
	return slices.Contains([]string{
		"password", "password_file", "sentinel_username", "sentinel_password", "secret_file", "second_secret_file",
	}, name)
}
