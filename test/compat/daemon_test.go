package compat_test

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
)

// A daemon is a pod that runs in a scenario's directory.
type daemon struct {
	proctest.Process

	t   *testing.T
	cmd *exec.Cmd
}

// start runs the command line of a pod on the scenario's store, and does not wait for it.
func (x *scenario) start(bin, line string) *daemon {
	x.t.Helper()
	d := &daemon{Process: proctest.NewProcess(x.t, "belfry "+line), t: x.t, cmd: exec.Command(bin, append(words(line), "--backend", x.s.pod(0))...)}
	var out syncbuf.Buffer
	d.cmd.Dir, d.cmd.Stdout, d.cmd.Stderr = x.dir, &out, &out
	d.cmd.Env = append(os.Environ(), "BELFRY_BACKEND=", "BELFRY_ARCHIVE=", "STORED_PW=correct-horse", portablePWD)
	x.check(d.Begin(d.cmd))
	x.t.Cleanup(func() {
		d.Kill()
		if x.t.Failed() {
			x.t.Logf("output of belfry %s:\n%s", line, out.String())
		}
	})
	return d
}

// stop shuts the daemon down gracefully.
func (d *daemon) stop() {
	d.t.Helper()
	d.End(syscall.SIGTERM)
	if !d.cmd.ProcessState.Success() {
		d.t.Errorf("%v ended with %v", d.cmd, d.cmd.ProcessState)
	}
}
