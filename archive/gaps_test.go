package archive

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func wantNote(t *testing.T, r Reader, q OutcomeQuery, want string) {
	t.Helper()
	notes := must(r.Missing(t.Context(), q))
	if want == "" && len(notes) > 0 || want != "" && (len(notes) != 1 || !strings.Contains(notes[0], want)) {
		t.Errorf("%+v has the notes %q, want %q", q, notes, want)
	}
}

func TestHeavy_KilledPodLeavesANote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		finder := NewFinder(f.store, nil)
		stopped := f.withPod(t, "stopped", WriterOptions{})
		killed := f.withPod(t, "killed", WriterOptions{})
		time.Sleep(time.Hour + 30*time.Second)
		stopped.stop()
		time.Sleep(10 * time.Second)
		wantNote(t, finder, OutcomeQuery{Job: "a"}, "")

		killed.kill()
		at := time.Now()
		for _, wait := range []time.Duration{time.Second, 5 * time.Minute, time.Hour} {
			time.Sleep(wait)
			wantNote(t, finder, OutcomeQuery{Job: "a", Since: at.Add(-2 * time.Second), Until: at}, "pod killed ended or stalled")
			wantNote(t, finder, OutcomeQuery{Job: "a", Until: at.Add(-2 * time.Minute)}, "")
			wantNote(t, finder, OutcomeQuery{Job: "a", Since: at.Add(2 * time.Minute)}, "")
		}
		wantNote(t, f.Archive, OutcomeQuery{Job: "a"}, "pod killed ended or stalled")
		if l := must(ledgers(t.Context(), f.store))[f.w.ledgerKey()]; len(l.Writers) != 1 {
			t.Errorf("the ledger is %+v", l)
		}
	})
}

func TestSilentPodLeavesANoteBeforeItsSessionExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		store := &flakyStore{Store: f.store}
		flaky := *f
		flaky.store = store
		flaky.withPod(t, "silent", WriterOptions{})
		time.Sleep(10 * time.Second)
		store.down.Store(true)
		time.Sleep(silentAfter + 100*time.Millisecond)
		if pods := must(f.s.Pods(t.Context())); len(pods) != 2 {
			t.Errorf("the pods are %+v", pods)
		}
		finder := NewFinder(f.store, nil)
		wantNote(t, finder, OutcomeQuery{Job: "a"}, "pod silent ended or stalled")
		store.down.Store(false)
		time.Sleep(5 * time.Second)
		wantNote(t, finder, OutcomeQuery{Job: "a"}, "")
	})
}

func TestMistypedLocations(t *testing.T) {
	if _, err := Open("s3:/logs/belfry", nil); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("an S3 URL with one slash: %v", err)
	}
	wantNote(t, must(Open(filepath.Join(t.TempDir(), "missing"), nil)), OutcomeQuery{Job: "a"}, "does not exist")
}

func TestHeavy_ExpiredPeriodIsNoted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{MaxAge: time.Hour})
		finder := NewFinder(f.store, nil)
		start := time.Now()
		f.run(t, "quiet")
		time.Sleep(3 * time.Hour)
		wantNote(t, finder, OutcomeQuery{Job: "quiet", Since: start}, "have expired")
		wantNote(t, finder, OutcomeQuery{Job: "quiet", Since: time.Now().Add(-time.Hour)}, "")
		wantNote(t, finder, OutcomeQuery{Job: "quiet"}, "")
	})
}

func TestUnwritableArchiveIsNotPublished(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := asBucket(t)
		f.disk.down.Store(true)
		pod := f.withPod(t, "mistyped", WriterOptions{})
		time.Sleep(2 * time.Second)
		if status := pod.w.Status(); status.Error == "" || status.Untested {
			t.Errorf("the pod reports no failure before its first run: %+v", status)
		}
		pod.stop()
		if all := must(Locations(t.Context(), f.store)); len(all) > 0 {
			t.Errorf("published %+v", all)
		}
	})
}

func TestBrokenArchiveHidesNoOtherAndCanBeForgotten(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		f.run(t, "greet")
		time.Sleep(5 * time.Second)
		other := *f
		other.Archive = must(Open(t.TempDir(), nil))
		pod := other.withPod(t, "other", WriterOptions{})
		time.Sleep(5 * time.Second)
		if err := Forget(t.Context(), f.store, other.url, ""); !errors.Is(err, core.ErrConflict) || !strings.Contains(err.Error(), "in use by other") {
			t.Errorf("forgetting an archive in use: %v", err)
		}
		pod.stop()
		for _, folder := range []string{outcomesFolder, gapsFolder} {
			check(t, os.WriteFile(filepath.Join(other.url, folder), nil, 0o600)) // a file cannot be listed
		}

		finder := NewFinder(f.store, nil)
		q := OutcomeQuery{Job: "greet"}
		var outcomes int
		var last error
		for _, err := range finder.Outcomes(t.Context(), q) {
			last = err
			if err == nil {
				outcomes++
			}
		}
		if outcomes != 1 || !errors.Is(last, ErrIncomplete) {
			t.Errorf("%d outcomes, and then %v", outcomes, last)
		}
		wantNote(t, finder, q, "belfry archive forget")
		must(finder.Log(t.Context(), LogQuery{Job: "greet"}))

		if err := Forget(t.Context(), f.store, other.url, "another-host"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("forgetting the directory of another host: %v", err)
		}
		check(t, Forget(t.Context(), f.store, other.url, ""))
		wantNote(t, finder, q, "")
		if all := must(Locations(t.Context(), f.store)); len(all) != 1 || all[0].URL != f.url || len(all[0].Pods) != 1 {
			t.Errorf("the locations are %+v", all)
		}
	})
}

