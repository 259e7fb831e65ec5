package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// diskUse returns the space that the archive's files and folders use in blocks of 4 KiB.
func (f *fixture) diskUse() (size int64) {
	_ = filepath.WalkDir(string(f.disk.directory), func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // expiry has just removed the folder
		}
		if info, err := e.Info(); err == nil && !e.IsDir() {
			size += f.footprint(info.Size())
		} else if err == nil {
			size += f.disk.blockSize()
		}
		return nil
	})
	return size
}

// asBucket returns a fixture without a pod, whose archive is treated like a bucket.
func asBucket(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{disk: &faulty{directory: directory(t.TempDir())}, store: memory.New()}
	f.Archive = newArchive("s3://logs/test", f.disk)
	t.Cleanup(func() { check(t, f.store.Close()) })
	return f
}

// writeFormat1 stores one-line logs in format 1, with one object each.
func (f *fixture) writeFormat1(t *testing.T, runs int) {
	t.Helper()
	c := chunk{attempt: 1, token: 1, size: 4, lines: 1, flags: flagFinal}
	for i := range runs {
		key := idOfRun(fmt.Sprint("old-", i), time.Now()).folder() + "/" + c.name()
		check(t, f.disk.put(t.Context(), key, f.encoder().EncodeAll([]byte("old\n"), nil)))
	}
}

func TestHeavy_SizeLimitBoundsDiskUse(t *testing.T) {
	const limit = 1_000_000
	for name, size := range map[string]int{"one line": 1, "medium": 1000, "large": 12_000} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				first := startPod(t, WriterOptions{MaxSize: limit})
				pods := []*fixture{first, first.withPod(t, "q", WriterOptions{MaxSize: limit, Host: "shares-the-directory"})}
				time.Sleep(time.Second)
				var peak int64
				var last LogQuery
				runs := 12 + 50_000/size
				for i := range runs {
					var output strings.Builder
					for range size {
						output.WriteString(rand.Text())
					}
					last = LogQuery{Job: fmt.Sprint("task-", i), Fire: time.Now()}
					pods[i%2].print(last.Job, last.Fire, 1, output.String())
					if i%(1+runs/100) == 0 {
						time.Sleep(time.Second)
						peak = max(peak, first.diskUse())
					}
				}
				time.Sleep(time.Minute)
				oneLog := int64(size * len(rand.Text())) // expiry deletes whole objects
				if end := first.diskUse(); peak > limit*12/10 || end < limit*8/10-oneLog {
					t.Errorf("the archive used up to %d bytes, and %d in the end", peak, end)
				}
				first.read(t, last)
			})
		})
	}
}

func TestFormat1CountsItsFoldersAndExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		f.stop()
		f.writeFormat1(t, 200)
		time.Sleep(time.Second)
		f = f.withPod(t, "q", WriterOptions{MaxSize: 1_000_000})
		time.Sleep(time.Second)
		if size, logs := f.diskUse(), f.count(t, logsFolder); size > 1_000_000 || logs < 70 {
			t.Errorf("%d logs use %d bytes", logs, size)
		}
		f = f.restartAfter(t, DefaultMaxAge+time.Minute)
		if n := f.count(t, logsFolder); n > 0 {
			t.Errorf("%d logs have not expired", n)
		}
	})
}

func TestHeavy_OnePodExpiresAndListsOnlyWhenDue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const folders = 5 // listings of one expiry
		o := WriterOptions{MaxAge: time.Hour}
		f := asBucket(t)
		f.writeFormat1(t, maxRemove+1)
		var pods []*fixture
		for i := range 3 {
			pods = append(pods, f.withPod(t, fmt.Sprint("pod-", i), o))
		}
		time.Sleep(30 * time.Minute)
		pods[0].stop()
		f.withPod(t, "restarted", o)
		time.Sleep(30 * time.Minute)
		if lists, removes := f.disk.lists.Load(), f.disk.removes.Load(); lists != folders || removes != 0 {
			t.Errorf("before anything expired: %d listings and %d deletions", lists, removes)
		}
		time.Sleep(time.Hour + 2*reportInterval)
		if lists, removes := f.disk.lists.Load(), f.disk.removes.Load(); lists != 2*folders || removes != 2 || f.count(t, logsFolder) > 0 {
			t.Errorf("the expiry took %d listings and %d deletions", lists-folders, removes)
		}
	})
}

