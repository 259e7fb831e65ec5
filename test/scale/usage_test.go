//go:build linux

package scale_test

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// peakRSS returns the peak resident memory of a process in bytes, or 0 if the process has exited.
// The figure from wait4 is not usable, because a child inherits the peak of its parent.
func peakRSS(pid int) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	return numberAfter(string(status), "VmHWM:") << 10
}

// cpuTime returns the user and system time of a process.
func cpuTime(t *testing.T, pid int) time.Duration {
	t.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(t, err)
	var sum time.Duration
	for _, field := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))[11:13] {
		ticks, err := strconv.Atoi(field)
		must(t, err)
		sum += time.Duration(ticks) * 10 * time.Millisecond
	}
	return sum
}

// numberAfter returns the integer that follows label in text, or 0 if there is none.
func numberAfter(text, label string) (n int) {
	_, rest, _ := strings.Cut(text, label)
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return 0
	}
	return n
}
