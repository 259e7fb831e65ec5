//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"
)

// A network is a simulated TCP network between named hosts. A member's name is its address. Data
// arrives in order after a delay. Data that a fault blocks arrives when the fault ends, as with TCP
// retransmission, unless the connection is reset.
type network struct {
	mu        sync.Mutex
	rand      *rand.Rand
	oneWay    time.Duration // minimum one-way latency; the maximum is twice as long
	listeners map[string]*listener
	ends      map[*netEnd]struct{}
	faults    map[*netFault]struct{}
	changed   chan struct{} // closed when the faults change
	resets    int           // number of connections that were reset
}

// A netFault is a fault on some of the network's links.
type netFault struct {
	holds  func(from, to string) bool          // reports whether the link is blocked
	slow   func(from, to string) time.Duration // returns the link's maximum extra delay
	resets float64                             // probability that a write resets its connection
}

func newNetwork(r *rand.Rand, oneWay time.Duration) *network {
	return &network{
		rand: r, oneWay: oneWay, listeners: map[string]*listener{}, ends: map[*netEnd]struct{}{}, faults: map[*netFault]struct{}{},
		changed: make(chan struct{}),
	}
}

// addFault starts a fault and returns a function that ends it.
func (n *network) addFault(f *netFault) (undo func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults[f] = struct{}{}
	n.notifyChanged()
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.faults, f)
		n.notifyChanged()
	}
}

// heal ends all faults.
func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.faults)
	n.notifyChanged()
}

// notifyChanged wakes the goroutines that wait for the faults to change. The caller holds the lock.
func (n *network) notifyChanged() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// held reports whether a fault blocks traffic on the given link. The caller holds the lock.
func (n *network) held(from, to string) bool {
	for f := range n.faults {
		if f.holds != nil && f.holds(from, to) {
			return true
		}
	}
	return false
}

// delay returns a random latency for the given link. The caller holds the lock.
func (n *network) delay(from, to string) time.Duration {
	d := n.oneWay + time.Duration(n.rand.Int64N(int64(n.oneWay)+1))
	for f := range n.faults {
		if f.slow != nil {
			d += time.Duration(n.rand.Int64N(int64(f.slow(from, to)) + 1))
		}
	}
	return d
}

// breaks randomly decides whether a write resets its connection. The caller holds the lock.
func (n *network) breaks() bool {
	for f := range n.faults {
		if n.rand.Float64() < f.resets {
			return true
		}
	}
	return false
}

// reset breaks every connection whose endpoints match.
func (n *network) reset(match func(a, b string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for e := range n.ends {
		if match(e.local, e.remote) {
			e.reset()
		}
	}
}

// kill closes a host's listener and resets its connections, which discards the data in flight.
func (n *network) kill(name string) {
	n.mu.Lock()
	if l := n.listeners[name]; l != nil {
		l.close()
	}
	n.mu.Unlock()
	n.reset(func(a, b string) bool { return a == name || b == name })
}

// A host is one participant's view of the network.
type host struct {
	*network

	name string
	dead chan struct{} // closed when the process is killed; later dials fail
}

func (h *host) Listen(addr string) (net.Listener, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.listeners[addr] != nil {
		return nil, fmt.Errorf("listen %s: %w", addr, syscall.EADDRINUSE)
	}
	l := &listener{network: h.network, name: addr, conns: make(chan net.Conn, 1024), closed: make(chan struct{})}
	h.listeners[addr] = l
	return l, nil
}

func (h *host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	for {
		h.mu.Lock()
		held, changed := h.held(h.name, addr) || h.held(addr, h.name), h.changed
		trip := h.delay(h.name, addr) + h.delay(addr, h.name)
		h.mu.Unlock()
		var arrives <-chan time.Time
		if !held {
			arrives = time.After(trip)
			changed = nil
		}
		select {
		case <-arrives:
			return h.connect(addr)
		case <-changed:
		case <-h.dead:
			return nil, fmt.Errorf("dial %s: %w", addr, syscall.ENETDOWN)
		case <-ctx.Done():
			return nil, fmt.Errorf("dial %s: %w", addr, ctx.Err())
		}
	}
}

// connect opens a connection to addr. It fails if nothing listens there.
func (h *host) connect(addr string) (net.Conn, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.listeners[addr]
	if l == nil || isClosed(h.dead) {
		return nil, fmt.Errorf("dial %s: %w", addr, syscall.ECONNREFUSED)
	}
	near := &netEnd{network: h.network, local: h.name, remote: addr, wake: make(chan struct{})}
	far := &netEnd{network: h.network, local: addr, remote: h.name, wake: make(chan struct{}), peer: near}
	near.peer = far
	select {
	case l.conns <- far:
	default:
		return nil, fmt.Errorf("dial %s: %w", addr, syscall.ECONNREFUSED)
	}
	h.ends[near], h.ends[far] = struct{}{}, struct{}{}
	return near, nil
}

type listener struct {
	network *network
	name    string
	conns   chan net.Conn
	closed  chan struct{}
}

// close removes the listener from the network. The caller holds the network's lock.
func (l *listener) close() {
	if isClosed(l.closed) {
		return
	}
	close(l.closed)
	delete(l.network.listeners, l.name)
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, net.ErrClosed
	case c := <-l.conns:
		return c, nil
	}
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	l.close()
	l.network.mu.Unlock()
	for {
		select {
		case c := <-l.conns:
			_ = c.Close()
		default:
			return nil
		}
	}
}

func (l *listener) Addr() net.Addr { return netAddr(l.name) }

type netAddr string

func (netAddr) Network() string  { return "sim" }
func (a netAddr) String() string { return string(a) }
