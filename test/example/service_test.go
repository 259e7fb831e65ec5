// Package example_test checks that the example service works as a module of its own.
package example_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/localserver"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestRelease_ServiceRunsOutsideTheCheckout(t *testing.T) {
	redis := proctest.StartRedis(t, "--maxmemory-policy", "noeviction")
	provider, texts := startProvider(t)
	service := startService(t, build(t), "REDIS_URL="+redis.URL(""), "MAIL_URL="+provider)
	addr := service.addr

	tomorrow := time.Now().Add(24 * time.Hour).Format(time.RFC3339)
	call(t, "POST", addr+"/reminders/42", fmt.Sprintf(`{"to":"ann","text":"Dentist","at":%q}`, tomorrow))
	call(t, "PATCH", addr+"/reminders/42", fmt.Sprintf(`{"at":%q}`, time.Now().Add(time.Second).Format(time.RFC3339)))
	call(t, "POST", addr+"/emails", `{"to":"ann","text":"Welcome"}`)
	got := []string{waitfor.Value(t, "the first message arrives", texts), waitfor.Value(t, "the second message arrives", texts)}

	service.End(syscall.SIGTERM)
	if state := service.cmd.ProcessState; !state.Success() {
		t.Errorf("after SIGTERM: %v", state)
	}
	if slices.Sort(got); !slices.Equal(got, []string{"Dentist", "Welcome"}) || len(texts) > 0 {
		t.Errorf("the provider received %q and %d more messages", got, len(texts))
	}
}

// startProvider starts a mail provider, and returns its URL and the texts that it receives.
func startProvider(t *testing.T) (string, <-chan string) {
	t.Helper()
	texts := make(chan string, 200)
	provider := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m struct {
			Text string `json:"text"`
		}
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil || r.Header.Get("Idempotency-Key") == "" {
			t.Errorf("message with headers %v: %v", r.Header, err)
		}
		texts <- m.Text
	}))
	t.Cleanup(provider.Close)
	return provider.URL, texts
}

// A service is a process of the example.
type service struct {
	proctest.Process

	cmd  *exec.Cmd
	addr string
	log  string // the path of its standard error
}

func startService(t *testing.T, bin string, env ...string) *service {
	t.Helper()
	s := &service{
		Process: proctest.NewProcess(t, "service"), cmd: exec.CommandContext(t.Context(), bin),
		addr: proctest.QuietAddr(t), log: filepath.Join(t.TempDir(), "log"),
	}
	log, err := os.Create(s.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	s.cmd.Env = append(slices.Clone(env), "HTTP_ADDR="+s.addr)
	s.cmd.Stderr = log
	if err := s.Begin(s.cmd); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if s.Kill(); t.Failed() {
			t.Log(localserver.Tail(s.log))
		}
	})
	waitForListener(t, s.addr, &s.Process)
	return s
}

// build copies the example and the extra files into a new module, and returns the path of its binary.
// The go command downloads the modules that its cache lacks, and checks them against belfry's go.sum.
func build(t *testing.T, extra ...string) string {
	t.Helper()
	checkout, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(checkout, "examples", "service"))); err != nil {
		t.Fatal(err)
	}
	for _, name := range append([]string{filepath.Join(checkout, "go.sum")}, extra...) {
		text, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, filepath.Base(name)), text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	const belfry = "github.com/belfry-io/belfry"
	for _, args := range [][]string{
		{"mod", "init", "example.com/service"},
		{"mod", "edit", "-require", belfry + "@v0.0.0", "-replace", belfry + "=" + checkout},
		{"build", "-mod=mod", "-o", "service", "."},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOSUMDB=off", "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	return filepath.Join(dir, "service")
}

func waitForListener(t *testing.T, addr string, service *proctest.Process) {
	t.Helper()
	waitfor.Success(t, "the service listens", func() error {
		if !service.Running() {
			t.Fatal("the service exited")
		}
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func call(t *testing.T, method, target, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s", method, target, resp.Status)
	}
}
