package compat_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// testMixedArchive lets a pod of each version pack a small log into one archive, and
// checks that both versions read both logs.
func testMixedArchive(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	dir := filepath.Join(x.dir, "archive")
	write(t, filepath.Join(x.dir, "printer"), smallPrinter)
	bins, pods := map[string]string{"old": released, "new": current}, map[string]*proctest.Pod{}
	for name, bin := range bins {
		pods[name] = startServing(t, bin, x.s, name, "--archive", dir, "--archive-spool", t.TempDir(), "--queues", name)
	}
	for _, name := range []string{"old", "new"} {
		x.do(bins[name], fmt.Sprintf("job add %[1]s --schedule manual --queue %[1]s -- sh DIR/printer\njob run %[1]s", name))
		x.pending(bins[name], 0, name)
		stop(pods[name])
		x.expectSmallLog(released, name)
		x.expectSmallLog(current, name)
		if segments, _ := filepath.Glob(filepath.Join(dir, "segments", "*", "*")); len(segments) == 0 {
			t.Errorf("the archive has no segments after the pod %s has stopped", name)
		}
	}
}

// smallPrinter prints more than the store keeps, so only the archive has its first line.
const smallPrinter = `echo "first line of $BELFRY_JOB"; seq 5000`

func (x *scenario) expectSmallLog(bin, job string) {
	x.t.Helper()
	if out := x.must(bin, "job logs --full "+job).out; !strings.HasPrefix(out, "first line of "+job+"\n") {
		x.t.Errorf("the log of %s starts with %.30q", job, out)
	}
}
