package proctest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// freeze sends SIGSTOP to a process and waits until all its threads have stopped. The wait is
// necessary because a thread stops only when the kernel next handles it, so on a busy machine the
// process may keep responding for a while.
func freeze(t testing.TB, p *os.Process, name string) {
	t.Helper()
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		t.Fatalf("signal %s (%d): %v", name, p.Pid, err)
	}
	waitfor.Condition(t, name+" is frozen", func() bool {
		frozen, err := isFrozen(p.Pid)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return frozen
	})
}

// isFrozen reports whether every thread of a process has stopped or exited.
func isFrozen(pid int) (bool, error) {
	stats, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil {
		return false, fmt.Errorf("list threads: %w", err)
	}
	for _, name := range stats {
		b, err := os.ReadFile(name)
		if err != nil {
			continue // the thread has exited
		}
		_, state, _ := bytes.Cut(b, []byte(") ")) // the state follows the parenthesized program name
		if len(state) > 0 && strings.IndexByte("TtZX", state[0]) < 0 {
			return false, nil
		}
	}
	return true, nil
}
