package proctest

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// Redis is a redis-server process for one test, with a free loopback port and a temporary
// directory. Its methods fail the test on errors and must be called from the test's goroutine.
type Redis struct {
	Process

	Addr string // host:port
	Dir  string // holds dump.rdb, appendonlydir and the log

	args []string
	host *Host // nil if the server listens on loopback
}

// StartRedis starts a server with an append-only file. The args are appended to the default
// redis-server flags, for example "--appendfsync", "always".
//
// If redis-server is not installed, the test is skipped,
// or fails if BELFRY_REQUIRE lists redis.
func StartRedis(t testing.TB, args ...string) *Redis {
	t.Helper()
	return StartRedisOn(t, nil, args...)
}

// StartRedisOn is like [StartRedis] but runs the server on a host of a [Network], unless h is nil.
func StartRedisOn(t testing.TB, h *Host, args ...string) *Redis {
	t.Helper()
	binary := Find(t, "redis", "redis-server")
	r := &Redis{Addr: QuietAddr(t), Dir: t.TempDir(), t: t, what: "redis-server", args: append([]string{binary}, args...), host: h}
	if h != nil {
		r.Addr, r.args = net.JoinHostPort(h.Addr, "6379"), append(r.args, "--protected-mode", "no")
	}
	t.Cleanup(r.Kill)
	r.Start()
	return r
}

// Start starts the server again after Kill or Stop, at the same address and with the same data.
func (r *Redis) Start() {
	r.t.Helper()
	r.startRedis(r.host.Command(r.args[0], localserver.RedisArgs(r.Dir, r.Addr, r.args[1:]...)...), r.Dir, r.Addr)
}

// startRedis starts a Redis server or a sentinel, and waits until it has loaded its data.
func (p *Process) startRedis(cmd *exec.Cmd, dir, addr string) {
	p.t.Helper()
	if err := p.BeginServer(cmd, dir); err != nil {
		p.t.Fatalf("start %s: %v", p.what, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitfor.Limit)
	defer cancel()
	err := p.AwaitServer(ctx, func(context.Context) error {
		reply := command(addr, "PING")
		if strings.HasPrefix(reply, "+PONG") || strings.HasPrefix(reply, "-NOAUTH") { // a server that requires a password is also ready
			return nil
		}
		return fmt.Errorf("the reply to PING is %q", reply)
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

// Stop stops the server with SIGTERM. The server saves its data if persistence is enabled.
func (r *Redis) Stop() { r.End(syscall.SIGTERM) }

// URL returns the belfry backend URL of the server, with an optional query such as "prefix=a".
func (r *Redis) URL(query string) string {
	u := "redis://" + r.Addr
	if query != "" {
		u += "?" + query
	}
	return u
}
