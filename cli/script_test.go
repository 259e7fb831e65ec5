package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"go.uber.org/goleak"

	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	_ = os.RemoveAll(built)
	os.Exit(code)
}

// built is the directory of the belfry binary, or "" if no test needed it.
var built string

// buildBinary builds belfry once and returns its directory. It omits the race detector, which would
// make each of the many processes four times slower to start.
var buildBinary = sync.OnceValues(func() (dir string, err error) {
	if dir, err = os.MkdirTemp("", "belfry-scripts-"); err != nil {
		return "", err
	}
	built = dir
	out, err := exec.Command("go", "build", "-ldflags", "-X main.version=v0.0.0-test", "-o", dir, "./belfry").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build belfry: %w\n%s", err, out)
	}
	return dir, nil
})

// binary returns the path of the belfry binary, which it builds on first use. It skips the test
// under -short.
func binary(t *testing.T) string {
	t.Helper()
	proctest.SkipIfShort(t, "builds and runs the belfry binary")
	dir, err := buildBinary()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "belfry")
}

// TestScripts runs the scripts that need no server.
func TestScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, "", scripts(t, ""))
}

// TestRedisScripts runs the store and Redis scripts against a real Redis server. Each script has
// its own key prefix.
func TestRedisScripts(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	runScripts(t, server.URL("prefix="), scripts(t, anyStore, onRedis))
}

// TestEtcdScripts runs the store and etcd scripts against a real etcd server.
func TestEtcdScripts(t *testing.T) {
	t.Parallel()
	server := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	runScripts(t, server.URL("prefix="), scripts(t, anyStore, onEtcd))
}

// TestRaftScripts runs the scripts for teams and the archive on Raft. Each script has its own member,
// which serves none of the script's queues.
func TestRaftScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, "", []string{"testdata/store_teams.txtar", "testdata/store_archive.txtar"}, func(env *testscript.Env) error {
		url := "raft://" + proctest.QuietAddr(t)
		env.Setenv(cmdutil.EnvBackend, url)
		return startUntil(env, "session opened", exec.CommandContext(t.Context(), binary(t), "pod", "--name", "member", "--queues", "unused", "--backend", url+"?dir="+t.TempDir()))
	})
}

// startUntil starts a server for the duration of a script, and waits until its log contains a text.
func startUntil(env *testscript.Env, text string, server *exec.Cmd) error {
	log, err := server.StderrPipe()
	if err := errors.Join(err, server.Start()); err != nil {
		return err
	}
	env.Defer(func() { _ = server.Process.Kill(); _ = server.Wait() })
	for lines := bufio.NewScanner(log); !strings.Contains(lines.Text(), text); {
		if !lines.Scan() {
			return fmt.Errorf("%v has exited", server)
		}
	}
	go func() { _, _ = io.Copy(io.Discard, log) }()
	return nil
}

// TestScriptsOverHTTP runs the store scripts again. The management commands then reach Redis through the
// HTTP API of a server.
func TestScriptsOverHTTP(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	runScripts(t, server.URL("prefix="), scripts(t, anyStore), func(env *testscript.Env) error { return useHTTP(t, env) })
}

// httpWrapper replaces the script's store with the API for the commands that support both.
const httpWrapper = `#!/bin/sh
case $1 in job | task | runs | why | pods | locks | calendar | doctor | audit | token | maintenance)
	if [ "$BELFRY_BACKEND" = %q ]; then export BELFRY_BACKEND=http://%s BELFRY_TOKEN=%s; fi
esac
exec %q "$@"
`

