package etcd

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/storeurl"
	"github.com/belfry-io/belfry/core"
)

// ParseURL parses an etcd URL in this format:
//
//	etcd://[user:password@]host[:port][,host[:port]...][/prefix][?timeout=2s&...]
//
// Use etcds:// for TLS. See docs/operations/etcd.md for the parameters.
//
// If a parameter names a file, ParseURL reads the file. All errors from ParseURL match
// [core.ErrInvalid], and none of them contains the password.
func ParseURL(raw string) (Settings, error) {
	s, err := parseURL(raw)
	if err != nil {
		return Settings{}, fmt.Errorf("etcd url: %w", err)
	}
	return s, nil
}

func parseURL(raw string) (Settings, error) {
	scheme, rest, ok := strings.Cut(raw, "://")
	if scheme = strings.ToLower(scheme); !ok || scheme != plain && scheme != secure {
		// Do not quote the scheme, because in a malformed URL it may contain the password.
		return Settings{}, &core.FieldError{Field: "scheme", Problem: "the URL does not have an etcd scheme", Remedy: "use etcd://, or etcds:// for TLS"}
	}
	one, hosts, err := storeurl.Hosts(rest, "hosts", "2379")
	if err != nil {
		return Settings{}, err
	}
	u, err := url.Parse(scheme + "://" + one)
	if err != nil { // do not return err, which may quote part of the password
		return Settings{}, &core.FieldError{
			Field: "url", Problem: "the user, the password or the path is malformed",
			Remedy: "percent-encode special characters in the password (for example, %40 for '@')",
		}
	}
	if u.Fragment != "" {
		return Settings{}, &core.FieldError{Field: "url", Problem: "the URL contains a '#' character", Remedy: "if the '#' is part of the password, percent-encode it as %23"}
	}
	p, _ := storeurl.ParseQuery(u.RawQuery)
	s := Settings{
		Endpoints: hosts, Username: u.User.Username(), Prefix: prefix(p, u.Path),
		PasswordFile: p.Take("password_file"), Timeout: p.Duration("timeout", 1),
		MaxTxnOps: count(p, "max_txn_ops"), MaxRequest: count(p, "max_request_bytes"),
	}
	s.Password, _ = u.User.Password()
	files, skipVerify := p.TLSFiles(), p.Bool("skip_verify", false) // skip_verify disables verification of the server's certificate
	if u.Scheme == secure {
		s.TLS = &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: skipVerify}
	} else if skipVerify {
		p.Fail("skip_verify", "the URL does not use TLS", "use "+secure+"://")
	}
	if err := p.End(); err != nil {
		return Settings{}, err
	}
	if err := files.Load(s.TLS, secure); err != nil {
		return Settings{}, err
	}
	if err := s.complete(); err != nil {
		return Settings{}, err
	}
	return s, nil
}

// The supported URL schemes.
const (
	plain  = "etcd"
	secure = "etcds"
)

// count returns the value of an integer parameter, or 0 if the parameter is absent. An explicit 0
// is an error.
func count(p *storeurl.Parameters, name string) int {
	v := p.Take(name)
	if v == "" {
		return 0
	}
	n, err := strconv.Atoi(v)
	if err != nil || n == 0 {
		p.Fail(name, strconv.Quote(v)+" is not a positive integer", "use the numeric value of the server's --"+strings.ReplaceAll(name, "_", "-"))
	}
	return n
}

// prefix returns the key prefix, which is given by either the URL path or the prefix parameter.
func prefix(p *storeurl.Parameters, path string) string {
	path, given := strings.Trim(path, "/"), p.Take("prefix")
	if path != "" && given != "" && path != given {
		p.Fail("prefix", fmt.Sprintf("the URL path specifies %q, but the prefix parameter specifies %q", path, given), "specify only one of them")
	}
	return cmp.Or(given, path)
}
