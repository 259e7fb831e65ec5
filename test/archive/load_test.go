package archive

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

var (
	runs    = flag.Int("runs", 1000, "number of one-line runs in TestRelease_ManyRuns")
	lines   = flag.Int("lines", 2, "number of lines in TestRelease_SlowLog, each of which takes two seconds")
	latency = flag.Duration("latency", 0, "latency of the S3 server while logs are read")
)

// runsPerSecond is the rate of TestRelease_ManyRuns. Pods upload at intervals, so it affects the number of
// requests.
const runsPerSecond = 1000

// A fleet is two pods in this process that share an archive.
type fleet struct {
	store core.Store
	*core.Scheduler

	ran  atomic.Int64
	stop func()
}

func startFleet(t *testing.T, location string, maxSize int64) *fleet {
	t.Helper()
	f := &fleet{store: memory.New()}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for i := range 2 {
		a, err := archive.Open(location, keys())
		check(t, err)
		o := core.Options{Name: fmt.Sprint("pod-", i), Logger: slog.New(slog.DiscardHandler)}
		w := archive.NewWriter(a, &archive.WriterOptions{MaxSize: maxSize, SpoolDir: t.TempDir()})
		w.Attach(&o)
		s, err := core.New(f.store, &o)
		check(t, err)
		s.Handle("mail", f.printOneLine)
		s.Handle("slow", printSlowly)
		w.Start(ctx, s, f.store)
		running.Go(func() {
			if err := errors.Join(s.Run(ctx), w.Close(context.WithoutCancel(ctx))); err != nil {
				t.Error(err)
			}
		})
		f.Scheduler = s
	}
	f.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(func() {
		f.stop()
		check(t, f.store.Close())
	})
	return f
}

func (f *fleet) printOneLine(_ context.Context, run core.Run) error {
	defer f.ran.Add(1)
	_, err := fmt.Fprintln(run.Output(), "sent", run.Job)
	return err
}

func printSlowly(ctx context.Context, run core.Run) error {
	for line := range *lines {
		fmt.Fprintln(run.Output(), "step", line+1)
		select {
		case <-time.After(2100 * time.Millisecond): // each line becomes a chunk
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// sendMail runs one-line tasks, stops the fleet, and returns the triggers. It calls sample ten times
// a second.
func (f *fleet) sendMail(t *testing.T, sample func()) []core.Trigger {
	t.Helper()
	var triggers []core.Trigger
	tick := time.Tick(time.Second / 10)
	for len(triggers) < *runs {
		for range min(runsPerSecond/10, *runs-len(triggers)) {
			trigger, err := f.Enqueue(t.Context(), core.Task{Handler: "mail"})
			check(t, err)
			triggers = append(triggers, trigger.Trigger)
		}
		<-tick
		sample()
	}
	waitfor.Condition(t, "all tasks have run", func() bool { return f.ran.Load() == int64(*runs) })
	f.stop()
	sample()
	return triggers
}

// diskUse returns the allocated bytes and the inodes below a directory, as du counts them.
func diskUse(dir string) (size, inodes int64) {
	_ = filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		if syscall.Lstat(name, &stat) == nil { // expiry may have removed the file
			size += stat.Blocks * 512
			inodes++
		}
		return nil
	})
	return size, inodes
}

// readPage reads a page of a log with a new reader, which has nothing cached.
func (f *fleet) readPage(t *testing.T, q *archive.LinesQuery) (archive.LinesPage, time.Duration) {
	t.Helper()
	begin := time.Now()
	page, err := archive.NewFinder(f.store, keys()).Lines(t.Context(), *q)
	check(t, err)
	return page, time.Since(begin)
}

func (f *fleet) readMail(t *testing.T, trigger core.Trigger) time.Duration {
	t.Helper()
	page, took := f.readPage(t, &archive.LinesQuery{Job: trigger.Job, Fire: trigger.Fire})
	if len(page.Lines) != 1 || page.Lines[0].Text != "sent "+trigger.Job || !page.Log.Complete {
		t.Errorf("the log of %v is %+v", trigger, page)
	}
	return took
}

func TestRelease_ManyRuns(t *testing.T) {
	t.Run("directory", func(t *testing.T) {
		const limit = 1_000_000
		dir := t.TempDir()
		f := startFleet(t, dir, limit)
		var size, inodes, peak int64
		triggers := f.sendMail(t, func() {
			size, inodes = diskUse(dir)
			peak = max(peak, size)
		})
		f.readMail(t, triggers[len(triggers)-1])
		timing.Reportf(t, "%d runs with a limit of 1 MB: at most %.2f MB of disk, and %.2f MB in %d inodes at the end",
			*runs, float64(peak)/1e6, float64(size)/1e6, inodes)
		if peak > limit*12/10 {
			t.Errorf("the archive used %d bytes", peak)
		}
	})
	t.Run("s3", func(t *testing.T) {
		s3 := startS3(t)
		f := startFleet(t, s3.url, 0)
		triggers := f.sendMail(t, func() {})
		requests := s3.requests.Load()
		outcomes := 0
		for _, err := range archive.NewFinder(f.store, keys()).Outcomes(t.Context(), archive.OutcomeQuery{AllJobs: true}) {
			check(t, err)
			outcomes++
		}
		s3.latency.Store(int64(*latency))
		var slowest time.Duration
		for i := 0; i < len(triggers); i += 1 + len(triggers)/20 {
			slowest = max(slowest, f.readMail(t, triggers[i]))
		}
		timing.Reportf(t, "%d runs: %d S3 requests; the slowest of 20 logs took %v at %v of latency", *runs, requests, slowest, *latency)
		if requests >= 1000 || outcomes != *runs {
			t.Errorf("%d requests have archived %d outcomes", requests, outcomes)
		}
	})
}

func TestRelease_SlowLog(t *testing.T) {
	s3 := startS3(t)
	f := startFleet(t, s3.url, 0)
	trigger, err := f.Enqueue(t.Context(), core.Task{Handler: "slow"})
	check(t, err)
	_, err = f.WaitTask(t.Context(), trigger.Job)
	check(t, err)
	f.stop()
	s3.latency.Store(int64(*latency))
	page, took := f.readPage(t, &archive.LinesQuery{Job: trigger.Job, Fire: trigger.Fire, Limit: 1000})
	timing.Reportf(t, "a log of %d slowly printed lines took %v at %v of latency", *lines, took, *latency)
	if len(page.Lines) != *lines || page.Log.Notes() != nil {
		t.Errorf("the page is %+v", page)
	}
}
