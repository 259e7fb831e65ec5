package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A faulty is a directory that can reject writes, reads and deletions, and counts its calls.
type faulty struct {
	directory

	down, undeletable, unreadable atomic.Bool
	puts, gets, lists, removes    atomic.Int64
}

func (f *faulty) put(ctx context.Context, key string, data []byte) error {
	if f.down.Load() {
		return errors.New("the disk is full")
	}
	f.puts.Add(1)
	err := f.directory.put(ctx, key, data)
	_ = os.Chtimes(f.path(key), time.Now(), time.Now()) // the file system does not use the test's clock
	return err
}

func (f *faulty) get(ctx context.Context, key string, part span) ([]byte, error) {
	if f.unreadable.Load() {
		return nil, errors.New("reading is not permitted")
	}
	f.gets.Add(1)
	return f.directory.get(ctx, key, part)
}

func (f *faulty) walk(ctx context.Context, folder string) iter.Seq2[object, error] {
	f.lists.Add(1)
	return f.directory.walk(ctx, folder)
}

func (f *faulty) remove(ctx context.Context, keys []string) error {
	if f.undeletable.Load() {
		return errors.New("deleting is not permitted")
	}
	f.removes.Add(1)
	return f.directory.remove(ctx, keys)
}

type fixture struct {
	*Archive

	disk  *faulty
	w     *Writer
	s     *core.Scheduler
	store core.Store

	stop, kill func() // end the pod with and without closing its writer
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func collect[T any](t *testing.T, seq iter.Seq2[T, error]) (all []T) {
	t.Helper()
	for v, err := range seq {
		check(t, err)
		all = append(all, v)
	}
	return all
}

// startPod runs a pod with the handlers "print", "greet" and "quiet" until the test ends.
func startPod(t *testing.T, o WriterOptions) *fixture {
	t.Helper()
	f := &fixture{disk: &faulty{directory: directory(t.TempDir())}, store: memory.New()}
	f.Archive = newArchive(string(f.disk.directory), f.disk)
	t.Cleanup(func() { check(t, f.store.Close()) })
	return f.withPod(t, "p", o)
}

// withPod returns a copy of the fixture with another pod on the same store and archive.
func (f fixture) withPod(t *testing.T, name string, o WriterOptions) *fixture {
	t.Helper()
	o.Logger = slog.New(slog.DiscardHandler)
	o.SpoolDir = t.TempDir()
	f.w = NewWriter(f.Archive, &o)
	opts := core.Options{Name: name, Logger: o.Logger}
	f.w.Attach(&opts)
	f.s = must(core.New(f.store, &opts))
	f.s.Handle("quiet", func(context.Context, core.Run) error { return nil })
	f.s.Handle("greet", func(_ context.Context, run core.Run) error {
		_, err := fmt.Fprintln(run.Output(), "hello")
		return err
	})
	f.s.Handle("print", func(_ context.Context, run core.Run) error {
		_, err := run.Output().Write(longOutput())
		return err
	})
	ctx, stop := context.WithCancel(t.Context())
	f.w.Start(ctx, f.s, f.store)
	ended := make(chan error)
	go func() { ended <- f.s.Run(ctx) }()
	var once sync.Once
	f.stop = func() {
		once.Do(func() {
			stop()
			check(t, errors.Join(<-ended, f.w.Close(context.WithoutCancel(ctx))))
		})
	}
	f.kill = func() {
		once.Do(func() {
			f.w.abort()
			f.w.queue.stop()
			stop()
			check(t, <-ended)
			f.w.uploading.Wait()
			<-f.w.upkeep.stopped
		})
	}
	t.Cleanup(f.stop)
	return &f
}

// longOutput is the output of the handler "print". It spans several chunks, and is slow to format
// under the race detector.
var longOutput = sync.OnceValue(func() []byte { return numbered(1_000_000) })

func numbered(lines int) (text []byte) {
	for i := range lines {
		text = fmt.Appendf(text, "Line %07d\n", i+1)
	}
	return text
}

func (f *fixture) run(t *testing.T, job string) {
	t.Helper()
	check(t, f.s.Put(t.Context(), core.Job{ID: job, Schedule: core.Every(1000 * time.Hour)}))
	must(f.s.RunNow(t.Context(), job))
}

func TestHeavy_LogReadsBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		f.run(t, "print")
		f.run(t, "quiet")
		time.Sleep(time.Minute)
		r := NewFinder(f.store, nil)
		l := must(r.Log(t.Context(), LogQuery{Job: "print"}))
		if got := bytes.Join(collect(t, Pages(t.Context(), r, &l)), nil); !bytes.Equal(got, longOutput()) || l.Lines != 1_000_000 || l.Notes() != nil {
			t.Errorf("read %d bytes of %+v", len(got), l)
		}
		split := int64(chunkSize/13 + 1) // this line spans two chunks
		want := []Line{{Number: split, Text: fmt.Sprintf("Line %07d", split)}}
		for _, q := range []LinesQuery{{From: split, Limit: 1}, {Search: strings.ToUpper(want[0].Text)}} {
			q.LogQuery = l.Query()
			if page := must(r.Lines(t.Context(), q)); !slices.Equal(page.Lines, want) {
				t.Errorf("%+v: %+v", q, page)
			}
		}
		if _, err := r.Log(t.Context(), LogQuery{Job: "quiet"}); !errors.Is(err, ErrNoLog) {
			t.Errorf("an empty output has a log: %v", err)
		}
	})
}

