package raft

import (
	"errors"
	"log/slog"
	"os"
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
		waitBriefly(closed)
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
		if n.running() && !n.failed.Load() {
			n.prepareShutdown()
		}
		n.cancel()
		if n.http != nil {
			errs = append(errs, n.http.Close())
		}
		drained := n.raftCalls.close()
		waitBriefly(drained)
		if n.raft != nil {
			errs = append(errs, n.raft.Shutdown().Error())
			waitBriefly(drained)
		}
		if n.stream != nil { // the Raft transport may not exist, and it leaves connections open
			errs = append(errs, n.stream.Close())
		}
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
