package proctest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// Pause freezes the process with SIGSTOP. Its connections stay open, but it does not respond.
//
// Pause waits until all threads have stopped. A thread stops only when the kernel next handles it,
// so on a busy machine the process may keep responding for a while.
func (p *Process) Pause() {
	p.t.Helper()
	p.signal(syscall.SIGSTOP)
	waitfor.Condition(p.t, p.what+" is frozen", func() bool {
		frozen, err := isFrozen(p.main.Pid)
		if err != nil {
			p.t.Fatalf("%s: %v", p.what, err)
		}
		return frozen
	})
	p.Paused = true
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
