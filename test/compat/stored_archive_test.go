package compat_test

import (
	"fmt"
	"os"
	"strings"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// archiveFlags keep the stored data from expiring.
const archiveFlags = "--archive archive --archive-max-age 36500d"

// printer prints a log that is larger than one archive object, and compresses well. Its first attempt
// fails.
const printer = `echo "attempt $BELFRY_ATTEMPT"
for block in $(seq 30); do yes "a line of block $block" | head -n 2500; done
[ "$BELFRY_ATTEMPT" = 2 ]`

// archivedRuns lists the outcomes of a job of which the store keeps only the last one.
const archivedRuns = "runs short --since 2027-01-01T00:00:00Z"

// checkArchive checks that the current version finds the release's archive through the store, and reads
// all logs, outcomes and audit entries, also after a current pod has added to the archive.
func (f *fixture) checkArchive() {
	if _, err := os.Stat("/proc/self/cwd"); err != nil {
		proctest.Missing(f.t, "procfs", err.Error())
	}
	f.scenario = f.loadRedis("redis")
	f.expectViews(f.bin, f.Views)
	f.expectLogs(f.bin)

	f.fillArchive(f.bin, "reader", "")
	views := f.views(f.bin, map[string]string{archivedRuns: "succeeded"})
	if n := len(views[archivedRuns].([]any)); n != 6 {
		f.t.Errorf("the archive has %d outcomes, want three of each version", n)
	}
	for _, bin := range f.bins() {
		f.expectLogs(bin)
		f.expectViews(bin, views)
	}
}

// fillArchive lets a pod run the job "long" once and the job "short" three times, and any further jobs.
func (x *scenario) fillArchive(bin, pod, flags string, jobs ...string) {
	x.t.Helper()
	x.write("printer", printer)
	p := x.start(bin, fmt.Sprintf("pod --name %s %s --archive-spool %s %s", pod, archiveFlags, x.t.TempDir(), flags))
	for _, job := range append(jobs, "long", "short", "short", "short") {
		x.do(bin, "job run "+job)
		x.pending(bin, 0, job)
	}
	p.Stop()
}

// expectLogs checks the log of the job "small", and both attempts of the latest run of "long".
func (x *scenario) expectLogs(bin string) {
	x.t.Helper()
	x.expectSmallLog(bin, "small")
	for attempt := 1; attempt <= 2; attempt++ {
		want := fmt.Appendln(nil, "attempt", attempt)
		for block := 1; block <= 30; block++ {
			want = append(want, strings.Repeat(fmt.Sprintln("a line of block", block), 2500)...)
		}
		if got := x.must(bin, fmt.Sprint("job logs long --full --attempt ", attempt)).out; got != string(want) {
			x.t.Errorf("the log of attempt %d differs: %d bytes that start with %.30q, want %d bytes", attempt, len(got), got, len(want))
		}
	}
}
