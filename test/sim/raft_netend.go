//go:build belfrysim

package sim

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

// A netEnd is one side of a connection. All its fields are guarded by the network's lock.
type netEnd struct {
	network       *network
	local, remote string
	peer          *netEnd

	arriving []segment     // data in flight to this side, in order
	last     time.Time     // arrival time of the last segment
	wake     chan struct{} // closed when something has changed for this side
	closed   bool          // this side has closed the connection
	broken   bool          // the connection was reset
	readBy   time.Time
	writeBy  time.Time
}

// A segment is the data of one Write. A segment with nil data marks the end of the stream.
type segment struct {
	at   time.Time
	data []byte
}

// notify wakes this side's readers. The caller holds the lock.
func (e *netEnd) notify() {
	close(e.wake)
	e.wake = make(chan struct{})
}

// reset breaks the connection on both sides and discards the data in flight. The caller holds the
// lock.
func (e *netEnd) reset() {
	if e.broken {
		return
	}
	e.network.resets++
	for _, side := range []*netEnd{e, e.peer} {
		side.broken, side.arriving = true, nil
		delete(e.network.ends, side)
		side.notify()
	}
}

// Read blocks until data arrives, the deadline passes or the connection ends.
func (e *netEnd) Read(p []byte) (int, error) {
	for {
		e.network.mu.Lock()
		n, wait, err := e.read(p)
		wake, changed := e.wake, e.network.changed
		e.network.mu.Unlock()
		if n > 0 || err != nil {
			return n, err
		}
		var timeout <-chan time.Time
		if wait >= 0 {
			timeout = time.After(wait)
		}
		select {
		case <-wake:
		case <-changed:
		case <-timeout:
		}
	}
}

// read copies the data that has arrived into p. If there is none, it returns how long to wait. A
// negative wait means until the connection or the network changes.
func (e *netEnd) read(p []byte) (n int, wait time.Duration, err error) {
	now := time.Now()
	wait = -1
	switch {
	case e.closed:
		return 0, 0, net.ErrClosed
	case e.broken:
		return 0, 0, syscall.ECONNRESET
	case !e.readBy.IsZero() && !now.Before(e.readBy):
		return 0, 0, os.ErrDeadlineExceeded
	case len(p) == 0:
		return 0, 0, nil
	}
	if !e.readBy.IsZero() {
		wait = e.readBy.Sub(now)
	}
	if len(e.arriving) == 0 || e.network.held(e.remote, e.local) {
		return 0, wait, nil
	}
	head := &e.arriving[0]
	if until := head.at.Sub(now); until > 0 {
		if wait < 0 || until < wait {
			wait = until
		}
		return 0, wait, nil
	}
	if head.data == nil {
		return 0, 0, io.EOF
	}
	n = copy(p, head.data)
	if head.data = head.data[n:]; len(head.data) == 0 {
		e.arriving = e.arriving[1:]
	}
	return n, 0, nil
}

// Write queues p for delivery. It never blocks.
func (e *netEnd) Write(p []byte) (int, error) {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	switch {
	case e.closed:
		return 0, net.ErrClosed
	case e.broken:
		return 0, syscall.ECONNRESET
	case !e.writeBy.IsZero() && !time.Now().Before(e.writeBy):
		return 0, os.ErrDeadlineExceeded
	case len(p) == 0:
		return 0, nil
	}
	if e.network.breaks() {
		e.reset() // the writer notices the reset only on its next call
		return len(p), nil
	}
	e.send(append([]byte(nil), p...))
	return len(p), nil
}

// send queues a segment for the peer. The caller holds the lock.
func (e *netEnd) send(data []byte) {
	to := e.peer
	to.last = explain.Later(time.Now().Add(e.network.delay(e.local, e.remote)), to.last)
	to.arriving = append(to.arriving, segment{to.last, data})
	to.notify()
}

// Close closes this side. The peer reads EOF after all earlier data has arrived.
func (e *netEnd) Close() error {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	if e.closed {
		return nil
	}
	e.closed, e.arriving = true, nil
	delete(e.network.ends, e)
	if !e.broken {
		e.send(nil)
	}
	e.notify()
	return nil
}

func (e *netEnd) SetReadDeadline(t time.Time) error {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	e.readBy = t
	e.notify()
	return nil
}

func (e *netEnd) SetWriteDeadline(t time.Time) error {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	e.writeBy = t
	return nil
}

func (e *netEnd) SetDeadline(t time.Time) error {
	_ = e.SetWriteDeadline(t) // never fails
	return e.SetReadDeadline(t)
}

func (e *netEnd) LocalAddr() net.Addr  { return netAddr(e.local) }
func (e *netEnd) RemoteAddr() net.Addr { return netAddr(e.remote) }
