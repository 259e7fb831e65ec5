package compat_test

import (
	"context"
	"os/exec"
	"strings"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// killWhen runs a command line in which REDIS stands for a proxy of the scenario's Redis server. It
// sends the command SIGKILL instead of passing on a reply once reached returns true.
func (x *scenario) killWhen(bin, line string, reached func() bool) {
	x.t.Helper()
	ctx, kill := context.WithCancel(x.t.Context())
	defer kill()
	proxy := proctest.StartProxy(x.t, strings.TrimPrefix(x.s.client, "redis://"))
	defer proxy.Close()
	proxy.BeforeReply(func() {
		if ctx.Err() == nil && reached() {
			proxy.Set(proctest.Pass, proctest.Lose)
			kill()
		}
	})
	cmd := exec.CommandContext(ctx, bin, withoutTimeout(words(strings.ReplaceAll(line, "REDIS", "redis://"+proxy.Addr)))...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != -1 {
		x.t.Fatalf("belfry %s was not killed: %v\n%s", line, err, out)
	}
}
