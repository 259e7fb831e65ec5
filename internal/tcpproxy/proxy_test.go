package tcpproxy_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/tcpproxy"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestProxyHoldsAndDelivers checks that held data is delivered after the partition heals, even if
// its sender has disconnected, and that later data passes through.
func TestProxyHoldsAndDelivers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	arrived := make(chan string, 2)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			text, _ := io.ReadAll(c) // reads until the sender disconnects
			c.Close()
			arrived <- string(text)
		}
	}()
	p, err := tcpproxy.Start(t.Context(), "127.0.0.1:0", l.Addr().String(), tcpproxy.Latency{})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	send := func(text string) {
		t.Helper()
		c, err := net.Dial("tcp", p.Addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	p.Set(tcpproxy.Hold, tcpproxy.Pass)
	send("held")
	select {
	case text := <-arrived:
		t.Fatalf("%q came through", text)
	case <-time.After(100 * time.Millisecond): // far longer than loopback latency
	}
	p.Set(tcpproxy.Pass, tcpproxy.Pass)
	for _, want := range []string{"held", "passed"} {
		if want == "passed" {
			send(want)
		}
		if text := waitfor.Value(t, want+" arrives", arrived); text != want {
			t.Errorf("%q arrived, not %q", text, want)
		}
	}
	p.Set(tcpproxy.Hold, tcpproxy.Hold) // the proxy must be able to close while it holds data
	send("kept for ever")
}

// TestDelay checks that a reply is delayed, and arrives although the server has disconnected.
func TestDelay(t *testing.T) {
	t.Parallel()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		if conn, err := server.Accept(); err == nil {
			_, _ = io.WriteString(conn, "hello")
			_ = conn.Close()
		}
	}()
	const delay = 20 * time.Millisecond
	proxy, err := tcpproxy.Start(t.Context(), "127.0.0.1:0", server.Addr().String(), tcpproxy.Latency{Reply: delay})
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	begun := time.Now()
	client, err := net.Dial("tcp", proxy.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if got, err := io.ReadAll(client); err != nil || string(got) != "hello" || time.Since(begun) < delay {
		t.Errorf("got %q after %v: %v", got, time.Since(begun), err)
	}
	if got := proxy.ReplyBytes(); got != int64(len("hello")) {
		t.Errorf("the proxy has counted %d bytes", got)
	}
}
