// Command belfry is a distributed job scheduler. Run "belfry --help" for usage.
package main

import (
	"context"
	"os"
	"runtime"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/cli"
)

func main() {
	if os.Getpid() == 1 {
		if code, ok := runAsInit(); ok {
			os.Exit(code)
		}
	}
	runtime.MemProfileRate = 0 // linking runtime/pprof turns the sampling on, but belfry writes no heap profile
	limitHeap()
	var running pods
	startGCTuner(&running)
	redis.Quiet()
	ctx, stop := signalContext(context.Background())
	code := cli.Main(ctx, os.Args[1:], cli.Config{Backends: all.Openers(), Version: findVersion(), OnPod: running.add})
	stop()
	os.Exit(code)
}
