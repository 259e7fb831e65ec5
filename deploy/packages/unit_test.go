package packages_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/base/shutdown"
)

// unitSetting returns all values of a setting in the packaged systemd unit.
func unitSetting(t *testing.T, name string) []string {
	t.Helper()
	unit, err := os.ReadFile("belfry.service")
	if err != nil {
		t.Fatal(err)
	}
	var values []string
	for line := range strings.Lines(string(unit)) {
		if value, ok := strings.CutPrefix(line, name+"="); ok {
			values = append(values, strings.Fields(value)...)
		}
	}
	return values
}

// A panic and a usage error both exit with 2, so the unit cannot exempt usage errors.
func TestUnitRestartsAfterEveryFailure(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"Restart": "on-failure", "RestartPreventExitStatus": "", "SuccessExitStatus": ""} {
		if got := strings.Join(unitSetting(t, name), " "); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestUnitAllowsChromiumCalls(t *testing.T) {
	t.Parallel()
	for _, call := range []string{"@pkey", "seccomp"} {
		if !slices.Contains(unitSetting(t, "SystemCallFilter"), call) {
			t.Errorf("SystemCallFilter lacks %s", call)
		}
	}
}

// ProtectSystem=strict would make the archive and its spool read-only.
func TestUnitHasAWritableArchive(t *testing.T) {
	t.Parallel()
	if env := unitSetting(t, "Environment"); !slices.Contains(env, "BELFRY_ARCHIVE=/var/lib/belfry/archive") {
		t.Errorf("the environment is %v", env)
	}
	if slices.Contains(unitSetting(t, "ProtectSystem"), "strict") {
		t.Error("the sandbox makes /var read-only")
	}
}

func TestUnitWaitsForTheWholeShutdown(t *testing.T) {
	t.Parallel()
	const nightlyJob = 5 * time.Hour // the pod finishes such a run
	timeout, err := time.ParseDuration(strings.Join(unitSetting(t, "TimeoutStopSec"), ""))
	if needed := nightlyJob + shutdown.Overhead; err != nil || timeout <= needed {
		t.Errorf("TimeoutStopSec is %v (%v), but a pod can need %v", timeout, err, needed)
	}
}
