package proctest_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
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
	p := proctest.StartProxy(t, l.Addr().String())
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
	p.Set(proctest.Hold, proctest.Pass)
	send("held")
	select {
	case text := <-arrived:
		t.Fatalf("%q came through", text)
	case <-time.After(100 * time.Millisecond): // far longer than loopback latency
	}
	p.Set(proctest.Pass, proctest.Pass)
	for _, want := range []string{"held", "passed"} {
		if want == "passed" {
			send(want)
		}
		if text := waitfor.Value(t, want+" arrives", arrived); text != want {
			t.Errorf("%q arrived, not %q", text, want)
		}
	}
	p.Set(proctest.Hold, proctest.Hold) // the proxy must be able to close while it holds data
	send("kept for ever")
}
