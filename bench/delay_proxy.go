package bench

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A latency is the simulated network delay in each direction of a connection.
type latency struct{ request, reply time.Duration }

// A delayProxy is a TCP proxy that simulates network latency.
type delayProxy struct {
	listener net.Listener
	server   string
	latency  latency
	replied  atomic.Int64 // bytes that the server has sent

	cancel  context.CancelFunc
	workers sync.WaitGroup
}

// A delayedChunk is data from one side of a connection and the time at which the other receives it.
type delayedChunk struct {
	data []byte
	due  time.Time
}

// maxDelayedChunks is the number of chunks that can be in flight in one direction of a connection.
const maxDelayedChunks = 4096

// startDelayProxy starts a proxy that runs until it is closed, even if ctx is cancelled.
func startDelayProxy(ctx context.Context, listen, server string, l latency) (*delayProxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", listen)
	if err != nil {
		return nil, fmt.Errorf("start a proxy for %s: %w", server, err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	p := &delayProxy{listener: listener, server: server, latency: l, cancel: cancel}
	p.workers.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.workers.Go(func() { p.forward(ctx, client) })
		}
	})
	return p, nil
}

func (p *delayProxy) addr() string { return p.listener.Addr().String() }

// close closes the listener and all connections.
func (p *delayProxy) close() {
	_ = p.listener.Close() // a listener has no data to lose
	p.cancel()
	p.workers.Wait()
}

// forward serves one connection until either side closes it. The client sees any error as a closed
// connection.
func (p *delayProxy) forward(ctx context.Context, client net.Conn) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	context.AfterFunc(ctx, func() { _ = client.Close() })
	server, err := new(net.Dialer).DialContext(ctx, "tcp", p.server)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })

	p.workers.Go(func() {
		defer disconnect()
		p.relay(server, client, p.latency.request, new(atomic.Int64))
	})
	p.relay(client, server, p.latency.reply, &p.replied)
}

// relay copies one direction of a connection until the source is closed, and counts the bytes. It
// keeps reading while earlier chunks wait, so that their delays do not add up.
func (p *delayProxy) relay(to, from net.Conn, delay time.Duration, bytes *atomic.Int64) {
	timer, err := newPreciseTimer()
	if err != nil {
		return
	}
	defer timer.close()

	chunks := make(chan delayedChunk, maxDelayedChunks)
	p.workers.Go(func() {
		defer close(chunks)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			bytes.Add(int64(n))
			chunks <- delayedChunk{data: slices.Clone(buffer[:n]), due: time.Now().Add(delay)}
		}
	})
	for chunk := range chunks {
		err := timer.sleep(time.Until(chunk.due))
		if err == nil {
			_, err = to.Write(chunk.data)
		}
		if err != nil {
			_ = from.Close() // ends the reader, and so this loop
		}
	}
}
