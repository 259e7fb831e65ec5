package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
)

// dialAndSend connects to addr, sends data and returns the connection.
func dialAndSend(t *testing.T, n Network, addr, data string) net.Conn {
	t.Helper()
	c, err := n.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if _, err := io.WriteString(c, data); err != nil {
		t.Fatal(err)
	}
	return c
}

// expectClosed returns an error unless the peer closes the connection without sending anything.
func expectClosed(t *testing.T, c net.Conn) error {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(10 * time.Second)) // simulated time
	b, err := io.ReadAll(c)
	if err != nil && !errors.Is(err, syscall.ECONNRESET) {
		return err
	}
	if len(b) > 0 {
		return fmt.Errorf("it said %q", b)
	}
	return nil
}

func TestMuxRoutes(t *testing.T) {
	for name, s := range map[string]Security{"plain": {}, "secret": securityOf(t, SecurityConfig{Secret: testSecret})} {
		t.Run(name, func(t *testing.T) {
			m, addr := startMux(t, s, discardLogger())
			for _, tc := range []struct {
				data string
				to   net.Listener
				read string
			}{
				{"\x01rest", m.raft, "rest"},
				{"GET / HTTP/1.1", m.HTTPListener(), "GET / HTTP/1.1"},
				{"ZZZ", m.HTTPListener(), "ZZZ"},
			} {
				c, err := s.dial(t.Context(), TCP{}, addr)
				if err != nil {
					t.Fatal(err)
				}
				io.WriteString(c, tc.data)
				got, err := tc.to.Accept()
				if err != nil {
					t.Fatal(err)
				}
				c.Close()
				b, err := io.ReadAll(got)
				if err != nil || string(b) != tc.read {
					t.Errorf("%q is read as %q, %v", tc.data, b, err)
				}
				got.Close()
			}
			if m.raft.Addr().String() != addr || m.HTTPListener().Addr().String() != addr {
				t.Error("the parts have other addresses")
			}
		})
	}
}

// Connections with an unknown first byte are closed, and the log messages about them are
// rate-limited.
func TestMuxRefuses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		l, err := n.Listen("a:1")
		if err != nil {
			t.Fatal(err)
		}
		var log syncbuf.Buffer
		m := NewMux(l, Security{}, loggerOf(&log))
		defer m.Close()
		for _, first := range []string{"\x00", "g", "\x02", "[", "@", "\xff"} {
			if err := expectClosed(t, dialAndSend(t, n, "a:1", first)); err != nil {
				t.Errorf("%q: %v", first, err)
			}
		}
		if err := dialAndSend(t, n, "a:1", "").Close(); err != nil { // a port probe must not be logged
			t.Error(err)
		}
		synctest.Wait()
		if got := m.logLimiter.suppressed; got != 5 {
			t.Errorf("%d messages were suppressed, want 5", got)
		}
		if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "first byte") || !strings.Contains(got, "from=dialler") {
			t.Errorf("logged %s", got)
		}
	})
}

func TestLogLimiter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var r LogLimiter
		for i, tc := range []struct {
			after  time.Duration
			missed int
			ok     bool
		}{{0, 0, true}, {0, 0, false}, {logInterval - 1, 0, false}, {1, 2, true}, {0, 0, false}, {logInterval, 1, true}, {logInterval, 0, true}} {
			time.Sleep(tc.after)
			if missed, ok := r.Allow(); missed != tc.missed || ok != tc.ok {
				t.Errorf("%d: %d %t", i, missed, ok)
			}
		}
	})
}

// A peer that sends nothing is disconnected when the deadline expires.
func TestMuxDeadlines(t *testing.T) {
	secret := securityOf(t, SecurityConfig{Secret: testSecret})
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		for _, tc := range []struct {
			name string
			s    Security
			want time.Duration
		}{{"plain", Security{}, firstByteTimeout}, {"secret", secret, handshakeTimeout}} {
			l, err := n.Listen("a:1")
			if err != nil {
				t.Fatal(err)
			}
			m := NewMux(l, tc.s, discardLogger())
			began := time.Now()
			c := dialAndSend(t, n, "a:1", "")
			if b, err := io.ReadAll(c); err != nil || len(b) > 0 {
				t.Errorf("%s: %q, %v", tc.name, b, err)
			}
			if d := time.Since(began); d != tc.want {
				t.Errorf("%s: given up after %v", tc.name, d)
			}
			if err := m.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}

// When too many connections are pending, the oldest is closed to make room.
func TestMuxTooManyPending(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		l, err := n.Listen("a:1")
		if err != nil {
			t.Fatal(err)
		}
		m := NewMux(l, Security{}, discardLogger())
		var silent []net.Conn
		for range maxPendingConns {
			silent = append(silent, dialAndSend(t, n, "a:1", ""))
		}
		synctest.Wait()
		began := time.Now()
		for i := range 3 {
			dialAndSend(t, n, "a:1", "G")
			if c, err := m.HTTPListener().Accept(); err != nil {
				t.Fatal(err)
			} else {
				c.Close()
			}
			if _, err := silent[0].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("%d: the oldest reads %v", i, err)
			}
		}
		if d := time.Since(began); d != 0 {
			t.Errorf("that took %v", d)
		}
		silent[1].SetReadDeadline(time.Now().Add(time.Second))
		if _, err := silent[1].Read(make([]byte, 1)); errors.Is(err, io.EOF) {
			t.Error("the second oldest had to go, too")
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		if _, err := silent[maxPendingConns-1].Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("after close the youngest reads %v", err)
		}
	})
}

