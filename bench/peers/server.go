package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/prometheus/procfs"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/localserver"
)

// clockTicks is the number of kernel clock ticks per second. It is the same on every Linux
// architecture that Go supports.
const clockTicks = 100

// A silentServer is a server that does not report its own CPU time. The time is read from /proc
// instead.
type silentServer struct {
	*localserver.Temporary

	address string
	facts   []figure.Fact
	stop    os.Signal
}

// Address implements [bench.PeerStore].
func (s *silentServer) Address() string { return s.address }

// Close implements [bench.PeerStore].
func (s *silentServer) Close() error { return s.Remove(s.stop) }

// Facts implements [bench.Meter].
func (s *silentServer) Facts(context.Context) ([]figure.Fact, error) { return s.facts, nil }

// Read implements [bench.Meter].
func (s *silentServer) Read(context.Context) (bench.Reading, error) {
	cpu, err := treeCPU(s.Cmd.Process.Pid)
	return bench.Reading{CPU: cpu}, err
}

// treeCPU returns the CPU seconds used by a process and its children, including those that have exited.
func treeCPU(pid int) (float64, error) {
	all, err := procfs.AllProcs()
	if err != nil {
		return 0, fmt.Errorf("list processes: %w", err)
	}
	sum, found := 0.0, false
	for _, p := range all {
		s, err := p.Stat()
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ESRCH): // the process has exited
		case err != nil:
			return 0, fmt.Errorf("cannot read the CPU time of process %d: %w", p.PID, err)
		case s.PID == pid, s.PPID == pid:
			sum += s.CPUTime() + float64(s.CUTime+s.CSTime)/clockTicks
			found = found || s.PID == pid
		}
	}
	if !found {
		return 0, fmt.Errorf("cannot read the CPU time: process %d has exited", pid)
	}
	return sum, nil
}
