// Peers runs the workload of "belfry bench" on other schedulers and writes the results in the
// format of package figure. It is a separate module so that users of belfry do not download those
// schedulers.
//
// Package bench takes the measurements in the same way as for belfry. This program starts copies of
// itself to host the pods.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/belfry-io/belfry/bench"
)

// hostCommand is the argument that makes this program host a pod.
const hostCommand = "host"

// taskGCPercent is the GC target (GOGC) in the task benchmark. The belfry binary uses the same
// target under load.
const taskGCPercent = 400

func main() {
	os.Exit(run(os.Args[1:]))
}

// run runs the program and returns its exit code: 1 for a runtime error and 2 for a usage error.
// Missing or duplicate executions are results and do not change the exit code.
func run(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(args) > 0 && args[0] == hostCommand {
		return exitCode(bench.HostPeer(ctx, os.Stdin, os.Stdout, runPod))
	}
	o, err := parse(args, os.Stderr)
	switch {
	case errors.Is(err, errShown):
		return 0
	case err != nil:
		fmt.Fprintln(os.Stderr, "peers:", err)
		return 2
	case o.list:
		return exitCode(writeList(os.Stdout))
	}
	return exitCode(measure(ctx, o, os.Stdout, os.Stderr))
}

// hostProcess returns a command that runs this program as a pod host.
func hostProcess(ctx context.Context) *exec.Cmd {
	return exec.CommandContext(ctx, os.Args[0], hostCommand)
}

// runPod runs one pod in a host process.
func runPod(ctx context.Context, p *bench.PeerPod, ready func()) error {
	chosen, err := choose(p.Peer)
	if err != nil {
		return err
	}
	if p.Workload.Tasks == 0 {
		return chosen[0].run(ctx, p, ready)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(taskGCPercent)
	}
	return chosen[0].runTasks(ctx, p, ready)
}

func exitCode(err error) int {
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, "peers:", err)
	return 1
}
