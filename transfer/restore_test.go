package transfer_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// A restore that is killed at any write gives the same result when it is repeated.
func TestRestoreKeepsEverything(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := newSite(t, core.Options{}).start()
		old.fill()
		file, want := old.backup(), old.contents()
		for writes, finished := 0, false; !finished; writes++ {
			s := newSite(t, core.Options{})
			_, err := transfer.Restore(t.Context(), dyingAfter(s.store, writes), bytes.NewReader(file), transfer.RestoreOptions{})
			if finished = err == nil; !finished {
				_, err = s.restore(file, transfer.RestoreOptions{})
			}
			must(t, err)
			wantSame(t, s.contents(), want)
		}
	})
}

func TestRestoreAndMissedFireTimes(t *testing.T) {
	for runMissed, want := range map[bool]int{false: 0, true: 1} {
		bubble.Test(t, func(t *testing.T) {
			old := newSite(t, core.Options{}).start()
			rerun := job("rerun", core.At(time.Now().Add(time.Second)), "hang")
			rerun.Recover = core.RecoverRerun
			old.put(job("hourly", core.Every(time.Hour), ""), job("lost", core.At(time.Now().Add(time.Second)), "hang"), rerun)
			_, err := old.Enqueue(t.Context(), core.Task{Handler: "work", ID: "a", At: time.Now().Add(time.Hour)})
			must(t, err)
			time.Sleep(time.Minute)
			file := old.backup()
			old.stop()
			time.Sleep(3 * time.Hour)

			s := newSite(t, core.Options{Standby: true}).start()
			s.put(job("hourly", core.Every(time.Hour), "newer"))
			_, err = s.restore(file, transfer.RestoreOptions{RunMissed: runMissed})
			must(t, err)
			time.Sleep(time.Minute)
			j := s.job("hourly")
			if len(s.ran("hourly")) != want || j.Counts.Fires != 3 || j.Labels["does"] != "newer" {
				t.Errorf("RunMissed %v: %d runs, %+v, %v", runMissed, len(s.ran("hourly")), j.Counts, j.Labels)
			}
			if s.job("lost").Counts.Lost != 1 || len(s.ran("lost")) != 0 || len(s.ran("rerun")) != 1 || len(s.ran("work~a")) != 1 {
				t.Errorf("RunMissed %v: the runs are %v", runMissed, s.runs)
			}
		})
	}
}

func TestRestoreRefusesJobsUnlessMerging(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, core.Options{}).start()
		s.put(job("kept", core.Every(time.Second), "old"), job("deleted", core.Every(time.Second), ""))
		time.Sleep(5 * time.Second)
		file := s.backup()
		time.Sleep(5100 * time.Millisecond)
		s.put(job("kept", core.Every(time.Second), "new"))
		must(t, s.Delete(t.Context(), "deleted"))
		_, err := s.restore(file, transfer.RestoreOptions{})
		wantError(t, err, core.ErrExists, `"kept"`)
		r, err := s.restore(file, transfer.RestoreOptions{Merge: true})
		must(t, err)
		before := len(s.ran("deleted"))
		time.Sleep(3 * time.Second)
		runs := s.ran("deleted")
		increasing := slices.IsSortedFunc(runs, func(a, b core.Run) int { return a.Fire.Compare(b.Fire.Add(time.Millisecond)) })
		if r.Jobs != 2 || r.Kept != 1 || s.job("kept").Labels["does"] != "new" || len(runs) != before+3 || !increasing {
			t.Errorf("%+v; the runs are %v", r, runs)
		}
	})
}

// The new store's clock is behind the old one's, but fencing tokens still grow.
func TestLoadRaisesTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := newSite(t, core.Options{}), newSite(t, core.Options{}).start()
		old.put(job("a", core.Every(time.Second), ""))
		oldTime := time.Now().Add(time.Hour)
		_, err := s.Internals().Transfer.Restore(t.Context(), old.Internals().Transfer.Items(t.Context()), admintype.LoadOptions{Name: "dump", OldTime: oldTime})
		must(t, err)
		if runs := s.ran("a"); len(runs) == 0 || runs[0].Token <= uint64(oldTime.UnixMicro()) {
			t.Errorf("the runs are %+v", runs)
		}
	})
}

func TestBadFilesChangeNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := newSite(t, core.Options{})
		old.put(job("a", core.Every(time.Second), ""), job("b", core.Manual(), ""))
		file := old.backup()
		bad := map[string][]byte{
			"the file is empty": nil, "is not a belfry backup": []byte("jobs: []\n"), "other data follows": slices.Concat(file, file),
			"line endings": bytes.ReplaceAll(file, []byte("\n"), []byte("\r\n")), "is truncated": file[:len(file)-1],
		}
		check := func(data []byte, kind error, text string) {
			store := memory.New()
			_, err := transfer.Restore(t.Context(), store, bytes.NewReader(data), transfer.RestoreOptions{})
			if recs, _ := store.List(t.Context(), core.ListQuery{Limit: 1}); len(recs) > 0 {
				t.Fatalf("the file %q was restored", data)
			}
			wantError(t, err, kind, text)
		}
		for text, data := range bad {
			check(data, core.ErrInvalid, text)
		}
		check(bytes.Replace(file, []byte("backup 1"), []byte("backup 2"), 1), core.ErrFormat, "upgrade belfry")
		want, err := transfer.Verify(t.Context(), bytes.NewReader(file))
		must(t, err)
		for i := range file {
			check(file[:i], core.ErrInvalid, "")
			flipped := slices.Clone(file)
			flipped[i] ^= 0x10
			if got, err := transfer.Verify(t.Context(), bytes.NewReader(flipped)); err == nil && got != want { // a few bits of a Zstandard header have no effect
				t.Errorf("a flipped bit in byte %d changed the contents", i)
			}
		}
	})
}

// testdata/format1.backup was written by the commit that introduced format 1. It must never change.
func TestFormat1(t *testing.T) {
	file, err := os.ReadFile("testdata/format1.backup")
	must(t, err)
	want, err := os.ReadFile("testdata/format1.txt")
	must(t, err)
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, core.Options{})
		time.Sleep(16 * time.Minute)
		_, err = s.restore(file, transfer.RestoreOptions{})
		must(t, err)
		wantSame(t, s.contents(), string(want))
	})
}

// The backup has more jobs than one batch, and records of the largest size.
func TestRestoreLargeRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := newSite(t, core.Options{}), newSite(t, core.Options{})
		var jobs []core.Job
		for i := range 2501 {
			jobs = append(jobs, job(fmt.Sprint("job-", i), core.Manual(), ""))
		}
		old.put(jobs...)
		big := core.Op{Old: core.Record{Key: "big"}, New: core.Record{Spec: make([]byte, core.MaxSpec), State: make([]byte, core.MaxState)}}
		for slot := range core.MaxSlots {
			big.History = []core.Entry{{Slot: slot, Time: time.Now().Add(time.Duration(slot) * time.Second), Data: make([]byte, core.MaxEntry)}}
			a, err := old.store.Apply(t.Context(), []core.Op{big})
			must(t, errors.Join(err, a.Results[0].Err))
			big.Old.Version = a.Results[0].Version
		}
		r, err := s.restore(old.backup(), transfer.RestoreOptions{})
		must(t, err)
		jobCount, entries := 0, 0
		for it, err := range s.Internals().Transfer.Items(t.Context()) {
			must(t, err)
			if entries += len(it.History); admin.HoldsJob(&it.Record) {
				jobCount++
			}
		}
		if r.Jobs != 2501 || jobCount != 2501 || entries != core.MaxSlots {
			t.Errorf("%+v; the store has %d jobs and %d history entries", r, jobCount, entries)
		}
	})
}