// A flakyStore fails writes and heartbeats while it is down.
type flakyStore struct {
	core.Store

	down atomic.Bool
}

func (s *flakyStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if s.down.Load() {
		return core.Applied{}, errors.New("the store is down")
	}
	return s.Store.Apply(ctx, ops)
}

func (s *flakyStore) RenewSession(ctx context.Context, session core.Session) (core.Session, error) {
	if s.down.Load() {
		return core.Session{}, errors.New("the store is down")
	}
	return s.Store.RenewSession(ctx, session)
}

func TestSizeLimitHoldsWithoutTheStore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := asBucket(t)
		store := &flakyStore{Store: f.store}
		flaky := *f
		flaky.store = store
		pod := flaky.withPod(t, "p", WriterOptions{MaxSize: 1_000_000})
		time.Sleep(time.Second)
		store.down.Store(true)
		output := make([]byte, 50_000)
		for i := range 100 {
			_, _ = rand.Read(output)
			pod.print(fmt.Sprint("job-", i), time.Now(), 1, string(output))
			time.Sleep(2 * time.Second)
		}
		if size := f.diskUse(); size > 1_200_000 {
			t.Errorf("the archive uses %d bytes", size)
		}
		store.down.Store(false)
		time.Sleep(time.Minute)
	})
}

func TestSizeLimitHoldsWhileCompactionFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := asBucket(t)
		f.disk.unreadable.Store(true)
		pod := f.withPod(t, "p", WriterOptions{MaxSize: 1_000_000})
		output := make([]byte, 30_000)
		var peak int64
		for i := range 100 {
			time.Sleep(flushInterval)
			_, _ = rand.Read(output)
			pod.print(fmt.Sprint("job-", i), time.Now(), 1, string(output))
			peak = max(peak, f.diskUse())
		}
		if problem := pod.w.Status().ExpiryError; peak > 1_200_000 || !strings.Contains(problem, "reading is not permitted") {
			t.Errorf("the archive used %d bytes, and the pod reports %q", peak, problem)
		}
	})
}

func TestHeavy_FailuresAppearInTheHeartbeat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{MaxAge: time.Hour})
		status := func(after time.Duration) admintype.ArchiveStatus {
			time.Sleep(after)
			return *must(f.s.Pods(t.Context()))[0].Archive
		}
		healthy := admintype.ArchiveStatus{Location: f.url, Writer: f.w.id}
		if got := status(5 * time.Second); got != healthy {
			t.Errorf("at the start: %+v", got)
		}
		f.disk.down.Store(true)
		f.run(t, "greet")
		if got := status(5 * time.Second); got.Error != "the disk is full" || got.Since.IsZero() {
			t.Errorf("during the outage: %+v", got)
		}
		notes := must(NewFinder(f.store, nil).Missing(t.Context(), OutcomeQuery{Job: "greet"}))
		if len(notes) != 1 || !strings.Contains(notes[0], "accepts no writes from p") {
			t.Errorf("notes %q", notes)
		}
		f.disk.down.Store(false)
		f.disk.undeletable.Store(true)
		if got := status(2 * time.Hour); got.Error != "" || !strings.Contains(got.ExpiryError, "deleting is not permitted") {
			t.Errorf("without permission to delete: %+v", got)
		}
		f.disk.undeletable.Store(false)
		if got := status(upkeepBackoff + 2*reportInterval); got != healthy {
			t.Errorf("in the end: %+v", got)
		}
	})
}
