// Package archive tests the archive with real pods, on a directory and on a local S3 server.
package archive

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

var size = flag.Int64("bytes", 20_000_000, "size of the output in TestLargeLog")

type cluster struct {
	t        *testing.T
	bin, url string
	pod      *proctest.Pod
}

func start(t *testing.T, bin, location string, flags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, bin: bin, url: proctest.StartRedis(t).URL("")}
	flags = append(flags, "--backend", c.url, "--archive", location, "--archive-spool", t.TempDir(), "--session-ttl", waitfor.Limit.String())
	c.pod = proctest.StartPod(t, bin, "worker", flags...)
	c.await("worker", "pods")
	return c
}

func (c *cluster) command(args ...string) *exec.Cmd {
	return exec.Command(c.bin, append([]string{"--backend", c.url}, args...)...)
}

// await repeats a command until it prints text.
func (c *cluster) await(text string, args ...string) {
	c.t.Helper()
	waitfor.Success(c.t, fmt.Sprintf("%v prints %q", args, text), func() error {
		if out, _ := c.command(args...).CombinedOutput(); !strings.Contains(string(out), text) {
			return fmt.Errorf("it printed %q", out)
		}
		return nil
	})
}

func (c *cluster) run(job, script string, flags ...string) {
	c.t.Helper()
	for _, args := range [][]string{{"job", "add", job, "--at", "2100-01-01T00:00:00Z", "--", "sh", "-c", script}, append([]string{"job", "run", job}, flags...)} {
		if out, err := c.command(args...).CombinedOutput(); err != nil {
			c.t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
}

// memory returns a field of the pod's /proc status in bytes.
func (c *cluster) memory(field string) (n int64) {
	c.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.pod.Pid()))
	_, value, _ := strings.Cut(string(status), field+":")
	if _, bad := fmt.Sscan(value, &n); err != nil || bad != nil {
		c.t.Fatal(err, bad)
	}
	return n << 10
}

func digest(t *testing.T, cmd *exec.Cmd) []byte {
	t.Helper()
	sum, stderr := sha256.New(), &strings.Builder{}
	cmd.Stdout, cmd.Stderr = sum, stderr
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, stderr)
	}
	return sum.Sum(nil)
}

func TestLargeLog(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("NOT TESTED: the test reads the pod's memory from /proc")
	}
	bin, script := proctest.BuildBelfry(t), fmt.Sprintf("seq 100000000000 | head -c %d", *size)
	want := digest(t, exec.Command("sh", "-c", script))
	s3 := startS3(t)
	for name, location := range map[string]string{"directory": t.TempDir(), "s3": s3.url} {
		t.Run(name, func(t *testing.T) {
			c := start(t, bin, location)
			reader, err := archive.Open(location, keys())
			if err != nil {
				t.Fatal(err)
			}
			before, begin := c.memory("VmRSS"), time.Now()
			c.run("large", script, "--follow")
			ran := time.Since(begin)
			waitfor.Condition(t, "the upload has ended", func() bool {
				log, err := reader.Log(t.Context(), archive.LogQuery{Job: "large"})
				return err == nil && len(log.Notes()) == 0
			})
			grown, uploaded := c.memory("VmHWM")-before, time.Now()
			got := digest(t, c.command("job", "logs", "large", "--full"))
			timing.Reportf(t, "%d bytes: the run took %v, archived after %v, read in %v; the pod's peak RSS grew by %.1f MB",
				*size, ran, uploaded.Sub(begin), time.Since(uploaded), float64(grown)/1e6)
			if !bytes.Equal(got, want) || grown >= 50e6 {
				t.Errorf("the log has the digest %x, want %x; the pod grew by %d bytes", got, want, grown)
			}
			if location == s3.url {
				s3.latency.Store(int64(*latency))
				defer s3.latency.Store(0)
				timePages(t, reader)
			}
		})
	}
}

// timePages reads the first, a middle and the last page of the large log, and one page of a search.
func timePages(t *testing.T, reader archive.Reader) {
	t.Helper()
	log, err := reader.Log(t.Context(), archive.LogQuery{Job: "large"})
	check(t, err)
	read := func(q archive.LinesQuery) (archive.LinesPage, time.Duration) {
		q.LogQuery = log.Query()
		begin := time.Now()
		page, err := reader.Lines(t.Context(), q)
		check(t, err)
		return page, time.Since(begin)
	}
	var slowest time.Duration
	for _, from := range []int64{1, log.Lines / 2, log.Lines - 199} {
		page, took := read(archive.LinesQuery{From: from})
		slowest = max(slowest, took)
		if len(page.Lines) != 200 || page.Lines[0].Text != strconv.FormatInt(from, 10) {
			t.Errorf("the page from line %d is %+v", from, page)
		}
	}
	_, search := read(archive.LinesQuery{Search: "absent"})
	timing.Reportf(t, "at %v of latency, the slowest page took %v, and a page of a search %v", *latency, slowest, search)
}

func TestKilledPodLeavesAnIncompleteLogOnS3(t *testing.T) {
	c := start(t, proctest.BuildBelfry(t), startS3(t).url)
	c.run("short", "echo done", "--follow")
	c.await("deleted", "job", "delete", "short")
	c.await(" succeeded ", "runs", "short", "--since", "-90d")
	c.run("long", "for i in $(seq 3000); do echo working || exit; sleep 0.2; done")
	c.await("working", "job", "logs", "long", "--full")
	c.pod.Kill()
	c.await("the log is incomplete", "job", "logs", "long", "--full")
	c.await("working", "job", "logs", "long", "--full")
}
