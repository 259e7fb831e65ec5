// Package scratch adapts a backend URL for demos and benchmarks, whose data has no value.
package scratch

import (
	"net/url"
	"strings"
)

// URL returns address with the setting that accepts a Redis server without persistence. Other
// addresses, including malformed ones, are returned unchanged.
func URL(address string) string {
	scheme, _, isURL := strings.Cut(address, "://")
	if !isURL || !strings.HasPrefix(scheme, "redis") && scheme != "unix" {
		return address
	}
	server, text, _ := strings.Cut(address, "?") // net/url cannot parse a list of hosts
	query, err := url.ParseQuery(text)
	if err != nil || strings.Contains(text, "@") && !strings.Contains(server, "@") { // the "?" may be part of a password
		return address
	}
	query.Set("unsafe", strings.Join(append(query["unsafe"], "appendonly"), ","))
	return server + "?" + query.Encode()
}