// When one accept queue is full, further connections for it are closed. The other queue is not
// affected.
func TestMuxAcceptQueueFull(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		l, err := n.Listen("a:1")
		if err != nil {
			t.Fatal(err)
		}
		m := NewMux(l, Security{}, discardLogger())
		var waiting []net.Conn
		for range maxQueued {
			waiting = append(waiting, dialAndSend(t, n, "a:1", "\x01"))
			synctest.Wait()
		}
		if err := expectClosed(t, dialAndSend(t, n, "a:1", "\x01")); err != nil {
			t.Errorf("one too many: %v", err)
		}
		dialAndSend(t, n, "a:1", "G")
		c, err := m.HTTPListener().Accept()
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		accepted, err := m.raft.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		for i, c := range waiting[1:] {
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("waiting connection %d reads %v", i+1, err)
			}
		}
		go io.WriteString(waiting[0], "x")
		if b := make([]byte, 1); accepted.SetDeadline(time.Now().Add(time.Second)) != nil || !reads(accepted, b) || !bytes.Equal(b, []byte("x")) {
			t.Error("an accepted connection ended with the mux")
		}
		accepted.Close()
		if _, err := m.raft.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accept: %v", err)
		}
		if err := m.Close(); err != nil {
			t.Errorf("closing twice: %v", err)
		}
	})
}

// A stopping member closes its HTTP server before its port.
func TestMuxDoesNotWarnOfConnectionsDuringAShutdown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		l, err := n.Listen("a:1")
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		m := NewMux(l, Security{}, slog.New(slog.NewTextHandler(&log, nil)))
		m.HTTPListener().Close()
		err = expectClosed(t, dialAndSend(t, n, "a:1", "G"))
		synctest.Wait()
		if err := errors.Join(err, m.Close()); err != nil || log.Len() > 0 {
			t.Errorf("got %v and the log %q", err, &log)
		}
	})
}

func reads(c net.Conn, b []byte) bool {
	_, err := io.ReadFull(c, b)
	return err == nil
}

// Accept errors, such as a lack of file descriptors, are retried with backoff. Close does not wait
// for the backoff.
func TestMuxAcceptFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		l, err := n.Listen("a:1")
		if err != nil {
			t.Fatal(err)
		}
		f := &failingListener{Listener: l}
		f.errs.Store(20)
		var log syncbuf.Buffer
		m := NewMux(f, Security{}, loggerOf(&log))
		began := time.Now()
		dialAndSend(t, n, "a:1", "G")
		c, err := m.HTTPListener().Accept()
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		if d := time.Since(began); d < 10*time.Second || d > 20*time.Second { // the backoff doubles from 5 ms to 1 s
			t.Errorf("20 failures took %v", d)
		}
		if !strings.Contains(log.String(), "too many open files") {
			t.Errorf("logged %s", log.String())
		}
		f.errs.Store(1 << 30)
		n.Dial(t.Context(), "a:1") // wake the accept loop
		time.Sleep(time.Minute)
		began = time.Now()
		if err := m.Close(); err != nil || time.Since(began) != 0 {
			t.Errorf("close: %v after %v", err, time.Since(began))
		}
	})
}

// failingListener is a listener whose first Accepts fail.
type failingListener struct {
	net.Listener

	errs atomic.Int32
}

func (f *failingListener) Accept() (net.Conn, error) {
	if f.errs.Add(-1) >= 0 {
		return nil, syscall.EMFILE
	}
	return f.Listener.Accept()
}

// The peer receives the whole rejection even if it sent unread data. A plain close would reset the
// connection.
func TestMuxLingers(t *testing.T) {
	_, secret := startMux(t, securityOf(t, SecurityConfig{Secret: testSecret}), discardLogger())
	_, plain := startMux(t, Security{}, discardLogger())
	more := strings.Repeat("x", 50_000)
	for _, tc := range []struct{ name, addr, data, want string }{
		{"HTTP without TLS", secret, "POST / HTTP/1.1\r\n\r\n", `"code":"refused"`},
		{"raft without TLS", secret, "\x01\x01\x01a", string(rune(statusTLSRequired))},
		{"TLS at a plain one", plain, "\x16\x03\x01\x02\x00", "\x15\x03\x03\x00\x02\x02\x31"},
	} {
		for range 10 {
			reply, err := rawDial(t, TCP{}, tc.addr, []byte(tc.data+more))
			if err != nil || !strings.Contains(string(reply), tc.want) {
				t.Fatalf("%s: %q, %v", tc.name, reply, err)
			}
		}
	}
}
