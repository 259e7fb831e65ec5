package timing

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestReportAppendsFigures(t *testing.T) {
	path := filepath.Join(t.TempDir(), "figures")
	t.Setenv(FileVariable, path)
	Report(t, "takeover", time.Second, time.Second)
	Report(t, "recovery", time.Hour, time.Second)
	const want = "TestReportAppendsFigures: takeover: 1s, within the target of 1s\n" +
		"TestReportAppendsFigures: recovery: 1h0m0s, ABOVE the target of 1s\n"
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("the file contains %q, %v; want %q", got, err, want)
	}
}
