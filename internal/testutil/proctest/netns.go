package proctest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A Network is a virtual switch for one test. Each of its hosts is a network namespace with its own
// address. Partitions never affect traffic between the test process and the hosts. Its methods must
// be called from the test's goroutine.
type Network struct {
	Hosts []*Host

	t      testing.TB
	subnet string     // first three octets of the /24 subnet, with a trailing dot
	fabric *namespace // namespace that contains the switch
}

// A Host is a machine in a [Network]. Its processes use the host's address and can reach only that
// network.
type Host struct {
	Addr string // IPv4, without a port

	ns *namespace
}

// A Way is the direction of traffic that a partition blocks.
type Way int

// The directions are relative to the partitioned hosts.
const (
	BothWays Way = iota
	Sent         // outbound packets are dropped
	Received     // inbound packets are dropped
)

// testHost is the last octet of the test process's address.
const testHost = 254

// StartNetwork creates a network of n hosts, where n is at most 100. The network is removed when
// the test ends or the test process dies. Without root privileges, iproute2 or nftables the test is
// skipped, or fails if BELFRY_REQUIRE lists netns.
func StartNetwork(t testing.TB, n int) *Network {
	t.Helper()
	SkipIfShort(t, "needs root")
	if os.Geteuid() != 0 {
		Missing(t, "netns", "network namespaces require root privileges")
	}
	for _, binary := range []string{"unshare", "nsenter", "ip", "nft"} {
		Find(t, "netns", binary)
	}
	fabric, err := newNamespace()
	if err != nil {
		Missing(t, "netns", err.Error())
	}
	w := &Network{t: t, fabric: fabric}
	t.Cleanup(func() { fabric.end(t) })
	w.takeSubnet()
	w.must(fabric.do([]string{"link add br0 type bridge mcast_snooping 0", "link set br0 up"}, "ip", "-batch", "-"))
	w.joinTest()
	for range n {
		w.join()
	}
	w.Heal()
	return w
}

// takeSubnet reserves a subnet that no other test network on this machine uses. It chooses from
// 198.18.0.0/15, the range reserved for network benchmarks.
func (w *Network) takeSubnet() {
	w.t.Helper()
	for range 100 {
		w.subnet = fmt.Sprintf("198.%d.%d.", 18+rand.IntN(2), rand.IntN(256))
		if w.inUse() {
			continue
		}
		// An abstract Unix socket serves as the lock, because it is released when its process dies.
		l, err := net.Listen("unix", "@belfry-test-network-"+w.subnet)
		if err != nil {
			continue
		}
		w.t.Cleanup(func() { _ = l.Close() }) // the socket carries no data
		return
	}
	w.t.Fatal("create a network: no free subnet found")
}

// inUse reports whether an interface of this machine is already in the subnet.
func (w *Network) inUse() bool {
	addrs, err := net.InterfaceAddrs()
	w.must(err)
	return slices.ContainsFunc(addrs, func(a net.Addr) bool {
		own, ok := a.(*net.IPNet)
		return ok && own.Contains(net.ParseIP(w.subnet+"1"))
	})
}

// joinTest connects the test process to the network. The interface name contains a PID to make it
// unique.
func (w *Network) joinTest() {
	w.t.Helper()
	name := "belfry" + w.fabric.pid
	w.must(w.fabric.do([]string{
		fmt.Sprintf("link add test type veth peer name %s netns %d", name, os.Getpid()), "link set test master br0 up",
	}, "ip", "-batch", "-"))
	w.t.Cleanup(func() { w.must(feed(exec.Command("ip", "-batch", "-"), []string{"link del " + name})) })
	w.must(feed(exec.Command("ip", "-batch", "-"), []string{
		fmt.Sprintf("addr add %s%d/24 dev %s", w.subnet, testHost, name), "link set " + name + " up",
	}))
}

// join adds a host.
func (w *Network) join() {
	w.t.Helper()
	ns, err := newNamespace()
	w.must(err)
	w.t.Cleanup(func() { ns.end(w.t) })
	h := &Host{Addr: fmt.Sprintf("%s%d", w.subnet, len(w.Hosts)+1), ns: ns}
	port := fmt.Sprint("host", len(w.Hosts))
	w.must(w.fabric.do([]string{
		fmt.Sprintf("link add %s type veth peer name eth0 netns %s", port, ns.pid), "link set " + port + " master br0 up",
	}, "ip", "-batch", "-"))
	w.must(ns.do([]string{"link set lo up", "addr add " + h.Addr + "/24 dev eth0", "link set eth0 up"}, "ip", "-batch", "-"))
	w.Hosts = append(w.Hosts, h)
}

// Command returns a command that runs on the host, or in the test's own network if h is nil.
func (h *Host) Command(name string, args ...string) *exec.Cmd {
	if h == nil {
		return exec.Command(name, args...)
	}
	return h.ns.command(name, args...)
}

// Cut drops packets in the given direction between the given hosts and all other hosts. It replaces
// any earlier partition. Connections stay open, and neither end is notified.
func (w *Network) Cut(way Way, hosts ...int) {
	w.t.Helper()
	off, rest := w.halves(hosts)
	w.sever(way, off, rest)
}

// CutFrom is like [Network.Cut] but separates the hosts only from those listed in others.
func (w *Network) CutFrom(way Way, others []int, hosts ...int) {
	w.t.Helper()
	off, _ := w.halves(hosts)
	from, _ := w.halves(others)
	w.sever(way, off, from)
}

func (w *Network) sever(way Way, off, rest []string) {
	w.t.Helper()
	var rules []string
	if way != Received {
		rules = append(rules, drop(off, rest))
	}
	if way != Sent {
		rules = append(rules, drop(rest, off))
	}
	w.rule(rules...)
}

// Split drops all packets between hosts in different groups. It replaces any earlier partition. The
// hosts that are in no group can reach only each other.
func (w *Network) Split(groups ...[]int) {
	w.t.Helper()
	var rules []string
	for _, group := range groups {
		off, rest := w.halves(group)
		rules = append(rules, drop(off, rest), drop(rest, off))
	}
	w.rule(rules...)
}

// Heal removes all partitions.
func (w *Network) Heal() {
	w.t.Helper()
	w.rule()
}

// halves returns the switch ports of the given hosts and of all other hosts.
func (w *Network) halves(hosts []int) (off, rest []string) {
	w.t.Helper()
	for i := range w.Hosts {
		port := fmt.Sprint("host", i)
		if slices.Contains(hosts, i) {
			off = append(off, port)
		} else {
			rest = append(rest, port)
		}
	}
	if len(off) == 0 || len(off) != len(hosts) || len(rest) == 0 {
		w.t.Fatalf("cannot partition hosts %v of %d: each side needs at least one host", hosts, len(w.Hosts))
	}
	return off, rest
}

// drop returns an nftables rule that drops packets from one set of ports to another.
func drop(from, to []string) string {
	return fmt.Sprintf("iifname { %s } oifname { %s } drop", strings.Join(from, ", "), strings.Join(to, ", "))
}

// rule atomically replaces all nftables rules of the switch.
func (w *Network) rule(rules ...string) {
	w.t.Helper()
	lines := []string{"table bridge cut", "delete table bridge cut", "table bridge cut {", "chain cut {", "type filter hook forward priority 0"}
	lines = append(append(lines, rules...), "}", "}")
	w.must(w.fabric.do(lines, "nft", "-f", "-"))
}

func (w *Network) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}
