package table_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// A hook is a sync.Locker that calls a function on every Lock. It simulates changes made while an
// image is being written.
type hook func()

func (h hook) Lock() { h() }
func (hook) Unlock() {}

// largeTable returns a table and its driver. The table has a few thousand records, so its images
// are read in many pieces.
func largeTable(t testing.TB, seed uint64) (*table.Table, *driver) {
	t.Helper()
	d, tab := newDriver(seed), table.New()
	d.keys, d.most = 6000, 900
	for range 15 {
		if err := d.apply(tab); err != nil {
			t.Fatal(err)
		}
	}
	return tab, d
}

// TestHeavy_ImageAgainstCopy writes images while random batches update, delete and create records between
// the pieces. It starts a second image while the first is half written, and releases a third before
// it is complete.
func TestHeavy_ImageAgainstCopy(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		tab, d := largeTable(t, seed)
		disturb := func() {
			for range 1 + d.rnd.IntN(3) {
				if err := d.apply(tab); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		}
		var pieces int
		begin := func(lock hook) func() {
			want, model := snapshot(t, tab), maps.Clone(d.model)
			image := tab.Freeze(lock)
			return func() {
				var b bytes.Buffer
				n, err := image.WriteTo(&b)
				if err != nil || n != int64(b.Len()) {
					t.Fatalf("seed %d: wrote %d bytes and said %d, error %v", seed, b.Len(), n, err)
				}
				if !bytes.Equal(b.Bytes(), want) {
					t.Fatalf("seed %d: the image is not what the table was", seed)
				}
				checkSnapshot(t, &b, model)
			}
		}
		var second func()
		disturb()
		first := begin(func() {
			disturb()
			pieces++
			switch pieces {
			case 3:
				second = begin(disturb)
			case 4:
				abortImages(t, tab, disturb)
			}
		})
		disturb()
		first()
		if pieces < 8 {
			t.Fatalf("seed %d: the image was read in %d pieces, which proves little", seed, pieces)
		}
		second()
		if err := compareAll(tab, d.model); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// abortImages writes one image to a failing writer and releases another image.
func abortImages(t *testing.T, tab *table.Table, disturb hook) {
	t.Helper()
	full := errors.New("disk full")
	begun := false
	w := writer(func(b []byte) (int, error) {
		if begun {
			return 0, full
		}
		begun = true
		return len(b), nil
	})
	if _, err := tab.Freeze(disturb).WriteTo(w); !errors.Is(err, full) {
		t.Fatalf("got %v, want %v", err, full)
	}
	tab.Freeze(disturb).Release()
}

// checkSnapshot checks that a snapshot contains exactly the model's records.
func checkSnapshot(t *testing.T, r io.Reader, model map[string]core.Record) {
	t.Helper()
	tab, err := table.Restore(r)
	if err != nil {
		t.Fatal(err)
	}
	if err := compareAll(tab, model); err != nil {
		t.Fatal(err)
	}
}

// compareAll returns an error if the table's records differ from the model's.
func compareAll(tab *table.Table, model map[string]core.Record) error {
	if tab.Len() != len(model) {
		return fmt.Errorf("%d records, want %d", tab.Len(), len(model))
	}
	var q core.ListQuery
	q.Limit, q.Spec = 700, true
	for {
		page, err := tab.List(q)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, r := range page {
			if err := differ(r.Key, []core.Record{r}, []core.Record{model[r.Key]}, nil); err != nil {
				return err
			}
			q.After = r.Key
		}
	}
}

func TestReleasedImage(t *testing.T) {
	t.Parallel()
	tab := filled(t)
	want := snapshot(t, tab)
	image := tab.Freeze(new(sync.Mutex))
	image.Release()
	image.Release()
	if _, err := image.WriteTo(io.Discard); !errors.Is(err, table.ErrReleased) {
		t.Errorf("write a released image: %v", err)
	}
	image = tab.Freeze(new(sync.Mutex))
	var b bytes.Buffer
	if _, err := image.WriteTo(&b); err != nil || !bytes.Equal(b.Bytes(), want) {
		t.Errorf("error %v, equal %v", err, bytes.Equal(b.Bytes(), want))
	}
	if _, err := image.WriteTo(io.Discard); !errors.Is(err, table.ErrReleased) {
		t.Errorf("write an image twice: %v", err)
	}
	tab, _ = largeTable(t, 1)
	image = tab.Freeze(new(sync.Mutex))
	w := writer(func(b []byte) (int, error) {
		image.Release()
		return len(b), nil
	})
	if _, err := image.WriteTo(w); !errors.Is(err, table.ErrReleased) {
		t.Errorf("write an image that is released meanwhile: %v", err)
	}
}

// TestImageOfLargeRecords uses records so large that only a few fit in one piece.
func TestImageOfLargeRecords(t *testing.T) {
	t.Parallel()
	tab := table.New()
	for i := range 8 {
		op := core.Op{Old: core.Record{Key: fmt.Sprintf("%02d", i)}}
		op.New = core.Record{Spec: bytes.Repeat([]byte{'p'}, core.MaxSpec), State: bytes.Repeat([]byte{'s'}, core.MaxState)}
		for slot := range core.MaxEntries {
			e := core.Entry{Slot: slot, Time: start, Data: bytes.Repeat([]byte{'e'}, core.MaxEntry)}
			e.Incident = slot%8 == 0
			op.History = append(op.History, e)
		}
		put(t, tab, op, start)
	}
	want := snapshot(t, tab)
	pieces := 0
	image := tab.Freeze(hook(func() { pieces++ }))
	recs, err := tab.List(core.ListQuery{Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range recs {
		put(t, tab, core.Op{Old: r, New: core.Record{State: []byte("short")}, Delete: i%2 == 0}, start)
	}
	var b bytes.Buffer
	most := 0
	w := writer(func(p []byte) (int, error) {
		most = max(most, len(p))
		return b.Write(p)
	})
	if _, err := image.WriteTo(w); err != nil || !bytes.Equal(b.Bytes(), want) {
		t.Errorf("error %v, equal %v", err, bytes.Equal(b.Bytes(), want))
	}
	if most > 4<<20 {
		t.Errorf("%d bytes were gathered before they were written", most)
	}
	if pieces < 8 {
		t.Errorf("read in %d pieces, want one for each such record", pieces)
	}
	restored(t, tab)
}

// TestImageConcurrency writes images while one goroutine writes and another reads. It is intended
// for the race detector.
func TestImageConcurrency(t *testing.T) {
	t.Parallel()
	tab, d := largeTable(t, 99)
	var mu sync.RWMutex
	var wg sync.WaitGroup
	stop := make(chan struct{})
	work := func(do func() error) {
		for {
			select {
			case <-stop:
				return
			default:
			}
			if err := do(); err != nil {
				t.Error(err)
				return
			}
		}
	}
	wg.Go(func() {
		work(func() error {
			mu.Lock()
			defer mu.Unlock()
			return d.apply(tab)
		})
	})
	wg.Go(func() {
		work(func() error {
			mu.RLock()
			defer mu.RUnlock()
			_, err := tab.List(core.ListQuery{Limit: 100, Spec: true})
			_, err2 := tab.Log(core.LogQuery{Limit: 100})
			return cmp.Or(err, err2)
		})
	})
	for range 2 {
		mu.Lock()
		want, one, two := snapshot(t, tab), tab.Freeze(mu.RLocker()), tab.Freeze(mu.RLocker())
		mu.Unlock()
		var a, b bytes.Buffer
		var both sync.WaitGroup
		both.Go(func() { write(t, one, &a) })
		both.Go(func() { write(t, two, &b) })
		both.Wait()
		if !bytes.Equal(a.Bytes(), want) || !bytes.Equal(b.Bytes(), want) {
			t.Error("an image is not what the table was")
		}
	}
	close(stop)
	wg.Wait()
}

func write(t *testing.T, image *table.Image, w io.Writer) {
	t.Helper()
	if _, err := image.WriteTo(w); err != nil {
		t.Error(err)
	}
}

// TestManyImagesInTurn checks that the table drops finished images, and that images stay correct
// when record ids are reused.
func TestManyImagesInTurn(t *testing.T) {
	t.Parallel()
	tab := table.New()
	var version uint64
	for i := range 200 {
		before := snapshot(t, tab)
		image := tab.Freeze(hook(func() {}))
		op := core.Op{Old: core.Record{Key: "a", Version: version}, New: core.Record{State: fmt.Append(nil, i)}}
		op.Delete = i%3 == 2
		version = put(t, tab, op, start)
		put(t, tab, core.Op{Old: core.Record{Key: fmt.Sprint("b", i)}, New: core.Record{Due: start}}, start.Add(time.Hour))
		var b bytes.Buffer
		write(t, image, &b)
		if !bytes.Equal(b.Bytes(), before) {
			t.Fatalf("round %d: the image is not what the table was", i)
		}
	}
}
