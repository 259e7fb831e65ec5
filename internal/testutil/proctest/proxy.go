package proctest

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// A Fate specifies what a [Proxy] does with the data that it receives.
type Fate int

// Hold simulates a network partition that heals. The held data arrives late, even if its sender has
// timed out in the meantime.
const (
	Pass Fate = iota // forward the data
	Lose             // drop this and all later data on the connection, so that no partial message arrives
	Cut              // drop the data and close both sides of the connection
	Hold             // keep the data until the fate changes, then apply the new fate
)

// A Proxy is a TCP proxy that can drop or delay requests and replies. It is safe for concurrent
// use.
type Proxy struct {
	Addr string // listen address

	listener net.Listener
	workers  sync.WaitGroup
	dropped  atomic.Bool

	mu       sync.Mutex
	target   string
	requests Fate
	replies  Fate
	changed  chan struct{} // closed when a fate changes
	conns    map[net.Conn]struct{}
	closed   bool
}

// StartProxy starts a proxy in front of target. The proxy stops when the test ends.
func StartProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("listen: %v", err)
	}
	p := &Proxy{Addr: l.Addr().String(), listener: l, target: target, changed: make(chan struct{}), conns: make(map[net.Conn]struct{})}
	p.workers.Go(p.accept)
	t.Cleanup(p.close)
	return p
}

// Set changes how the proxy treats requests and replies.
func (p *Proxy) Set(requests, replies Fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests, p.replies = requests, replies
	close(p.changed)
	p.changed = make(chan struct{})
}

// HasDropped reports whether the proxy has ever applied Lose or Cut to any data. A test can wait for
// this before it ends a fault, because data that the proxy has not read yet would still pass.
func (p *Proxy) HasDropped() bool { return p.dropped.Load() }

// Retarget sends new connections to another server and closes the existing connections.
func (p *Proxy) Retarget(target string) {
	p.mu.Lock()
	p.target = target
	p.mu.Unlock()
	p.Break()
}

// Break closes all connections.
func (p *Proxy) Break() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.Close() // pump then closes the other side
	}
}

func (p *Proxy) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.Set(Cut, Cut)
	_ = p.listener.Close()
	p.Break()
	p.workers.Wait()
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		target := p.target
		p.mu.Unlock()
		server, err := net.Dial("tcp", target)
		if err != nil {
			_ = client.Close()
			continue
		}
		if !p.keep(client, server) {
			return
		}
		p.workers.Go(func() { p.pump(server, client, &p.requests) })
		p.workers.Go(func() { p.pump(client, server, &p.replies) })
	}
}

// keep registers a pair of connections. If the proxy is closed, it closes them and returns false.
func (p *Proxy) keep(pair ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range pair {
		if p.closed {
			_ = c.Close()
			continue
		}
		p.conns[c] = struct{}{}
	}
	return !p.closed
}

// decide returns the fate of one direction. It blocks while that fate is Hold.
func (p *Proxy) decide(direction *Fate) Fate {
	for {
		p.mu.Lock()
		fate, changed := *direction, p.changed
		p.mu.Unlock()
		if fate != Hold {
			return fate
		}
		<-changed
	}
}

// pump copies one direction until either side closes.
func (p *Proxy) pump(to, from net.Conn, direction *Fate) {
	defer func() {
		_ = to.Close()
		_ = from.Close()
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.conns, to)
		delete(p.conns, from)
	}()
	buf := make([]byte, 64<<10)
	lost := false
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		switch f := p.decide(direction); {
		case f == Cut:
			p.dropped.Store(true)
			return
		case f == Lose || lost:
			p.dropped.Store(true)
			lost = true
			continue
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}
