package cli

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A pausingBuffer blocks the writer of a matching line until resume is closed. The line can be read
// in the meantime.
type pausingBuffer struct {
	syncbuf.Buffer

	after  *regexp.Regexp
	resume <-chan struct{}
}

func (p *pausingBuffer) Write(line []byte) (int, error) {
	n, err := p.Buffer.Write(line)
	if p.after.Match(line) {
		<-p.resume
	}
	return n, err
}

// TestDemoRunsWhileDashboardIsOpen checks that a job added in the dashboard runs, that the pods
// keep running while the dashboard is open, and that Ctrl-C prints the report for the demo's own
// jobs.
func TestDemoRunsWhileDashboardIsOpen(t *testing.T) {
	proctest.SkipIfShort(t, "runs the demo for several seconds")
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	pageOpen, markPageOpen := context.WithCancel(ctx)
	defer markPageOpen()
	out, ended := &pausingBuffer{after: dashboardAt, resume: pageOpen.Done()}, make(chan int, 1)
	go func() {
		ended <- Main(ctx, strings.Fields("demo --backend memory --pods 1 --jobs 1 --every 1s --for 1s --wait "+waitfor.Limit.String()), Config{
			Backends: all.Openers(), Stdin: strings.NewReader(""), Stdout: out, Stderr: out, Env: func(string) (string, bool) { return "", false },
		})
	}()
	waitfor.Condition(t, "the demo prints the dashboard URL", func() bool { return dashboardAt.MatchString(out.String()) })
	base := dashboardAt.FindString(out.String()) + "api/v1/"
	client := &http.Client{}
	defer client.CloseIdleConnections()
	request := func(method, path, body, accept string) *http.Response {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, base+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Accept", accept)
		resp, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	read := func(method, path, body string) string {
		t.Helper()
		resp := request(method, path, body, "application/json")
		defer resp.Body.Close() //nolint:errcheck // the body is only read
		text, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode >= http.StatusBadRequest {
			t.Fatalf("%s %s: %s %s %v", method, path, resp.Status, text, err)
		}
		return string(text)
	}
	page := request(http.MethodGet, "overview", "", "text/event-stream")
	defer page.Body.Close() //nolint:errcheck // the body is only read
	markPageOpen()
	read(http.MethodPut, "jobs/mine", `{"schedule": "manual", "handler": "log", "payload": {"message": "hello"}}`)
	read(http.MethodPost, "jobs/mine/runs", "")
	waitfor.Condition(t, "the job added through the dashboard has run", func() bool { return strings.Contains(read(http.MethodGet, "jobs/mine/runs", ""), `"kind":"succeeded"`) })
	waitfor.Condition(t, "the pods keep running", func() bool {
		return strings.Contains(out.String(), "the pods keep running while the dashboard is open")
	})
	interrupt()
	if code := waitfor.Value(t, "the command exits", ended); code != ExitOK || !strings.Contains(out.String(), "PASS: No trigger missing") {
		t.Errorf("exit code %d\n%s", code, out)
	}
}
