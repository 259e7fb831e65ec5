package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"go.uber.org/goleak"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestMain(m *testing.M) {
	proctest.ResetChildSignals()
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
	return dir, proctest.WritePatientWrapper(filepath.Join(dir, patientDir), filepath.Join(dir, "belfry"))
})

// patientDir is the subdirectory of [built] that contains the "belfry" that scripts run.
const patientDir = "patient"

// patientBinary is like [binary] but returns the path of the wrapper in [patientDir].
func patientBinary(t *testing.T) string {
	t.Helper()
	return filepath.Join(filepath.Dir(binary(t)), patientDir, "belfry")
}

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
	runScripts(t, "", scripts(t, everyChange, noServer))
}

// TestRedisScripts runs the store and Redis scripts against a real Redis server. Each script has
// its own key prefix.
func TestRedisScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, startScriptRedis(t), scripts(t, everyChange, anyStore, onRedis))
}

// TestScriptsOverHTTP runs the scripts of [httpSample] again. The management commands then reach Redis
// through the HTTP API of a server.
func TestScriptsOverHTTP(t *testing.T) {
	t.Parallel()
	runScripts(t, startScriptRedis(t), httpSample(), func(env *testscript.Env) error { return useHTTP(t, env) })
}

// httpSample returns the store scripts that run over HTTP on every change.
func httpSample() []string {
	return []string{"testdata/store_job.txtar", "testdata/store_handlers.txtar", "testdata/store_locks.txtar", "testdata/store_overrides.txtar"}
}

// TestRelease_Scripts runs the long scripts that need no server.
func TestRelease_Scripts(t *testing.T) {
	t.Parallel()
	runScripts(t, "", scripts(t, releaseOnly, noServer))
}

// TestRelease_RedisScripts runs the long store scripts against a real Redis server.
func TestRelease_RedisScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, startScriptRedis(t), scripts(t, releaseOnly, anyStore, onRedis))
}

// TestRelease_ScriptsOverHTTP runs the store scripts that [TestScriptsOverHTTP] leaves out.
func TestRelease_ScriptsOverHTTP(t *testing.T) {
	t.Parallel()
	files := slices.Concat(scripts(t, everyChange, anyStore), scripts(t, releaseOnly, anyStore))
	files = slices.DeleteFunc(files, func(f string) bool { return slices.Contains(httpSample(), f) })
	runScripts(t, startScriptRedis(t), files, func(env *testscript.Env) error { return useHTTP(t, env) })
}

// TestRelease_EtcdScripts runs all store and etcd scripts against a real etcd server.
func TestRelease_EtcdScripts(t *testing.T) {
	t.Parallel()
	server := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	runScripts(t, server.URL("prefix="), slices.Concat(scripts(t, everyChange, anyStore), scripts(t, releaseOnly, anyStore, onEtcd)))
}

// TestRelease_RaftScripts runs the scripts for teams and the archive on Raft. Each script has its own
// member, which serves none of the script's queues.
func TestRelease_RaftScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, "", []string{"testdata/store_teams.txtar", "testdata/store_archive.txtar"}, func(env *testscript.Env) error {
		url := "raft://" + proctest.QuietAddr(t)
		env.Setenv(cmdutil.EnvBackend, url)
		return startUntil(env, "session opened", exec.CommandContext(t.Context(), patientBinary(t), "pod", "--name", "member", "--queues", "unused", "--backend", url+"?dir="+t.TempDir()))
	})
}

// startScriptRedis starts a Redis server and returns its URL for [runScripts].
func startScriptRedis(t *testing.T) string {
	t.Helper()
	return proctest.StartRedis(t).URL(patientRedis + "&prefix=")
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

// httpWrapper replaces the script's store with the API for the commands that support both.
const httpWrapper = `#!/bin/sh
case $1 in job | task | runs | why | pods | locks | calendar | doctor | audit | token | maintenance | groups | queues)
	if [ "$BELFRY_BACKEND" = %q ]; then export BELFRY_BACKEND=http://%s BELFRY_API_TOKEN=%s; fi
esac
exec %q "$@"
`

func useHTTP(t *testing.T, env *testscript.Env) error {
	t.Helper()
	const token = "the-token-of-the-scripts"
	bin, store, dir := patientBinary(t), env.Getenv(cmdutil.EnvBackend), filepath.Join(env.WorkDir, ".bin")
	address := proctest.QuietAddr(t)
	serve := exec.CommandContext(t.Context(), bin, "serve", "--backend", store, "--http", address)
	serve.Env = append(os.Environ(), "BELFRY_HTTP_TOKEN="+token)
	if err := startUntil(env, "serving the dashboard", serve); err != nil {
		return err
	}
	env.Setenv("PATH", dir+string(filepath.ListSeparator)+env.Getenv("PATH"))
	return proctest.WriteWrapper(dir, fmt.Sprintf(httpWrapper, store, address, token, bin))
}

// Directories of the scripts, by test tier.
const (
	everyChange = "testdata"
	releaseOnly = "testdata/release"
)

// File name prefixes that specify which server a script needs.
const (
	noServer = ""
	anyStore = "store_"
	onRedis  = "redis_"
	onEtcd   = "etcd_"
)

// scripts returns the scripts in dir that have one of the given prefixes.
func scripts(t *testing.T, dir string, needs ...string) []string {
	t.Helper()
	files, err := filepath.Glob(dir + "/*.txtar")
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
	return noServer
}

// parentTest is the key of the script value that holds the test that runs the script.
type parentTest struct{}

// runScripts runs the scripts in files. store is a backend URL to which each script appends its key
// prefix, or "" for no backend.
//
// A script can listen on the reserved ports $PORT1 to $PORT4. The address $CLOSED refuses connections.
func runScripts(t *testing.T, store string, files []string, setups ...func(*testscript.Env) error) {
	t.Helper()
	bin := filepath.Dir(patientBinary(t))
	testscript.Run(t, testscript.Params{
		Files:               files,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Cmds:                scriptCommands(),
		Setup: func(env *testscript.Env) error {
			env.Setenv("PATH", bin+string(filepath.ListSeparator)+env.Getenv("PATH"))
			env.Values[parentTest{}] = t
			env.Setenv("CLOSED", proctest.QuietAddr(t))
			for i := range 4 {
				_, port, _ := strings.Cut(proctest.QuietAddr(t), ":")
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
