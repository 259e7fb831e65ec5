package proctest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// Redis is a redis-server process for one test, with a free loopback port and a temporary
// directory. Its methods fail the test on errors and must be called from the test's goroutine.
type Redis struct {
	Process

	Addr string // host:port
	Dir  string // holds dump.rdb, appendonlydir and redis.log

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
	if err := r.start(); err != nil {
		t.Fatalf("start redis-server: %v\n%s", err, Tail(r.logFile()))
	}
	return r
}

// Start starts the server again after Kill or Stop, at the same address and with the same data.
func (r *Redis) Start() {
	r.t.Helper()
	if err := r.start(); err != nil {
		r.t.Fatalf("restart redis-server: %v\n%s", err, Tail(r.logFile()))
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

func (r *Redis) start() error {
	ip, port, err := net.SplitHostPort(r.Addr)
	if err != nil {
		return err
	}
	args := []string{
		"--port", port, "--bind", ip, "--dir", r.Dir, "--logfile", r.logFile(),
		"--save", "", "--appendonly", "yes",
	}
	command := exec.Command
	if r.host != nil {
		command = r.host.Command
	}
	if err := r.Begin(command(r.args[0], append(args, r.args[1:]...)...)); err != nil {
		return err
	}
	if err := r.ready(); err != nil {
		r.Kill()
		return err
	}
	return nil
}

// ready waits until the server has loaded its data and responds to PING.
func (r *Redis) ready() error {
	err := waitfor.Poll(context.Background(), func() error {
		if !r.Running() {
			return nil
		}
		answer := r.Command("PING")
		if strings.HasPrefix(answer, "+PONG") || strings.HasPrefix(answer, "-NOAUTH") { // a server that requires a password is also ready
			return nil
		}
		return fmt.Errorf("the reply to PING is %q", answer)
	})
	if !r.Running() {
		return errors.New("the server exited during startup")
	}
	return err
}

func (r *Redis) logFile() string { return filepath.Join(r.Dir, "redis.log") }
