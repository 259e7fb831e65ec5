package cli

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestOutputOnTerminal checks that commands pass a job's colors to a terminal, and no other escape
// sequence.
func TestOutputOnTerminal(t *testing.T) {
	t.Parallel()
	store := memory.New()
	s, stop := clitest.StartPod(t, store, "p", func(_ context.Context, run core.Run) error {
		_, err := io.WriteString(run.Output(), "\x1b]0;title\a\x1b[2Jfirst\n10%\r\x1b[1;31mERROR\x1b[m: full\n")
		return err
	})
	defer stop()
	if err := s.Put(t.Context(), core.Job{ID: "a", Handler: "work", Schedule: core.Manual()}); err != nil {
		t.Fatal(err)
	}
	open := func(context.Context, string) (core.Store, error) { return store.Connect(), nil }
	for noColor, want := range map[string]string{"": "\x1b[1;31mERROR\x1b[0m: full", "1": "ERROR: full"} {
		for _, command := range []string{"job run a --follow", "job logs a", "job logs a --full", "job get a"} {
			p := openPTY(t, 120, 20)
			env := map[string]string{cmdutil.EnvBackend: "test://fleet", "NO_COLOR": noColor}
			code := Main(t.Context(), append([]string{"--wait", waitfor.Limit.String()}, strings.Fields(command)...), Config{
				Backends: backend.Openers{"test": open}, Stdin: strings.NewReader(""), Stdout: p.terminal, Stderr: p.terminal,
				Env: func(name string) (string, bool) { return env[name], env[name] != "" },
			})
			p.terminal.Close()
			<-p.done
			shown := p.shown()
			if code != ExitOK || !strings.Contains(shown, want) || strings.Contains(strings.ReplaceAll(shown, want, ""), "\x1b") {
				t.Errorf("NO_COLOR=%s belfry %s: exit code %d, output %q", noColor, command, code, shown)
			}
		}
	}
}
