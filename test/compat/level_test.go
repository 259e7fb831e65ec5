package compat_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// testFinishUpgrade raises the level of a store of version 0.4.0 while a producer keeps enqueuing
// ordered tasks, and kills the first attempt midway.
func testFinishUpgrade(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	want := x.enqueueGroups(released, "held", 3000) // more than one part of the step moves
	x.do(released, "maintenance hold --queue held --reason backlog")
	p := x.startProducer(current)
	p.await(20)

	for _, name := range []string{"new0", "new1"} {
		startServing(t, current, x.s, name, "--queues", "default,held", "--concurrency", "8", "--session-ttl", waitfor.Limit.String())
		p.await(10)
	}
	if r := call(t, current, x.dir, x.s.client, "doctor"); !strings.Contains(r.out, "notice: upgrade: no older pod") {
		t.Errorf("the upgrade is not mentioned: %+v", r)
	}

	x.killMidway(current, strings.TrimPrefix(x.s.client, "redis://"))
	x.do(current, "upgrade finish")
	if status := must(t, current, x.s, "upgrade status").out; strings.Contains(status, "do:") {
		t.Errorf("the upgrade is not finished: %s", status)
	}
	x.do(current, "task cancel exec~task0\ntask reschedule exec~task1 --at +1s")
	delete(want, "exec~task0")
	p.await(40)
	x.do(current, "maintenance resume --queue held")
	p.await(40)

	p.verify(want)
}

// enqueueGroups enqueues n tasks in 50 groups, and returns the executions to expect.
func (x *scenario) enqueueGroups(bin, queue string, n int) map[string]int {
	x.t.Helper()
	const line = `{"id":"task%d","group":"tenant%d","queue":%q,"handler":"exec","payload":{"argv":["sh",%q]}}` + "\n"
	var lines strings.Builder
	want := map[string]int{}
	for i := range n {
		fmt.Fprintf(&lines, line, i, i%50, queue, filepath.Join(x.dir, "program"))
		want[fmt.Sprint("exec~task", i)] = 1
	}
	write(x.t, filepath.Join(x.dir, "tasks.jsonl"), lines.String())
	x.do(bin, "task enqueue --file DIR/tasks.jsonl")
	return want
}

// killMidway runs "upgrade finish" through a proxy, and sends it SIGKILL when Redis replies that it
// has moved some entries and that more are left.
func (x *scenario) killMidway(bin, server string) {
	x.t.Helper()
	listener, err := new(net.ListenConfig).Listen(x.t.Context(), "tcp", "127.0.0.1:0")
	x.check(err)
	defer listener.Close()
	ctx, kill := context.WithCancel(x.t.Context())
	defer kill()
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relayUntil(ctx, client, server, ":1\r\n", kill)
		}
	}()
	cmd := exec.CommandContext(ctx, bin, "upgrade", "finish", "--wait", waitfor.Limit.String(), "--backend", "redis://"+listener.Addr().String())
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != -1 {
		x.t.Fatalf("the command was not killed: %v\n%s", err, out)
	}
}

// relayUntil connects a client to a server, and calls found instead of passing on the given reply.
func relayUntil(ctx context.Context, client net.Conn, addr, reply string, found func()) {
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
		if string(buf[:n]) == reply {
			found()
		} else {
			_, _ = client.Write(buf[:n])
		}
	}
}
