package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

const checkout = "../../"

func TestMain(m *testing.M) {
	// The pages use default ports and example URLs, which must reach only the test's own servers.
	if err := proctest.IsolateNetwork(); err != nil {
		fmt.Fprintln(os.Stderr, "cannot isolate the network:", err)
		os.Exit(1)
	}
	m.Run()
}

// setUp returns the commands that start what a page expects its reader to have already.
func setUp(name string) []string {
	const redis = `"$REDIS" --appendonly yes`
	switch name {
	case "README.md":
		return []string{`"$REDIS"`, `"$ETCD" --data-dir etcd`}
	case "docs/start/tutorial.md":
		return nil
	case "docs/start/install.md": // the package's service
		return []string{"belfry pod --backend raft://127.0.0.1:7000?dir=$HOME/raft"}
	}
	return []string{redis, "export BELFRY_BACKEND=redis://localhost:6379/0", "belfry pod", "belfry job add existing --every 1h --handler log"}
}

// TestConsoleBlocks runs one page at a time, because the pages share the default ports.
func TestConsoleBlocks(t *testing.T) { //nolint:paralleltest // see above
	if !proctest.NetworkIsIsolated() {
		proctest.Missing(t, "root", "a network namespace requires Linux and root privileges")
	}
	wrapperDir := filepath.Join(t.TempDir(), "bin")
	if err := proctest.WritePatientWrapper(wrapperDir, proctest.BuildBelfry(t)); err != nil {
		t.Fatal(err)
	}
	path := wrapperDir + string(filepath.ListSeparator) + os.Getenv("PATH")
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer webhook.Close()
	env := []string{
		"REDIS=" + proctest.Find(t, "redis", "redis-server"), "ETCD=" + etcdtest.Find(t), "SLACK_URL=" + webhook.URL,
	}

	files, err := filepath.Glob(checkout + "docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append(files, checkout+"README.md") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name, p := strings.TrimPrefix(file, checkout), parsePage(string(text))
		if len(p.commands) == 0 {
			if mustRun(name) && strings.Contains(string(text), "```console") {
				t.Errorf("all console blocks of %s are marked as not run", name)
			}
			continue
		}
		t.Run(name, func(t *testing.T) {
			term := newTerminal(t, p, path, env...)
			for _, text := range setUp(name) {
				term.enter(command{text: text})
			}
			for _, c := range p.commands {
				term.enter(c)
			}
		})
	}
}

// mustRun reports whether at least one console block of a page must run. An operations page is exempt,
// because all of its blocks may need other machines.
func mustRun(name string) bool { return !strings.HasPrefix(name, "docs/operations/") }
