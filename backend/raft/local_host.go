package raft

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

// A localHost holds the name and the addresses of this machine.
type localHost struct {
	name    string                         // host name; empty if unknown
	addrs   []netip.Addr                   // addresses of the network interfaces
	resolve func(host string) []netip.Addr // resolves a host name; nil disables resolution
}

func detectLocalHost() localHost {
	local := localHost{resolve: lookupHost}
	local.name, _ = os.Hostname()      // defaultAdvertise reports a missing name if it needs one
	addrs, err := net.InterfaceAddrs() // on error, no interface address will match
	for i := 0; err == nil && i < len(addrs); i++ {
		if p, err := netip.ParsePrefix(addrs[i].String()); err == nil {
			local.addrs = append(local.addrs, p.Addr().Unmap())
		}
	}
	return local
}

// lookupHost resolves a host name. It returns nil on error.
func lookupHost(host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second) //nolint:forbidigo,mnd // Settings has no context, and a failed lookup is not fatal
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil
	}
	return addrs
}

// has reports whether addr refers to this machine by a loopback address, an interface address or
// the host name. Either name may have an extra domain suffix. For example, host lists give the pods
// of a StatefulSet a domain that their own host names lack.
func (p localHost) has(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return p.hasIP(ip)
	}
	if isLoopback(addr) {
		return true
	}
	host, name := strings.ToLower(host), strings.ToLower(p.name)
	return name != "" && (host == name || strings.HasPrefix(host, name+".") || strings.HasPrefix(name, host+"."))
}

func (p localHost) hasIP(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.Contains(p.addrs, ip.Unmap())
}

// resolvesToSelf reports whether the host name in addr resolves only to addresses of this machine.
func (p localHost) resolvesToSelf(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || p.resolve == nil {
		return false
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return false // IP addresses are handled by localHost.has
	}
	addrs := p.resolve(host)
	return len(addrs) > 0 && !slices.ContainsFunc(addrs, func(ip netip.Addr) bool { return !p.hasIP(ip) })
}

// localHosts returns the entries of the host list that refer to this machine. If port is not empty,
// only entries with that port match.
//
// If no entry matches by name or address, it falls back to DNS and accepts a single entry that
// resolves only to this machine. The fallback is skipped for a list with one entry. That entry may
// be a service name that resolves to whichever pod is running, and every member would then consider
// itself the bootstrap host.
func (s *Settings) localHosts(local localHost, port string) []string {
	at := func(test func(addr string) bool) (own []string) {
		for _, host := range s.Hosts {
			if (port == "" || strings.HasSuffix(host, ":"+port)) && test(host) {
				own = append(own, host)
			}
		}
		return own
	}
	if own := at(local.has); len(own) > 0 || len(s.Hosts) < 2 { //nolint:mnd // explained in the doc comment
		return own
	}
	if own := at(local.resolvesToSelf); len(own) == 1 {
		return own
	}
	return nil
}
