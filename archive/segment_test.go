package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// print archives the whole output of an attempt.
func (f *fixture) print(job string, fire time.Time, attempt int, output string) {
	w := f.w.openLog(core.Run{Job: job, Fire: fire, Attempt: attempt, Token: 1 << 63})
	fmt.Fprint(w, output)
	_ = w.Close()
}

func (f *fixture) read(t *testing.T, q LogQuery) string {
	t.Helper()
	l, err := f.Log(t.Context(), q)
	if err != nil || l.Notes() != nil {
		t.Fatalf("%+v: %v, %v", q, err, l.Notes())
	}
	return string(bytes.Join(collect(t, Pages(t.Context(), f, &l)), nil))
}

func (f *fixture) count(t *testing.T, folder string) int {
	t.Helper()
	return len(collect(t, f.own(t.Context(), []string{folder})))
}

// restartAfter stops the pod, and starts another one later. An idle pod would make long waits slow.
func (f *fixture) restartAfter(t *testing.T, wait time.Duration) *fixture {
	t.Helper()
	f.stop()
	ctxtime.Sleep(t.Context(), wait)
	restarted := f.withPod(t, "restarted", WriterOptions{})
	ctxtime.Sleep(t.Context(), 2*reportInterval)
	return restarted
}

func TestSmallLogsShareFewObjects(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		time.Sleep(time.Second)
		start := time.Now()
		logOf := func(i int) (LogQuery, string) {
			fire := start.Add(time.Duration(i) * 20 * time.Millisecond)
			return LogQuery{Job: fmt.Sprint("job-", i%500), Fire: fire}, fmt.Sprintf("sent mail %d\n", i)
		}
		const runs = 10_000
		for i := range runs {
			q, output := logOf(i)
			f.print(q.Job, q.Fire, 1, output)
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(2 * reportInterval)
		if puts, objects := f.disk.puts.Load(), f.count(t, segmentsFolder); puts > 120 || objects > 2*tierWidth || f.count(t, logsFolder) > 0 {
			t.Errorf("%d uploads have left %d segments", puts, objects)
		}
		for i := 0; i < runs; i += 997 {
			q, want := logOf(i)
			if got := f.read(t, q); got != want {
				t.Errorf("%+v: %q, want %q", q, got, want)
			}
		}
		last, want := logOf(runs - 7)
		if got := f.read(t, LogQuery{Job: last.Job}); got != want {
			t.Errorf("the latest log is %q, want %q", got, want)
		}
		if _, err := f.Log(t.Context(), LogQuery{Job: "job-1", Fire: start}); !errors.Is(err, ErrNoLog) {
			t.Errorf("a run that did not exist: %v", err)
		}
	})
}

func TestLogsAreFoundByFireTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		time.Sleep(time.Second)
		today := time.Now().Truncate(day)
		fires := []time.Time{time.Unix(-1, 0), today.Add(-400 * day), today.Add(-time.Microsecond), today}
		for _, fire := range fires {
			f.print("backfill", fire, 1, "first "+fire.String())
		}
		f = f.restartAfter(t, 3*day)
		f.print("backfill", fires[1], 2, "retried")
		f.print("large", today, 1, strings.Repeat("x", largeChunk))
		f.print("large", today.Add(-day), 1, "earlier and small")
		time.Sleep(time.Minute)
		for _, fire := range fires {
			if got := f.read(t, LogQuery{Job: "backfill", Fire: fire, Attempt: 1}); got != "first "+fire.String() {
				t.Errorf("%v: %q", fire, got)
			}
		}
		if l := must(f.Log(t.Context(), LogQuery{Job: "backfill", Fire: fires[1]})); !slices.Equal(l.Attempts, []int{1, 2}) || l.Attempt != 2 {
			t.Errorf("the retried run has %+v", l)
		}
		for _, job := range []string{"backfill", "large"} {
			if l := must(f.Log(t.Context(), LogQuery{Job: job})); !l.Fire.Equal(today) {
				t.Errorf("the latest log of %s is of %v", job, l.Fire)
			}
		}
	})
}

// TestLogsReadBackDuringCompaction writes logs with chunks of all sizes on two pods, and reads them
// while their segments are merged.
func TestLogsReadBackDuringCompaction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		first := startPod(t, WriterOptions{})
		pods := []*fixture{first, first.withPod(t, "q", WriterOptions{})}
		time.Sleep(time.Second)
		random := rand.New(rand.NewPCG(1, 2))
		run := core.Run{Fire: time.Now(), Attempt: 1}
		var logs []*logWriter
		for i := range 4 {
			run.Job = fmt.Sprint("slow-", i)
			logs = append(logs, pods[i%2].w.openLog(run).(*logWriter)) //nolint:forcetypeassert // the only type
		}
		want := make([]string, len(logs))
		for step := range 200 {
			i := random.IntN(len(logs))
			size := []int{1, 30, 30, 30, 5000}[random.IntN(5)]
			if step%70 == 69 {
				size = largeChunk + random.IntN(2) - 1
			}
			text := strings.Repeat(fmt.Sprintf("%09d\n", step), size/10+1)[:size]
			fmt.Fprint(logs[i], text)
			want[i] += text
			time.Sleep(time.Second)
			if step%10 != 0 {
				continue
			}
			page, err := first.Bytes(t.Context(), BytesQuery{Job: fmt.Sprint("slow-", i), Fire: run.Fire})
			if !errors.Is(err, ErrNoLog) && (err != nil || !strings.HasPrefix(want[i], string(page.Data))) {
				t.Fatalf("step %d: %d bytes, %v", step, len(page.Data), err)
			}
		}
		for _, l := range logs {
			check(t, l.Close())
		}
		pods[1].stop()
		first = first.restartAfter(t, day+time.Hour)
		if n := first.count(t, segmentsFolder); n != 1 {
			t.Errorf("the day has %d segments", n)
		}
		for i := range logs {
			if got := first.read(t, LogQuery{Job: fmt.Sprint("slow-", i)}); got != want[i] {
				t.Errorf("log %d has %d bytes, want %d", i, len(got), len(want[i]))
			}
		}
	})
}

