package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/internal/localserver"
)

// clockTicks is the number of kernel clock ticks per second. It is the same on every Linux
// architecture that Go supports.
const clockTicks = 100

// A silentServer is a server that does not report its own CPU time. The time is read from /proc
// instead.
type silentServer struct{ *localserver.Temporary }

// Read implements [bench.Meter].
func (s silentServer) Read(context.Context) (bench.Reading, error) {
	cpu, err := treeCPU(s.Cmd.Process.Pid)
	return bench.Reading{CPU: cpu}, err
}

// Field indexes in /proc/PID/stat, counted from the field after the process name.
const (
	statParent  = 1
	statUser    = 11
	statSystem  = 12
	statWaited  = 13 // user time of exited children
	statWaitedS = 14 // system time of exited children
)

// A stat holds fields from /proc/PID/stat.
type stat struct {
	parent int
	cpu    float64 // CPU seconds, including exited children
}

// treeCPU returns the CPU seconds used by a process and its children.
func treeCPU(pid int) (float64, error) {
	self, err := readStat(pid)
	if err != nil {
		return 0, err
	}
	sum := self.cpu
	all, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return 0, fmt.Errorf("list processes: %w", err)
	}
	for _, dir := range all {
		n, err := strconv.Atoi(filepath.Base(dir))
		if err != nil {
			continue
		}
		s, err := readStat(n)
		gone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH)
		if gone || err == nil && s.parent != pid {
			continue // the process has exited or is not a child of pid
		}
		if err != nil {
			return 0, err
		}
		sum += s.cpu
	}
	return sum, nil
}

func readStat(pid int) (stat, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return stat{}, fmt.Errorf("cannot read the CPU time: %w", err)
	}
	s, err := parseStat(string(text))
	if err != nil {
		return stat{}, fmt.Errorf("cannot read the CPU time of process %d: %w", pid, err)
	}
	return s, nil
}

// parseStat parses the fields after the process name. The name itself can contain spaces and
// parentheses.
func parseStat(text string) (stat, error) {
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	if len(fields) <= statWaitedS {
		return stat{}, fmt.Errorf("the file /proc/PID/stat has too few fields (found %d)", len(fields))
	}
	var errs []error
	number := func(i int) int {
		n, err := strconv.Atoi(fields[i])
		errs = append(errs, err)
		return n
	}
	s := stat{
		parent: number(statParent),
		cpu:    float64(number(statUser)+number(statSystem)+number(statWaited)+number(statWaitedS)) / clockTicks,
	}
	return s, errors.Join(errs...)
}
