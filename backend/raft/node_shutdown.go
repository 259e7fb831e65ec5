package raft

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// fatal stops the member after an unrecoverable disk or FSM error. It also closes the network, so
// that the other members notice the failure immediately even if the process stays alive.
func (n *node) fatal(err error) {
	if n.failed.Swap(true) {
		return
	}
	closed := make(chan struct{})
	go func() { // closing the network may also hang
		defer close(closed)
		n.cancel()
		n.closeNetwork()
	}()
	if n.settings.Fatal != nil {
		ctxtime.SleepOrWake(context.WithoutCancel(n.ctx), shutdownWait, closed)
		n.settings.Fatal(err)
		return
	}
	n.log.Error("this member hit a fatal error and is exiting", slog.Any("error", err))
	os.Exit(exitFatal) //nolint:forbidigo // only exiting stops a goroutine stuck in disk I/O; Settings.Fatal overrides this
}

// closeNetwork closes the listener and the member's connections. That includes outgoing Raft
// connections, over which the member could otherwise remain the leader.
func (n *node) closeNetwork() {
	n.networkMu.Lock()
	defer n.networkMu.Unlock()
	if n.mux == nil {
		return
	}
	_ = n.stream.Close() // errors from closing are not actionable
	_ = n.http.Close()
	_ = n.mux.Close()
}

// exitFatal is the exit code after a fatal error, such as a disk that hangs or fails.
const exitFatal = 70

// close stops the member and releases its resources. It keeps the data directory.
func (n *node) close() error {
	var errs []error
	n.closeOnce.Do(func() {
		limit := time.Duration(math.MaxInt64)
		if set := n.closeLimit.Load(); set != nil {
			limit = *set
		}
		inTime, cancel := context.WithTimeout(context.WithoutCancel(n.ctx), limit)
		defer cancel()
		defer context.AfterFunc(inTime, n.cancel)()

		if n.running() && !n.failed.Load() {
			n.prepareShutdown(limit)
		}
		n.cancel()
		if n.http != nil {
			errs = append(errs, n.http.Close())
		}
		errs = append(errs, n.stopRaft(inTime))
		if n.mux != nil {
			errs = append(errs, n.mux.Close())
		}
		if n.client != nil {
			n.client.Close()
		}
		n.tasks.Wait()
		n.fsm.Close()
		if n.disk != nil {
			errs = append(errs, n.disk.Close())
		}
	})
	return errors.Join(errs...)
}

// stopRaft shuts Raft down and closes its connections. It waits for pending calls until ctx ends.
func (n *node) stopRaft(ctx context.Context) error {
	drained := n.raftCalls.close()
	ctxtime.SleepOrWake(ctx, shutdownWait, drained)
	if n.stream == nil {
		return nil
	}
	if n.raft == nil {
		return n.stream.Close()
	}

	stopped := n.raft.Shutdown()
	closeErr := n.stream.Close() // before the wait, which would include the calls to unresponsive members
	err := errors.Join(closeErr, stopped.Error())
	ctxtime.SleepOrWake(ctx, shutdownWait, drained)
	return err
}
