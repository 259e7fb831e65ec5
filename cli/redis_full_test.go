package cli

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestFullServer checks that jobs can be read, paused and deleted while Redis is out of memory, so
// that an operator can free space.
func TestFullServer(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	url := r.URL(patientRedis)
	mustRun(t, url, "job", "add", "bell", "--handler", "log", "--schedule", "every 1h")
	if got := r.Command("CONFIG SET maxmemory 1"); !strings.HasPrefix(got, "+OK") {
		t.Fatal(got)
	}
	for _, tc := range []struct{ args, wantText string }{
		{"job list", "bell"},
		{"job get bell", "every 1h"},
		{"runs", ""},
		{"runs bell", ""},
		{"why bell", ""},
		{"pods", ""},
		{"job pause bell", ""},
		{"job resume bell", ""},
		{"job delete bell", ""},
	} {
		if out := mustRun(t, url, strings.Fields(tc.args)...); !strings.Contains(out, tc.wantText) {
			t.Errorf("belfry %s printed\n%s", tc.args, out)
		}
	}
	for _, tc := range []struct{ args, wantText string }{
		{"doctor", "severe: maxmemory: the server is full"},
		{"job add another --handler log --every 1h", "raise maxmemory (with CONFIG SET"},
	} {
		if code, out, errs := run(t, url, strings.Fields(tc.args)...); code == ExitOK || !strings.Contains(out+errs, tc.wantText) {
			t.Errorf("belfry %s: exit code %d\n%s%s", tc.args, code, out, errs)
		}
	}
}
