package proctest

import (
	"testing"

	"github.com/belfry-io/belfry/internal/tcpproxy"
)

// A Proxy is a TCP proxy that can hold or drop requests and replies.
type Proxy = tcpproxy.Proxy

// A Fate specifies what a [Proxy] does with the data that it receives.
type Fate = tcpproxy.Fate

// The fates that a test can pass to [Proxy.Set].
const (
	Pass = tcpproxy.Pass
	Lose = tcpproxy.Lose
	Cut  = tcpproxy.Cut
	Hold = tcpproxy.Hold
)

// StartProxy starts a proxy in front of target. The proxy stops when the test ends.
func StartProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	p, err := tcpproxy.Start(t.Context(), "127.0.0.1:0", target, tcpproxy.Latency{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}