func TestHeavy_OutageLeavesAGapAndFailsNoRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		f.w.queue.spool.limit = 2 << 20
		f.disk.down.Store(true)
		f.run(t, "print")
		time.Sleep(time.Minute)
		if job := must(f.s.Job(t.Context(), "print")); job.Counts.Succeeded != 1 {
			t.Errorf("during the outage: %+v", job.Counts)
		}
		lost := core.Outcome{Job: "x", Kind: core.Failed, Ended: time.Now(), Error: strings.Repeat("x", outcomeMemory)}
		f.w.addOutcome(&lost)
		f.disk.down.Store(false)
		time.Sleep(time.Minute)
		l := must(f.Log(t.Context(), LogQuery{Job: "print"}))
		if len(l.Gaps) != 1 || !l.Complete || l.Size != 13_000_000 || l.Lines != 1_000_000 {
			t.Fatalf("%+v", l)
		}
		if text := bytes.Join(collect(t, Pages(t.Context(), f, &l)), nil); !bytes.Contains(text, fmt.Appendf(nil, "%d bytes are missing here", l.Gaps[0].Size)) {
			t.Error("the gap is not marked")
		}
		q := OutcomeQuery{Job: "print"}
		if got, notes := collect(t, f.Outcomes(t.Context(), q)), must(f.Missing(t.Context(), q)); len(got) != 1 || len(notes) != 1 {
			t.Errorf("outcomes %v, notes %v", got, notes)
		}
	})
}

func TestUnfinishedLogIsUploadedAndIncomplete(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		fmt.Fprint(f.w.openLog(core.Run{Job: "a", Fire: time.Now(), Attempt: 1}), "one\n"+strings.Repeat("x", 3<<20)+"needle")
		time.Sleep(flushInterval + time.Second)
		page := must(f.Lines(t.Context(), LinesQuery{Job: "a", Search: "needle"}))
		if page.Log.Complete || page.Log.Lines != 2 || !slices.Equal(page.Lines, []Line{{2, strings.Repeat("x", matchLead) + "needle", true}}) {
			t.Errorf("%+v with %d lines", page.Log, len(page.Lines))
		}
	})
}

func TestHeavy_HistoryIsCompactedAndExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{MaxAge: 3 * time.Hour})
		check(t, f.s.Put(t.Context(), core.Job{ID: "quiet", Schedule: core.Every(time.Minute)}))
		skipped := must(f.s.Skip(t.Context(), "quiet", "by a client", time.Time{}))
		time.Sleep(2*time.Hour + closeDelay + 90*time.Second)
		f.disk.gets.Store(0)
		got := collect(t, f.Outcomes(t.Context(), OutcomeQuery{Job: "quiet"}))
		if want := must(f.s.Job(t.Context(), "quiet")).Counts.Fires; uint64(len(got)) != want || got[len(got)-1].Reason != skipped.Reason || f.disk.gets.Load() > 6 {
			t.Errorf("%d of %d outcomes in %d objects", len(got), want, f.disk.gets.Load())
		}
		if !slices.IsSortedFunc(got, func(a, b core.Outcome) int { return b.Ended.Compare(a.Ended) }) {
			t.Error("the outcomes are not sorted")
		}
		f.disk.gets.Store(0)
		if other := collect(t, f.Outcomes(t.Context(), OutcomeQuery{Job: "other"})); len(other) > 0 || f.disk.gets.Load() > 0 {
			t.Errorf("another job has %d outcomes after %d reads", len(other), f.disk.gets.Load())
		}
		check(t, f.s.Delete(t.Context(), "quiet"))
		time.Sleep(5 * time.Hour)
		if got := collect(t, f.Outcomes(t.Context(), OutcomeQuery{Job: "quiet"})); len(got) > 0 {
			t.Errorf("%d outcomes have not expired", len(got))
		}
	})
}

