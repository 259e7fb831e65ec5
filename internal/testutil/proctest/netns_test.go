package proctest_test

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// chatterEnv is the environment variable that makes the test binary run chatter. It lists the
// host's own address, followed by the addresses of its peers.
const chatterEnv = "BELFRY_TEST_CHATTER"

const chatterPort = ":4000"

func TestMain(m *testing.M) {
	if addrs := os.Getenv(chatterEnv); addrs != "" {
		if err := chatter(strings.Split(addrs, ",")); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// chatter continuously sends datagrams to its peers and prints a line for each datagram it
// receives. It stops when its standard input closes.
func chatter(addrs []string) error {
	own, err := net.ListenPacket("udp4", addrs[0]+chatterPort)
	if err != nil {
		return err
	}
	open, err := net.Listen("tcp4", addrs[0]+chatterPort) // lets the test check that the host is reachable
	if err != nil {
		return err
	}
	defer open.Close()
	go func() {
		buf := make([]byte, 100)
		for {
			n, _, err := own.ReadFrom(buf)
			if err != nil {
				return
			}
			fmt.Printf("%s\n", buf[:n]) //nolint:forbidigo // the test reads this output
		}
	}()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, os.Stdin) // returns when the test closes the pipe
	}()
	for {
		select {
		case <-ended:
			return own.Close()
		case <-tick.C:
		}
		for _, peer := range addrs[1:] {
			to, err := net.ResolveUDPAddr("udp4", peer+chatterPort)
			if err != nil {
				return err
			}
			_, _ = own.WriteTo([]byte(addrs[0]), to) // may fail during a partition
		}
	}
}

// A listener records when a host last received a datagram from each peer.
type listener struct {
	mu    sync.Mutex
	heard map[string]time.Time // keyed by the sender's address
}

// lately returns the last octet of each peer from which a datagram arrived within the given
// duration.
func (l *listener) lately(within time.Duration) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var found []string
	for _, from := range slices.Sorted(maps.Keys(l.heard)) {
		if time.Since(l.heard[from]) < within {
			found = append(found, from[strings.LastIndexByte(from, '.')+1:])
		}
	}
	return strings.Join(found, " ")
}

// talk starts chatter on each host and returns one listener per host.
func talk(t *testing.T, w *proctest.Network) []*listener {
	t.Helper()
	var all []*listener
	for _, h := range w.Hosts {
		addrs := []string{h.Addr}
		for _, other := range w.Hosts {
			if other != h {
				addrs = append(addrs, other.Addr)
			}
		}
		cmd := h.Command(os.Args[0])
		cmd.Env = append(os.Environ(), chatterEnv+"="+strings.Join(addrs, ","))
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		l := &listener{heard: map[string]time.Time{}}
		read := make(chan struct{})
		go func() {
			defer close(read)
			for lines := bufio.NewScanner(out); lines.Scan(); {
				l.mu.Lock()
				l.heard[lines.Text()] = time.Now()
				l.mu.Unlock()
			}
		}()
		t.Cleanup(func() {
			_ = in.Close()
			<-read
			if err := cmd.Wait(); err != nil {
				t.Errorf("host %s: %v", h.Addr, err)
			}
		})
		all = append(all, l)
	}
	return all
}

// TestRelease_Network applies several partitions and checks which hosts can still reach each other.
func TestRelease_Network(t *testing.T) { //nolint:tparallel // the subtests must run in order
	t.Parallel()
	w, other := proctest.StartNetwork(t, 4), proctest.StartNetwork(t, 2)
	hosts := append(talk(t, w), talk(t, other)...)
	apart := []string{"2", "1"} // the other network must not be affected
	for _, step := range []struct {
		name string
		do   func()
		want []string
	}{
		{"whole", func() {}, []string{"2 3 4", "1 3 4", "1 2 4", "1 2 3"}},
		{"one host isolated", func() { w.Cut(proctest.BothWays, 0) }, []string{"", "3 4", "2 4", "2 3"}},
		{"two hosts isolated", func() { w.Cut(proctest.BothWays, 0, 3) }, []string{"4", "3", "2", "1"}},
		{"outbound from one host", func() { w.Cut(proctest.Sent, 1) }, []string{"3 4", "1 3 4", "1 4", "1 3"}},
		{"inbound to two hosts", func() { w.Cut(proctest.Received, 1, 2) }, []string{"2 3 4", "3", "2", "1 2 3"}},
		{"three parts", func() { w.Split([]int{0}, []int{1}) }, []string{"", "", "4", "3"}},
		{"healed", w.Heal, []string{"2 3 4", "1 3 4", "1 2 4", "1 2 3"}},
	} {
		t.Run(step.name, func(t *testing.T) {
			step.do()
			var got []string
			waitfor.Success(t, "the partition is in effect", func() error {
				got = got[:0]
				for _, l := range hosts {
					got = append(got, l.lately(400*time.Millisecond))
				}
				if want := slices.Concat(step.want, apart); !slices.Equal(got, want) {
					return fmt.Errorf("the hosts hear %q, want %q", got, want)
				}
				return nil
			})
			for _, h := range slices.Concat(w.Hosts, other.Hosts) {
				c, err := net.DialTimeout("tcp4", h.Addr+chatterPort, waitfor.Limit)
				if err != nil {
					t.Errorf("the test does not reach %s: %v", h.Addr, err)
					continue
				}
				_ = c.Close()
			}
		})
	}
}

// TestRelease_NetworkIsRemoved checks that a network leaves no interface behind.
func TestRelease_NetworkIsRemoved(t *testing.T) {
	var host string
	t.Run("network", func(t *testing.T) {
		host = proctest.StartNetwork(t, 2).Hosts[0].Addr
		if !reaches(t, host) {
			t.Errorf("no local interface is in the subnet of %s", host)
		}
	})
	waitfor.Success(t, "the interface is removed", func() error {
		if reaches(t, host) {
			return fmt.Errorf("a local interface is still in the subnet of %s", host)
		}
		return nil
	})
}

// reaches reports whether an interface of this machine is in the same subnet as addr.
func reaches(t *testing.T, addr string) bool {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		own, ok := a.(*net.IPNet)
		return ok && own.Contains(net.ParseIP(addr))
	})
}
