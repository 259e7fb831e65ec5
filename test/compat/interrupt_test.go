package compat_test

import (
	"context"
	"io"
	"net"
	"os/exec"
	"strings"
)

// killWhen runs a command line in which REDIS stands for a relay to the scenario's Redis server. It
// sends the command SIGKILL instead of passing on a reply once reached returns true.
func (x *scenario) killWhen(bin, line string, reached func() bool) {
	x.t.Helper()
	listener, err := new(net.ListenConfig).Listen(x.t.Context(), "tcp", "127.0.0.1:0")
	x.check(err)
	defer listener.Close()
	ctx, kill := context.WithCancel(x.t.Context())
	defer kill()
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relayUntil(ctx, client, strings.TrimPrefix(x.s.client, "redis://"), reached, kill)
		}
	}()
	cmd := exec.CommandContext(ctx, bin, withoutTimeout(words(strings.ReplaceAll(line, "REDIS", "redis://"+listener.Addr().String())))...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != -1 {
		x.t.Fatalf("belfry %s was not killed: %v\n%s", line, err, out)
	}
}

// relayUntil connects a client to a server, and calls found instead of passing on a reply once
// reached returns true.
func relayUntil(ctx context.Context, client net.Conn, addr string, reached func() bool, found func()) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	buf := make([]byte, 1<<16)
	for n, err := server.Read(buf); err == nil; n, err = server.Read(buf) {
		if ctx.Err() != nil || reached() {
			found()
		} else {
			_, _ = client.Write(buf[:n])
		}
	}
}
