package etcdtest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// A Version selects a minor version of etcd that belfry supports.
type Version int

// These are the versions that tests can run, newest first. [Member.Upgrade] advances by one version
// at a time, as etcd requires.
const (
	Newest Version = iota
	Previous
	Oldest
	Guarded // an old patch release of Previous that reports its status only to the root user
)

// String returns the version's name for use in test names.
func (l Version) String() string { return [...]string{"newest", "previous", "oldest", "guarded"}[l] }

// module returns the directory of the server's module, relative to the repository root.
func (l Version) module() string {
	if l == Newest {
		return "test/etcdserver"
	}
	return "test/etcdserver/" + l.String()
}

// builtEtcd maps each Version to a function that builds its server at most once per process.
var builtEtcd sync.Map

// findEtcd returns the path of an etcd server of the given version. It builds the server from
// source once per machine and keeps it in the user's cache directory. BELFRY_ETCD overrides the
// path of the newest version. If no server is available, the test is skipped, or fails if
// BELFRY_REQUIRE lists etcd.
func findEtcd(t testing.TB, version Version) string {
	t.Helper()
	proctest.SkipIfShort(t, "runs etcd")
	if os.Getenv("BELFRY_ETCD") != "" && version == Newest {
		return proctest.Find(t, "etcd", "etcd")
	}
	once, _ := builtEtcd.LoadOrStore(version, sync.OnceValues(func() (string, error) { return buildEtcd(version.module()) }))
	path, err := once.(func() (string, error))() //nolint:forcetypeassert // the map holds only this type
	if err != nil {
		proctest.Missing(t, "etcd", err.Error())
	}
	return path
}

// buildEtcd builds the server in module unless it is already cached, and returns its path.
func buildEtcd(module string) (string, error) {
	root, err := proctest.ModuleRoot()
	if err != nil {
		return "", err
	}
	src := filepath.Join(root, filepath.FromSlash(module))
	dir, err := etcdCache(src)
	if err != nil {
		return "", err
	}
	return proctest.MakeOnce(dir, "etcd", func(path string) error {
		cmd := exec.Command("go", "build", "-C", src, "-o", path, ".")
		cmd.Env = append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build etcd in %s: %w\n%s", src, err, out)
		}
		return nil
	})
}

// etcdCache returns the name of the cache directory for the server built from src. The name depends
// on the module's source and the Go version.
func etcdCache(src string) (string, error) {
	sum, version := sha256.New(), ""
	for _, name := range []string{"go.mod", "go.sum", "main.go"} {
		text, err := os.ReadFile(filepath.Join(src, name))
		if err != nil {
			return "", err
		}
		_, _ = sum.Write(text)
		for line := range strings.Lines(string(text)) {
			if v, ok := strings.CutPrefix(strings.TrimSpace(line), "go.etcd.io/etcd/server/v3 "); ok && name == "go.mod" {
				version = v
			}
		}
	}
	return fmt.Sprintf("etcd-%s-%s-%x", version, runtime.Version(), sum.Sum(nil)[:4]), nil
}

// Find returns the path of the etcd server that [Start] uses by default. If no server is available,
// the test is skipped, or fails if BELFRY_REQUIRE lists etcd.
func Find(t testing.TB) string {
	t.Helper()
	return findEtcd(t, Newest)
}
