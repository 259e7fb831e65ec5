package example_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// statedBound is the time for the shutdown that the service's README gives.
const statedBound = 25 * time.Second

// The service gets SIGTERM with a stuck handler, a minute of events in its log's queue, and reminders
// that are not due yet. After a restart, each message must have been sent once.
func TestRelease_ServiceStopsInTimeAndLosesNoTask(t *testing.T) {
	t.Parallel()
	bin := build(t, filepath.Join("testdata", "faults.go"))
	for name, url := range map[string]string{
		"redis": proctest.StartRedis(t, "--maxmemory-policy", "noeviction").URL(""),
		"raft":  "raft://" + proctest.QuietAddr(t) + "?dir=" + t.TempDir(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stopWithFaults(t, bin, "BELFRY_BACKEND="+url)
		})
	}
}

func stopWithFaults(t *testing.T, bin, backend string) {
	t.Helper()
	provider, texts := startProvider(t)
	first := startService(t, bin, backend, "MAIL_URL="+provider, "FAULTS=1")
	var want, got []string
	remind := func(id string, delay time.Duration) {
		at := time.Now().Add(delay).Format(time.RFC3339)
		call(t, "POST", first.addr+"/reminders/"+id, fmt.Sprintf(`{"to":"ann","text":%q,"at":%q}`, id, at))
		want = append(want, id)
	}
	remind("stuck", 0)
	for i := range 40 {
		remind(fmt.Sprint("now-", i), 0)
		remind(fmt.Sprint("later-", i), time.Duration(i)*time.Second/2)
	}
	for range 40 {
		got = append(got, waitfor.Value(t, "a message arrives", texts))
	}
	waitfor.Condition(t, "the handler is stuck", func() bool { return first.logged("the handler is stuck") })

	began := time.Now()
	first.End(syscall.SIGTERM)
	timing.Report(t, "exit of the example service", time.Since(began), statedBound)
	if code := first.cmd.ProcessState.ExitCode(); code != 1 || !first.logged("the event listener cannot keep up") {
		t.Errorf("the exit code is %d, want 1 for the cancelled handler and a warning about the listener", code)
	}

	second := startService(t, bin, backend, "MAIL_URL="+provider)
	for len(got) < len(want) {
		got = append(got, waitfor.Value(t, "a message arrives", texts))
	}
	second.End(syscall.SIGTERM)
	slices.Sort(want)
	if slices.Sort(got); !slices.Equal(got, want) || len(texts) > 0 {
		t.Errorf("the provider received %q and %d more messages", got, len(texts))
	}
}

func (s *service) logged(text string) bool {
	log, err := os.ReadFile(s.log)
	return err == nil && strings.Contains(string(log), text)
}
