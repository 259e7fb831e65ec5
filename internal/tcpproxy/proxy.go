// Package tcpproxy simulates a slow or faulty network for the benchmark and for tests.
package tcpproxy

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Latency is the delay that a [Proxy] adds to each direction of a connection.
type Latency struct{ Request, Reply time.Duration }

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

// A Proxy is a TCP proxy that can delay, hold or drop requests and replies. It is safe for concurrent
// use.
type Proxy struct {
	Addr string // listen address

	listener          net.Listener
	workers           sync.WaitGroup
	dropped           atomic.Bool
	requests, replies direction

	mu      sync.Mutex
	target  string
	changed chan struct{} // closed when a fate changes
	conns   map[net.Conn]struct{}
	closed  bool
}

// A direction is the traffic of all connections to the server, or from it.
type direction struct {
	delay time.Duration
	bytes atomic.Int64
	fate  Fate // guarded by Proxy.mu

	before atomic.Pointer[func()] // is called before the fate of each chunk is read
}

// A chunk is data from one side of a connection and the time at which the other side receives it.
type chunk struct {
	data []byte
	due  time.Time
}

// maxDelayedChunks is the number of chunks that can be in flight in one direction of a connection.
const maxDelayedChunks = 4096

// Start starts a proxy for target on the address listen. It runs until it is closed, even if ctx is
// cancelled.
func Start(ctx context.Context, listen, target string, l Latency) (*Proxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", listen)
	if err != nil {
		return nil, fmt.Errorf("start a proxy for %s: %w", target, err)
	}
	p := &Proxy{Addr: listener.Addr().String(), listener: listener, target: target, changed: make(chan struct{}), conns: map[net.Conn]struct{}{}}
	p.requests.delay, p.replies.delay = l.Request, l.Reply
	p.workers.Go(func() { p.accept(context.WithoutCancel(ctx)) })
	return p, nil
}

// Set changes how the proxy treats requests and replies.
func (p *Proxy) Set(requests, replies Fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests.fate, p.replies.fate = requests, replies
	close(p.changed)
	p.changed = make(chan struct{})
}

// BeforeReply makes the proxy call fn before it handles each part of a reply, so that fn can decide
// the fate of that part with [Proxy.Set].
func (p *Proxy) BeforeReply(fn func()) { p.replies.before.Store(&fn) }

// HasDropped reports whether the proxy has ever applied Lose or Cut to any data. A test can wait for
// this before it ends a fault, because data that the proxy has not read yet would still pass.
func (p *Proxy) HasDropped() bool { return p.dropped.Load() }

// ReplyBytes returns the number of bytes that the server has sent.
func (p *Proxy) ReplyBytes() int64 { return p.replies.bytes.Load() }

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
		_ = c.Close()
	}
}

// Close closes the listener and all connections.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.Set(Cut, Cut)
	_ = p.listener.Close()
	p.Break()
	p.workers.Wait()
}

// accept serves connections until the proxy is closed. A client sees any error as a closed connection.
func (p *Proxy) accept(ctx context.Context) {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		target := p.target
		p.mu.Unlock()
		server, err := new(net.Dialer).DialContext(ctx, "tcp", target)
		if err != nil {
			_ = client.Close()
			continue
		}
		if !p.register(client, server) {
			p.disconnect(client, server)
			return
		}
		p.workers.Go(func() { p.relay(server, client, &p.requests) })
		p.workers.Go(func() { p.relay(client, server, &p.replies) })
	}
}

// register records both sides of a connection for Break. It returns false if the proxy is closed.
func (p *Proxy) register(client, server net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns[client], p.conns[server] = struct{}{}, struct{}{}
	return !p.closed
}

func (p *Proxy) disconnect(sides ...net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range sides {
		_ = c.Close()
		delete(p.conns, c)
	}
}

// relay copies one direction of a connection until either side closes. It keeps reading while earlier
// chunks wait for their due time, so that their delays do not add up.
func (p *Proxy) relay(to, from net.Conn, d *direction) {
	inFlight := 0
	if d.delay > 0 {
		inFlight = maxDelayedChunks
	}
	chunks := make(chan chunk, inFlight)
	p.workers.Go(func() {
		defer close(chunks)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			d.bytes.Add(int64(n))
			chunks <- chunk{data: slices.Clone(buffer[:n]), due: time.Now().Add(d.delay)}
		}
	})
	p.deliver(to, chunks, d)
	p.disconnect(to, from)
	for range chunks { // lets the reader end
	}
}

// deliver applies the delay and the fate to each chunk. It returns when the connection must close.
func (p *Proxy) deliver(to net.Conn, chunks <-chan chunk, d *direction) {
	timer, err := newPreciseTimer()
	if err != nil {
		return
	}
	defer timer.close()
	lost := false
	for c := range chunks {
		if err := timer.sleep(time.Until(c.due)); err != nil {
			return
		}
		if before := d.before.Load(); before != nil {
			(*before)()
		}
		switch fate := p.awaitFate(d); {
		case fate == Cut:
			p.dropped.Store(true)
			return
		case fate == Lose || lost:
			p.dropped.Store(true)
			lost = true
			continue
		}
		if _, err := to.Write(c.data); err != nil {
			return
		}
	}
}

// awaitFate returns the fate of one direction. It blocks while that fate is Hold.
func (p *Proxy) awaitFate(d *direction) Fate {
	for {
		p.mu.Lock()
		fate, changed := d.fate, p.changed
		p.mu.Unlock()
		if fate != Hold {
			return fate
		}
		<-changed
	}
}
