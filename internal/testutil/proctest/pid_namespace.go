package proctest

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// StartPodAsInit is like [StartPod] but runs the pod as PID 1 of a new PID namespace, as in a
// container without an init process. Without root privileges the test is skipped, or fails if
// BELFRY_REQUIRE lists root.
func StartPodAsInit(t testing.TB, bin, name string, args ...string) *Pod {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root", "PID namespaces require root privileges")
	}
	unshare := Find(t, "root", "unshare")
	if out, err := exec.Command(unshare, "--pid", "--fork", "--mount-proc", "true").CombinedOutput(); err != nil {
		Missing(t, "root", "PID namespaces are not available: "+string(bytes.TrimSpace(out)))
	}
	cmd := exec.Command(unshare, append([]string{"--pid", "--fork", "--mount-proc", "--kill-child=KILL", "--", bin}, podArgs(name, args)...)...)
	p := StartPodCommand(t, name, cmd)
	waitfor.Condition(t, "the namespace has its first process", func() bool {
		pids := children(cmd.Process.Pid)
		if len(pids) == 0 {
			return !p.Running()
		}
		p.main, _ = os.FindProcess(pids[0])
		return true
	})
	return p
}

// Zombies returns the pod's descendants that have exited but have not been reaped. A process may
// appear briefly even if it is about to be reaped.
func (p *Pod) Zombies() []string {
	var found []string
	for below := []int{p.main.Pid}; len(below) > 0; below = below[1:] {
		for _, pid := range children(below[0]) {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			if err == nil && bytes.Contains(stat, []byte(") Z ")) {
				found = append(found, string(stat[:bytes.IndexByte(stat, ')')+1]))
			}
			below = append(below, pid)
		}
	}
	return found
}

// Memory returns the anonymous resident memory, in KiB, of the pod and of its children that run the
// belfry binary.
func (p *Pod) Memory() int {
	sum := 0
	for _, pid := range append(children(p.main.Pid), p.main.Pid) {
		comm, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if err != nil || string(comm) != "belfry\n" {
			continue
		}
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(status)) {
			var n int
			if _, err := fmt.Sscanf(line, "RssAnon: %d kB", &n); err == nil {
				sum += n
			}
		}
	}
	return sum
}

// children returns the PIDs of a process's direct children.
func children(pid int) []int {
	var pids []int
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return nil // the process has exited
	}
	for _, task := range tasks {
		list, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", pid, task.Name()))
		if err != nil {
			continue
		}
		for field := range strings.FieldsSeq(string(list)) {
			if n, err := strconv.Atoi(field); err == nil {
				pids = append(pids, n)
			}
		}
	}
	return pids
}