func TestSizeLimitSparesHistoryAndForeignFiles(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		f.run(t, "print")
		time.Sleep(time.Minute)
		foreign := filepath.Join(f.url, logsFolder, "syslog")
		check(t, os.WriteFile(foreign, numbered(10_000), 0o600))
		must(f.expire(t.Context(), time.Time{}, 50_000))
		size := int64(0)
		for _, o := range collect(t, f.own(t.Context(), []string{logsFolder, segmentsFolder, outcomesFolder})) {
			size += o.size
		}
		if _, err := os.Stat(foreign); err != nil || size > 50_000 || len(collect(t, f.Outcomes(t.Context(), OutcomeQuery{Job: "print"}))) != 1 {
			t.Errorf("%d bytes remain; the foreign file: %v", size, err)
		}
	})
}

func TestFinderNamesTheHost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{Host: "db-7"})
		f.run(t, "greet")
		time.Sleep(10 * time.Second)
		r, q := NewFinder(f.store, nil), LogQuery{Job: "greet", Pod: "p"}
		must(r.Log(t.Context(), q)) // the marker identifies a shared directory
		check(t, os.RemoveAll(filepath.Join(f.url, markerFolder)))
		if _, err := r.Log(t.Context(), q); !errors.Is(err, ErrNoLog) || !strings.Contains(err.Error(), "the log is on the disk of db-7") {
			t.Error(err)
		}
	})
}

// A slowStore takes a second to read records.
type slowStore struct{ core.Store }

func (s slowStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	ctxtime.Sleep(ctx, time.Second)
	return s.Store.Get(ctx, q)
}

func TestShortLivedWriterPublishesItsArchive(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		defer store.Close()
		w := NewWriter(must(Open(t.TempDir(), nil)), nil)
		w.Start(t.Context(), must(core.New(store, nil)), slowStore{store})
		check(t, w.Close(t.Context()))
		if found := must(NewFinder(store, nil).Archives(t.Context())); len(found) != 1 {
			t.Errorf("found %d archives", len(found))
		}
	})
}

func TestStream(t *testing.T) {
	a, day := must(Open(t.TempDir(), nil)), time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	entry := func(id string, at time.Duration) Entry { return Entry{id, day.Add(at), []byte(id)} }
	check(t, a.Append(t.Context(), "audit", []Entry{entry("d", 3), entry("a", -time.Hour), entry("b", 0)}))
	check(t, a.Append(t.Context(), "audit", []Entry{entry("b", 0), entry("c", 2), entry("e", time.Hour)}))
	for want, span := range map[string][2]time.Time{"edcba": {}, "dcb": {day, day.Add(time.Hour)}} {
		var got []byte
		for _, e := range collect(t, a.Entries(t.Context(), "audit", span[0], span[1])) {
			got = append(got, e.Data...)
		}
		if string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if err := a.Append(t.Context(), "../x", nil); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("a bad stream name: %v", err)
	}
}

func FuzzParsers(f *testing.F) {
	records := []record{{Entry{"id", time.Unix(5, 0), []byte("data")}, 7}}
	b, c := batchOf(records), chunk{1, 2, 3, 4, 5, 1, flagFinal, placement{}, 0, 0}
	for _, seed := range []string{b.name(), c.name(), string(encodeRecords(records)), "s3://logs/a?endpoint=http://127.0.0.1:1", "s3://k:s@logs"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if c, ok := parseChunk(text); ok && (c.offset < 0 || c.end() < c.offset) {
			t.Errorf("chunk %+v", c)
		}
		if b, ok := parseBatch(text); ok && (b.oldest < 0 || b.newest < 0) {
			t.Errorf("batch %+v", b)
		}
		if records, err := decodeRecords([]byte(text)); err == nil && string(encodeRecords(records)) != text {
			t.Errorf("records %v", records)
		}
		if l, err := parseS3(text); err == nil && (l.endpoint.User != nil || strings.Contains("/"+l.prefix, "/../")) {
			t.Errorf("location %+v", l)
		}
	})
}
