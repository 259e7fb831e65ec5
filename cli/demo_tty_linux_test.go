package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A pty is a pseudo-terminal that records everything written to it.
type pty struct {
	controller, terminal *os.File

	mu   sync.Mutex
	text bytes.Buffer
	done chan struct{}
}

func openPTY(t *testing.T, width, height uint16) *pty {
	t.Helper()
	controller, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var number, unlocked uint32
	ioctl(t, controller, syscall.TIOCSPTLCK, unsafe.Pointer(&unlocked))
	ioctl(t, controller, syscall.TIOCGPTN, unsafe.Pointer(&number))
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	p := &pty{controller: controller, terminal: terminal, done: make(chan struct{})}
	p.resize(t, width, height)
	go func() {
		defer close(p.done)
		_, _ = io.Copy(p, controller) // returns when the terminal's last user closes it
	}()
	t.Cleanup(func() {
		terminal.Close()
		<-p.done
		controller.Close()
	})
	return p
}

func ioctl(t *testing.T, f *os.File, request uintptr, arg unsafe.Pointer) {
	t.Helper()
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), request, uintptr(arg)); errno != 0 {
		t.Fatal(errno)
	}
}

func (p *pty) resize(t *testing.T, width, height uint16) {
	t.Helper()
	size := [4]uint16{height, width}
	ioctl(t, p.controller, syscall.TIOCSWINSZ, unsafe.Pointer(&size))
}

// settings returns the terminal's attributes.
func (p *pty) settings(t *testing.T) syscall.Termios {
	t.Helper()
	var s syscall.Termios
	ioctl(t, p.terminal, syscall.TCGETS, unsafe.Pointer(&s))
	return s
}

func (p *pty) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.Write(b)
}

func (p *pty) shown() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.String()
}

// demoOn starts "belfry demo" as a process whose controlling terminal is p.
func demoOn(t *testing.T, p *pty, temp string, args ...string) *exec.Cmd {
	t.Helper()
	bin := binary(t)
	cmd := exec.Command(bin, append([]string{"demo", "--wait", waitfor.Limit.String()}, args...)...)
	cmd.Env = append(os.Environ(), "TERM=xterm", "NO_COLOR=", "TMPDIR="+temp)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = p.terminal, p.terminal, p.terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // needed only if the test failed
	return cmd
}

// TestDemoInterrupted checks that Ctrl-C during the live view stops the demo, restores the terminal
// and removes the temporary files.
func TestDemoInterrupted(t *testing.T) {
	t.Parallel()
	p := openPTY(t, 90, 20)
	temp := t.TempDir()
	before := p.settings(t)
	cmd := demoOn(t, p, temp, "--every", "1s", "--for", "30m")
	waitfor.Condition(t, "a run and the leader are shown", func() bool {
		return strings.Contains(p.shown(), " is the Raft leader") && strings.Contains(p.shown(), "  job-0")
	})
	if found, _ := filepath.Glob(filepath.Join(temp, "belfry-demo-*")); len(found) != 2 {
		t.Errorf("temporary directories are %q, want 2", found)
	}
	p.resize(t, 60, 10)
	waitfor.Condition(t, "the screen is redrawn", func() bool { return strings.Count(p.shown(), ansiClear) > 1 })
	if _, err := p.controller.WriteString("\x03"); err != nil {
		t.Fatal(err)
	}
	if code := exitOf(cmd.Wait()); code != ExitInterrupted {
		t.Errorf("exit code %d", code)
	}
	waitfor.Condition(t, "the terminal is restored", func() bool { return strings.Contains(p.shown(), "so there is no report") })
	text := p.shown()
	if strings.Count(text, ansiEnter) != 1 || strings.Count(text, ansiLeave) != 1 || strings.LastIndex(text, ansiLeave) < strings.LastIndex(text, ansiHome) {
		t.Errorf("the terminal was not restored: %q", text[max(0, len(text)-500):])
	}
	if after := p.settings(t); after != before {
		t.Errorf("the terminal's settings are %+v and were %+v", after, before)
	}
	left, err := os.ReadDir(temp)
	if err != nil || len(left) > 0 {
		t.Errorf("%v: %v is left", err, left)
	}
}

// TestDemoOnTerminal checks that the final view and the report remain on the terminal.
func TestDemoOnTerminal(t *testing.T) {
	t.Parallel()
	p := openPTY(t, 200, 40)
	cmd := demoOn(t, p, t.TempDir(), "--pods", "2", "--jobs", "2", "--every", "1s", "--for", "1s")
	if code := exitOf(cmd.Wait()); code != ExitOK {
		t.Errorf("exit code %d", code)
	}
	waitfor.Condition(t, "the report is printed", func() bool { return strings.Contains(p.shown(), "FURTHER CHECKS") })
	_, text, _ := strings.Cut(p.shown(), ansiLeave)
	var runs int // a busy machine may skip fire times
	if _, err := fmt.Sscanf(text[max(0, strings.Index(text, "Total executions")):], "Total executions: %d", &runs); err != nil {
		t.Fatalf("the report has no total: %v\n%s", err, text)
	}
	for _, want := range []string{"2 pods, 2 jobs every 1s for 1s, raft", "over", fmt.Sprintf("%d execution", runs), "is the Raft leader\r\n", "DISTRIBUTED TEST RESULTS", "No trigger missing (2 due)"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
	if strings.Contains(text, ansiHome) {
		t.Errorf("the demo drew after restoring the terminal:\n%q", text)
	}
}

// The escape sequences that the demo must write to a terminal.
const (
	ansiEnter = "\x1b[?1049h\x1b[?25l" // switch to the alternate screen and hide the cursor
	ansiLeave = "\x1b[?25h\x1b[?1049l"
	ansiHome  = "\x1b[H"
	ansiClear = "\x1b[2J"
)
