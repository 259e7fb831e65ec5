package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestLocksAreListed checks that a held lock is listed with its holder and time, and that a
// released lock is not.
func TestLocksAreListed(t *testing.T) {
	t.Parallel()
	url := proctest.StartRedis(t).URL(patientRedis)
	s := runPod(t, url, core.Options{Name: "holder"})
	before := time.Now()
	kept, err := s.Lock(t.Context(), "billing/close")
	if err != nil {
		t.Fatal(err)
	}
	gone, err := s.Lock(t.Context(), "other")
	if err != nil {
		t.Fatal(err)
	}
	if err := gone.Unlock(t.Context()); err != nil {
		t.Fatal(err)
	}
	out := mustRun(t, url, "locks")
	for _, want := range []string{"billing/close", "holder", s.Session()} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	listsHourOf := func(at time.Time) bool { return strings.Contains(out, at.UTC().Format("2006-01-02T15:")) }
	if !listsHourOf(before.Add(-time.Minute)) && !listsHourOf(time.Now()) {
		t.Errorf("the time of the lock is not in\n%s", out)
	}
	if strings.Contains(out, "other") || kept.Token() == 0 {
		t.Errorf("a free lock is listed:\n%s", out)
	}
}
