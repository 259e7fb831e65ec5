// Package storeurl parses the parts of a store URL that the backends have in common.
package storeurl

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Hosts parses a URL with a comma-separated host list, which net/url does not support. The rest
// argument is the URL after "://", and port is the default port. Hosts returns rest with only its
// first host, followed by all distinct hosts. For "user@a,b:2/x" and port 2379, it returns
// "user@a:2379/x" and the hosts a:2379 and b:2.
//
// Errors are reported for field. They never quote the input, because an apparent host may be part
// of a password.
func Hosts(rest, field, port string) (one string, hosts []string, err error) {
	user, list, tail := split(rest)
	for host := range strings.SplitSeq(list, ",") {
		u, err := url.Parse("host://" + host)
		if err != nil || u.Hostname() == "" || u.Host != host || Misplaced(rest) {
			return "", nil, &core.FieldError{
				Field: field, Problem: "a host is empty or malformed",
				Remedy: "use the format \"host:port,host:port\", and percent-encode any special characters in the password (for example, %40 for '@')",
			}
		}
		if addr := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)); !slices.Contains(hosts, addr) {
			hosts = append(hosts, addr)
		}
	}
	return user + hosts[0] + tail, hosts, nil
}

// Parameters holds the query parameters of a store URL and collects their validation errors.
type Parameters struct {
	Values url.Values // parameters not yet consumed by Take
	Err    error      // errors in the consumed parameters

	known      []string
	duplicates error
}

// ParseQuery parses a URL query. If the query is malformed, it returns the well-formed parameters
// together with an error.
func ParseQuery(query string) (*Parameters, error) {
	values, err := url.ParseQuery(query)
	if err != nil { // replace the error, which quotes the input
		err = &core.FieldError{Field: "query", Problem: "malformed query string", Remedy: "percent-encode characters other than letters and digits"}
	}
	return &Parameters{Values: values}, err
}

// Take returns the value of a parameter and removes the parameter from p.Values.
func (p *Parameters) Take(name string) string {
	p.known = append(p.known, name)
	if len(p.Values[name]) > 1 {
		p.duplicates = errors.Join(p.duplicates, &core.FieldError{Field: name, Problem: "the parameter is specified twice", Remedy: "remove the duplicate"})
	}
	v := p.Values.Get(name)
	p.Values.Del(name)
	return v
}

// Fail records a validation error for a parameter.
func (p *Parameters) Fail(name, problem, remedy string) {
	p.Err = errors.Join(p.Err, &core.FieldError{Field: name, Problem: problem, Remedy: remedy})
}

// Duration consumes a duration parameter and returns 0 if it is absent. It records an error if the
// value is malformed or less than least.
func (p *Parameters) Duration(name string, least time.Duration) time.Duration {
	v := p.Take(name)
	if v == "" {
		return 0
	}
	d, err := time.ParseDuration(v)
	if err != nil || d < least {
		p.Fail(name, strconv.Quote(v)+" is not a duration", "use a value such as 500ms or 3s")
	}
	return d
}

// Bool consumes a Boolean parameter and returns fallback if it is absent.
func (p *Parameters) Bool(name string, fallback bool) bool {
	v := p.Take(name)
	if v == "" {
		return fallback
	}
	b, err := strconv.ParseBool(v)
	if err != nil {
		p.Fail(name, strconv.Quote(v)+" is neither true nor false", fmt.Sprintf("write %s=%v", name, !fallback))
	}
	return b
}

// End returns all recorded errors, plus an error for each duplicate or unconsumed parameter.
func (p *Parameters) End() error {
	for _, name := range slices.Sorted(maps.Keys(p.Values)) {
		p.Fail(name, "unknown parameter", "valid parameters are "+strings.Join(slices.Sorted(slices.Values(p.known)), ", "))
	}
	return errors.Join(p.Err, p.duplicates)
}