func TestLedgerOfAnotherEpochKeepsOnlyLostWriters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := asBucket(t)
		const key = ledgerKeys + "1"
		must(updateLedger(t.Context(), f.store, key, func(l *ledger) {
			l.Epoch = "of the backup"
			l.Listed = time.Now()
			l.Writers["live"] = writerEntry{Pod: "live"}
			l.Writers["lost"] = writerEntry{Pod: "lost", Lost: time.Now()}
		}))
		if l := must(ledgers(t.Context(), f.store))[key]; len(l.Writers) != 1 || l.Writers["lost"].Pod != "lost" || !l.Listed.IsZero() {
			t.Errorf("the ledger is %+v", l)
		}
	})
}

func TestPodWithAMistypedArchiveLeavesANote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		mistyped := *f
		mistyped.disk = &faulty{directory: directory(t.TempDir())}
		mistyped.disk.down.Store(true)
		mistyped.Archive = newArchive("s3://lgos", mistyped.disk)
		pod := mistyped.withPod(t, "mistyped", WriterOptions{})
		time.Sleep(10 * time.Second)
		pod.kill()
		time.Sleep(10 * time.Second)
		wantNote(t, NewFinder(f.store, nil), OutcomeQuery{Job: "a"}, "pod mistyped ended or stalled")
	})
}

// runAndForgetArchive runs the job "quiet", stops the pod and removes its archive from the published
// locations. It returns the time just before the run.
func (f *fixture) runAndForgetArchive(t *testing.T) time.Time {
	t.Helper()
	start := time.Now()
	f.run(t, "quiet")
	ctxtime.Sleep(t.Context(), time.Minute)
	f.stop()
	check(t, Forget(t.Context(), f.store, f.url, ""))
	return start
}

func TestArchiveThatBeganLateSaysSo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		start := f.runAndForgetArchive(t)
		f = f.restartAfter(t, time.Minute)
		wantNote(t, f.Archive, OutcomeQuery{Job: "quiet", Since: start}, "") // the archive has the earlier run
		f.stop()
		check(t, Forget(t.Context(), f.store, f.url, ""))

		f.Archive = must(Open(t.TempDir(), nil))
		f = f.restartAfter(t, time.Minute)
		wantNote(t, f.Archive, OutcomeQuery{Job: "quiet", Since: start}, "when it was enabled")
		wantNote(t, f.Archive, OutcomeQuery{Job: "quiet", Since: time.Now()}, "")
	})
}

func TestUnreadableArchiveIsNotTakenForNew(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := asBucket(t).withPod(t, "first", WriterOptions{})
		start := f.runAndForgetArchive(t)

		f.disk.unreadable.Store(true)
		f = f.restartAfter(t, time.Minute)
		if all := must(Locations(t.Context(), f.store)); len(all) != 1 {
			t.Errorf("the locations are %+v", all)
		}
		f.disk.unreadable.Store(false)
		time.Sleep(2 * time.Minute)
		wantNote(t, f.Archive, OutcomeQuery{Job: "quiet", Since: start}, "")
	})
}

func TestLateStartIsRecordedOnceTheArchiveCanBeListed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		start := f.runAndForgetArchive(t)

		f.Archive = must(Open(t.TempDir(), nil))
		obstacle := filepath.Join(f.url, outcomesFolder)
		check(t, os.WriteFile(obstacle, nil, 0o600)) // a file cannot be listed
		f = f.restartAfter(t, time.Minute)
		check(t, os.Remove(obstacle))
		time.Sleep(2 * time.Minute)
		wantNote(t, f.Archive, OutcomeQuery{Job: "quiet", Since: start}, "when it was enabled")
	})
}

func TestUnreadableLedgerLeavesANote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		time.Sleep(10 * time.Second)
		f.kill()
		time.Sleep(time.Minute)
		finder := NewFinder(f.store, nil)
		wantNote(t, finder, OutcomeQuery{Job: "a"}, "pod p ended or stalled")

		stored := must(ledgers(t.Context(), f.store))[f.w.ledgerKey()].record
		check(t, applyOne(t.Context(), f.store, &core.Op{Old: stored, New: core.Record{State: []byte(`{"format":99}`)}}))
		wantNote(t, finder, OutcomeQuery{Job: "a"}, "outcomes may be missing")
	})
}
