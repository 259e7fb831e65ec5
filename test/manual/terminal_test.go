package manual

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A terminal runs commands as a reader would, in one directory and with the variables set so far.
type terminal struct {
	t           *testing.T
	dir         string
	env         []string
	assignments string // the commands that have set variables
}

var assignment = regexp.MustCompile(`^(export )?\w+=`)

// newTerminal returns a terminal whose directory has the files of the page and of testdata. It
// finds commands in testdata/bin and then in path.
func newTerminal(t *testing.T, p page, path string, env ...string) *terminal {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	files := maps.Clone(p.files)
	for _, name := range p.programs {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			files[name] = "#!/bin/sh\necho \"$0\" \"$@\"\n" // stands in for the reader's own program
		}
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	path = filepath.Join(dir, "bin") + string(filepath.ListSeparator) + path
	return &terminal{t: t, dir: dir, env: append(env, "PATH="+path, "HOME="+dir, "TMPDIR="+os.TempDir())}
}

// readyText returns what a command prints once it has started, if the command runs until Ctrl-C.
// It returns "" for a command that exits by itself.
func readyText(text string) string {
	switch words := strings.Fields(text); {
	case words[0] == `"$REDIS"`:
		return "Ready to accept connections"
	case words[0] == `"$ETCD"`:
		return "ready to serve client requests"
	case words[0] != "belfry":
		return ""
	case words[1] == "pod":
		return "session opened"
	case words[1] == "serve":
		return "serving the dashboard"
	case words[1] == "runs" && slices.Contains(words, "--follow"):
		return "succeeded"
	}
	return ""
}

// enter runs a command, and fails the test unless it succeeds.
func (term *terminal) enter(c command) {
	term.t.Helper()
	term.t.Logf("line %d: $ %s", c.line, c.text)
	ready := readyText(c.text)
	switch {
	case assignment.MatchString(c.text):
		term.assignments += c.text + "\n"
	case ready != "":
		term.start(c.text, ready)
	case c.header != "":
		term.awaitOutput(c)
	default:
		term.run(c.text)
	}
}

func (term *terminal) shell(ctx context.Context, text string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", term.assignments+text)
	cmd.Dir, cmd.Env = term.dir, term.env
	return cmd
}

// run waits for a command to succeed, and returns its output.
func (term *terminal) run(text string) string {
	term.t.Helper()
	ctx, cancel := context.WithTimeout(term.t.Context(), 2*waitfor.Limit) // longer than the command's own timeout
	defer cancel()
	cmd := term.shell(ctx, text)
	cmd.WaitDelay = waitfor.Limit
	out, err := cmd.CombinedOutput()
	term.t.Logf("%s", out)
	if err != nil {
		term.t.Fatalf("%s: %v", text, err)
	}
	return string(out)
}

// awaitOutput repeats a command until it prints the header that the page shows. The page tells the
// reader to wait for that.
func (term *terminal) awaitOutput(c command) {
	term.t.Helper()
	waitfor.Success(term.t, "the command prints what the page shows", func() error {
		header, _, _ := strings.Cut(term.run(c.text), "\n")
		if !slices.Equal(strings.Fields(header), strings.Fields(c.header)) {
			return fmt.Errorf("got %q, want %q", header, c.header)
		}
		return nil
	})
}

// start leaves a command running until the page ends, as if the reader had opened another terminal.
func (term *terminal) start(text, ready string) {
	term.t.Helper()
	var out syncbuf.Buffer
	cmd := term.shell(context.WithoutCancel(term.t.Context()), "exec "+text)
	cmd.Stdout, cmd.Stderr = &out, &out
	process := proctest.NewProcess(term.t, text)
	if err := process.Begin(cmd); err != nil {
		term.t.Fatal(err)
	}
	term.t.Cleanup(func() {
		if !process.Running() {
			term.t.Errorf("%s has exited", text)
		}
		if process.Kill(); term.t.Failed() {
			term.t.Logf("output of %s:\n%s", text, out.String())
		}
	})
	waitfor.Condition(term.t, "the command prints "+ready, func() bool {
		return strings.Contains(out.String(), ready) || !process.Running()
	})
	if !process.Running() {
		term.t.FailNow()
	}
}