func useHTTP(t *testing.T, env *testscript.Env) error {
	t.Helper()
	const token = "the-token-of-the-scripts"
	bin, store, dir := binary(t), env.Getenv(cmdutil.EnvBackend), filepath.Join(env.WorkDir, ".bin")
	address := proctest.QuietAddr(t)
	serve := exec.CommandContext(t.Context(), bin, "serve", "--backend", store, "--http", address)
	serve.Env = append(os.Environ(), "BELFRY_HTTP_TOKEN="+token)
	if err := errors.Join(startUntil(env, "serving the dashboard", serve), os.Mkdir(dir, 0o700)); err != nil {
		return err
	}
	env.Setenv("PATH", dir+string(filepath.ListSeparator)+env.Getenv("PATH"))
	syscall.ForkLock.RLock() // a child process that inherits the open file would make it busy
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(filepath.Join(dir, "belfry"), fmt.Appendf(nil, httpWrapper, store, address, token, bin), 0o700) //nolint:gosec // a program
}

// File name prefixes that specify which server a script needs. Other scripts need none.
const (
	anyStore = "store_"
	onRedis  = "redis_"
	onEtcd   = "etcd_"
)

// scripts returns the scripts that have one of the given prefixes. "" selects the scripts that need
// no server.
func scripts(t *testing.T, needs ...string) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(f string) bool { return !slices.Contains(needs, need(f)) })
	if len(files) == 0 {
		t.Fatal("no scripts")
	}
	return files
}

func need(file string) string {
	for _, n := range []string{anyStore, onRedis, onEtcd} {
		if strings.HasPrefix(filepath.Base(file), n) {
			return n
		}
	}
	return ""
}

// runScripts runs the scripts in files. store is a backend URL to which each script appends its key
// prefix, or "" for no backend.
func runScripts(t *testing.T, store string, files []string, setups ...func(*testscript.Env) error) {
	t.Helper()
	bin := filepath.Dir(binary(t))
	testscript.Run(t, testscript.Params{
		Files:               files,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Cmds:                map[string]func(*testscript.TestScript, bool, []string){"exits": exits, "await": await, "becomes": becomes},
		Setup: func(env *testscript.Env) error {
			env.Setenv("PATH", bin+string(filepath.ListSeparator)+env.Getenv("PATH"))
			for i, port := range clitest.FreePorts(t, 4) {
				env.Setenv(fmt.Sprintf("PORT%d", i+1), port)
			}
			if store != "" {
				prefix := strings.Map(func(r rune) rune {
					if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
						return r
					}
					return -1
				}, filepath.Base(env.WorkDir))
				env.Setenv(cmdutil.EnvBackend, store+prefix)
			}
			for _, setup := range setups {
				if err := setup(env); err != nil {
					return err
				}
			}
			return nil
		},
	})
}

// exits is a script command that checks an exit code, as in "exits 2 belfry frobnicate".
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARGUMENTS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	if got := exitOf(ts.Exec(args[1], args[2:]...)); got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

func exitOf(err error) int {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		return e.ExitCode()
	}
	return -1
}

// await is a script command that repeats a program until its output matches a regular expression,
// as in "await succeeded belfry job get x".
func await(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: await REGEXP PROGRAM ARGUMENTS...")
	}
	wanted, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	repeat(ts, fmt.Sprintf("%q", args[0]), args[1:], wanted.MatchString)
}

// becomes is a script command that repeats a program until its output equals a file, as in "becomes
// want bash complete.bash".
func becomes(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: becomes FILE PROGRAM ARGUMENTS...")
	}
	want := ts.ReadFile(args[0])
	repeat(ts, "the text of "+args[0], args[1:], func(out string) bool { return out == want })
}

// repeat runs a command until it succeeds and accept returns true for its output.
func repeat(ts *testscript.TestScript, what string, command []string, accept func(out string) bool) {
	tick := time.NewTicker(300 * time.Millisecond) // each poll starts a process
	defer tick.Stop()
	late := time.After(time.Minute)
	for {
		err := ts.Exec(command[0], command[1:]...)
		if out := ts.ReadFile("stdout"); err == nil && accept(out) {
			return
		}
		select {
		case <-late:
			ts.Fatalf("%s did not appear within a minute; the last output was\n%s%s", what, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
		case <-tick.C:
		}
	}
}
