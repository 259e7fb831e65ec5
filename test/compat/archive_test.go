package compat_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// logLines makes a log that is larger than one archive object.
const logLines = 200_000

// printer prints a header and numbered lines. Its first attempt fails.
var printer = fmt.Sprintf(`echo "attempt $BELFRY_ATTEMPT"; seq %d; [ "$BELFRY_ATTEMPT" = 2 ]`, logLines)

// testArchive returns a check that the current version finds the release's archive through the store,
// and reads all logs and outcomes, also after a current pod has added to the archive.
func testArchive(commit string) check {
	return func(t *testing.T, released, current string) {
		const runs = 3 // of the job "short", by each version
		x := newScenario(t, redisStore(t))
		write(t, filepath.Join(x.dir, "printer"), printer)
		x.do(released, `job add short --schedule manual --keep 1 -- sh DIR/program
		job add long --schedule manual --retry-max 1 --retry-delay 100ms -- sh DIR/printer`)
		for i, c := range []struct {
			writer  string
			readers []string
		}{{released, []string{current}}, {current, readers(commit, released, current)}} {
			p := startServing(t, c.writer, x.s, fmt.Sprint("pod-", i), "--archive", filepath.Join(x.dir, "archive"), "--archive-spool", t.TempDir())
			for _, job := range []string{"long", "short", "short", "short"} {
				x.do(c.writer, "job run "+job)
				x.pending(c.writer, 0, job)
			}
			stop(p)

			const line = "runs short --since -1h -o json" // the store keeps only the last outcome
			written := must(t, c.writer, x.s, line)
			if n := strings.Count(written.out, `"succeeded"`); n != (i+1)*runs {
				t.Errorf("the archive has %d outcomes, want %d\n%s", n, (i+1)*runs, written.out)
			}
			for _, reader := range c.readers {
				x.expectLog(reader, 1)
				x.expectLog(reader, 2)
				for _, what := range lacks("$", written.json(t), must(t, reader, x.s, line).json(t), true) {
					t.Errorf("belfry %s: %s", line, what)
				}
			}
		}
	}
}

// testArchivedSmallLog checks that the current version reads a small log, which most releases pack into
// a segment.
func testArchivedSmallLog(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	write(t, filepath.Join(x.dir, "printer"), smallPrinter)
	p := startServing(t, released, x.s, "old", "--archive", filepath.Join(x.dir, "archive"), "--archive-spool", t.TempDir())
	x.do(released, "job add small --schedule manual -- sh DIR/printer\njob run small")
	x.pending(released, 0, "small")
	stop(p)
	x.expectSmallLog(current, "small")
}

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
	if out := must(x.t, bin, x.s, "job logs --full "+job).out; !strings.HasPrefix(out, "first line of "+job+"\n") {
		x.t.Errorf("the log of %s starts with %.30q", job, out)
	}
}

// expectLog checks the whole output of an attempt of the printer's latest run.
func (x *scenario) expectLog(bin string, attempt int) {
	x.t.Helper()
	want := fmt.Appendf(nil, "attempt %d\n", attempt)
	for line := 1; line <= logLines; line++ {
		want = fmt.Appendln(want, line)
	}
	if got := must(x.t, bin, x.s, fmt.Sprint("job logs long --full --attempt ", attempt)).out; got != string(want) {
		x.t.Errorf("the log of attempt %d differs: %d bytes that start with %.30q, want %d bytes", attempt, len(got), got, len(want))
	}
}

// testArchivedAudit returns a check that the current version reads audit entries that are only in the
// release's archive. A pod waits a minute before it archives entries, so a program writes them.
func testArchivedAudit(commit string) check {
	return func(t *testing.T, released, current string) {
		x := newScenario(t, redisStore(t))
		dir := filepath.Join(x.dir, "archive")
		stop(startServing(t, released, x.s, "pod", "--archive", dir)) // publishes the location
		if out, err := exec.Command(buildAgainst(t, commit, "testdata/archiveaudit/main.go"), dir).CombinedOutput(); err != nil {
			t.Fatalf("archive audit entries: %v\n%s", err, out)
		}
		const line = "job history report --full -o json"
		old := must(t, released, x.s, line)
		if !strings.Contains(old.out, `"created"`) || !strings.Contains(old.out, `"edited"`) {
			t.Fatalf("the release does not show the archived entries: %s", old.out)
		}
		for _, what := range lacks("$", old.json(t), must(t, current, x.s, line).json(t), true) {
			t.Errorf("belfry %s: %s", line, what)
		}
	}
}
