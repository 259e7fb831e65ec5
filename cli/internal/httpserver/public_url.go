package httpserver

import (
	"net"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/web"
)

// PublicURL returns the URL at which other machines probably reach this server, given the name of this
// machine. It returns "" for a server that listens on loopback or relies on a reverse proxy, and if
// --http-hosts has no name of this machine.
func (w *Server) PublicURL(hostname string) string {
	if w == nil || !w.needsToken {
		return ""
	}
	host := w.host
	if net.ParseIP(host).IsUnspecified() {
		host = hostname
	}
	if len(w.options.Hosts) > 0 {
		host = ownName(w.options.Hosts, host, hostname)
	}
	bound, port, _ := net.SplitHostPort(w.listener.Addr().String())
	if host == "" || web.IsLoopback(host) || web.IsLoopback(bound) {
		return ""
	}
	return w.urlOf(net.JoinHostPort(host, port))
}

// ownName returns the first allowed host that is one of names, with or without a domain. Any other
// host may be a load balancer.
func ownName(allowed []string, names ...string) string {
	for _, host := range allowed {
		if bare, _, err := net.SplitHostPort(host); err == nil {
			host = bare
		}
		host = strings.Trim(host, "[]")
		short, _, _ := strings.Cut(host, ".")
		if slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, host) || strings.EqualFold(name, short) }) {
			return host
		}
	}
	return ""
}
