package proctest

import (
	"os"
	"os/signal"
	"syscall"
)

// ResetChildSignals gives the processes that a test starts the default handling of SIGHUP and
// SIGINT. They would otherwise ignore SIGHUP under nohup, and SIGINT in a shell's background job.
// [Process.Begin] calls it. A package that starts and signals processes in another way calls it
// from TestMain.
func ResetChildSignals() {
	// These are the only terminating signals that a Go program leaves ignored. A child inherits an
	// ignored signal but not a handler, so this process installs a handler that discards the signal.
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}