// A racing is a directory in which something happens before the first read.
type racing struct {
	directory

	beforeGet chan func()
}

func (r *racing) get(ctx context.Context, key string, part span) ([]byte, error) {
	select {
	case act := <-r.beforeGet:
		act()
	default:
	}
	return r.directory.get(ctx, key, part)
}

func TestReadersFindWhatCompactionHasMoved(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		time.Sleep(time.Second)
		for range 3 {
			f.run(t, "greet")
			time.Sleep(5 * time.Second)
		}
		f.stop()
		disk := &racing{directory: f.disk.directory, beforeGet: make(chan func(), 1)}
		reader := newArchive(f.url, disk)
		compactBeforeGet := func(folder string) {
			disk.beforeGet <- func() {
				c := &compaction{archive: f.Archive, limits: f.w.limits, now: time.Now().Add(2 * day)}
				if err := c.run(t.Context(), folder+"/"+time.Now().UTC().Format(dayLayout)); err != nil || !c.removed {
					t.Errorf("the compaction of %s: %v, %+v", folder, err, c)
				}
			}
		}
		compactBeforeGet(segmentsFolder)
		if page := must(reader.Bytes(t.Context(), BytesQuery{Job: "greet"})); string(page.Data) != "hello\n" {
			t.Errorf("read %q", page.Data)
		}
		compactBeforeGet(outcomesFolder)
		if got := collect(t, reader.Outcomes(t.Context(), OutcomeQuery{Job: "greet"})); len(got) != 3 {
			t.Errorf("read %v", got)
		}
	})
}

func TestCorruptSegmentIsNamedAndNotMerged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		var fires []time.Time
		for range 3 {
			time.Sleep(5 * time.Second)
			fires = append(fires, time.Now())
			f.print("a", time.Now(), 1, "text\n")
		}
		time.Sleep(5 * time.Second)
		broken := collect(t, f.own(t.Context(), []string{segmentsFolder}))[0].key
		check(t, os.Truncate(f.disk.path(broken), 20))
		f = f.restartAfter(t, day+time.Hour)
		if _, err := f.Log(t.Context(), LogQuery{Job: "a", Fire: fires[0]}); !errors.Is(err, errCorrupt) || !strings.Contains(err.Error(), broken) {
			t.Error(err)
		}
		if got := f.read(t, LogQuery{Job: "a", Fire: fires[2]}); got != "text\n" || f.count(t, segmentsFolder) != 2 {
			t.Errorf("another log is %q, in one of %d segments", got, f.count(t, segmentsFolder))
		}
	})
}

func FuzzSegment(f *testing.F) {
	a := must(Open(f.TempDir(), nil))
	c := packedChunk{attempt: 1, size: 2, lines: 1, data: []byte("a\n"), run: idOfRun("job", time.Unix(5, 0))}
	o := a.encodeSegment([]packedChunk{c}, 7, false)
	seed, _ := parseSegment(o.key)
	f.Add(o.key, must(a.decoder().DecodeAll(o.data[:seed.indexSize], nil)))
	f.Fuzz(func(t *testing.T, key string, entries []byte) {
		if s, ok := parseSegment(key); ok && (s.first < 0 || s.last < 0 || s.written < 0) {
			t.Errorf("segment %+v", s)
		}
		var chunks []chunk
		if seed.decodeIndex(entries, func(_ runID, c chunk) { chunks = append(chunks, c) }) != nil {
			return
		}
		loaded, _ := a.extract(chunks, o.data, 0)
		for _, c := range loaded {
			if int64(len(c.data)) != c.size || c.end() < c.offset {
				t.Errorf("chunk %+v", c)
			}
		}
	})
}

// TestLogOfManyObjectsIsReadInPages reads a log as format 1 stores it for a slow job.
func TestLogOfManyObjectsIsReadInPages(t *testing.T) {
	a := must(Open(t.TempDir(), nil))
	q := LogQuery{Job: "slow", Fire: time.Now()}
	folder := filepath.Join(a.url, idOfRun(q.Job, q.Fire).folder())
	check(t, os.MkdirAll(folder, 0o700))
	for i := range int64(requestsPerPage + 1) {
		c := chunk{attempt: 1, offset: 2 * i, size: 2, line: i, lines: 1}
		check(t, os.WriteFile(filepath.Join(folder, c.name()), a.encoder().EncodeAll([]byte("x\n"), nil), 0o600))
	}
	first := must(a.Lines(t.Context(), LinesQuery{LogQuery: q, Limit: maxLines}))
	second := must(a.Lines(t.Context(), LinesQuery{LogQuery: q, Limit: maxLines, From: first.Next}))
	if len(first.Lines) != requestsPerPage || len(second.Lines) != 1 || second.Next != 0 {
		t.Errorf("the pages have %d and %d lines", len(first.Lines), len(second.Lines))
	}
	if pages := collect(t, Pages(t.Context(), a, &first.Log)); len(pages) != 2 || len(pages[1]) != 2 {
		t.Errorf("the download has %d pages", len(pages))
	}
}
