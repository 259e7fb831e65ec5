package transfer_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

const notifierID = "belfry:notify"

func notifierJob() core.Job { return core.Job{ID: notifierID, Schedule: core.Every(15 * time.Second)} }

func (s *site) declare(jobs ...core.Job) {
	s.t.Helper()
	_, err := s.Sync(s.t.Context(), "file", jobs, nil)
	must(s.t, err)
}

// storeNotifier writes the records of a pod with receivers.
func (s *site) storeNotifier(state string) {
	s.t.Helper()
	s.put(notifierJob(), job(notifierID+":work:"+state, core.At(time.Now().Add(24*time.Hour)), ""))
	_, err := s.store.Apply(s.t.Context(), []core.Op{{Old: core.Record{Key: "notify"}, New: core.Record{Spec: []byte(state)}}})
	must(s.t, err)
}

func (s *site) createToken(name string) string {
	s.t.Helper()
	secret, err := s.CreateToken(s.t.Context(), admintype.Token{Name: name, Role: admintype.RoleAdmin})
	must(s.t, err)
	return secret
}

func wantSkipped(t *testing.T, gaps *admintype.LoadGaps, want ...string) {
	t.Helper()
	var got []string
	if gaps != nil {
		for _, r := range gaps.Skipped {
			got = append(got, fmt.Sprintf("%s %d %s-%s", r.Job, r.Count, r.First.UTC().Format("15:04"), r.Last.UTC().Format("15:04")))
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the restore has skipped %q, want %q", got, want)
	}
}

func TestRestoreOverTheNotifier(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		old := newSite(t, core.Options{})
		s := newSite(t, core.Options{})
		old.storeNotifier("old")
		edited := notifierJob()
		edited.Timeout = time.Hour
		old.put(edited)
		must(t, old.Pause(ctx, notifierID, "quiet", time.Time{}))
		secret := old.createToken("team")
		old.createToken("admin")
		file := old.backup()
		time.Sleep(time.Hour)

		s.storeNotifier("new")
		s.createToken("admin")
		r, err := s.restore(file, transfer.RestoreOptions{})
		must(t, err)
		_, err = s.Authenticate(ctx, secret)
		must(t, err)
		recs, err := s.store.Get(ctx, core.GetQuery{Keys: []string{"notify"}, Spec: true})
		must(t, err)
		if j := s.job(notifierID); j.Paused == nil || j.Timeout != time.Hour || string(recs[0].Spec) != "old" {
			t.Errorf("the notifier has the state %q and the job %+v", recs[0].Spec, j)
		}
		if r.Gaps != nil || r.Omitted != "backup's version of the token admin" {
			t.Errorf("the result is %+v", r)
		}
	})
}

func TestHeavy_RestoreOverDeclaredJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, old := t.Context(), newSite(t, core.Options{}).start()
		often, paused := job("often", core.Every(10*time.Minute), "slow"), job("paused", core.Every(10*time.Minute), "slow")
		old.declare(often, paused, job("hourly", core.Every(time.Hour), ""), job("removed", core.Manual(), ""))
		must(t, old.Pause(ctx, "paused", "broken", time.Time{}))
		time.Sleep(65 * time.Minute)
		file := old.backup()
		old.stop()
		time.Sleep(2 * time.Hour)

		s := newSite(t, core.Options{}).start()
		s.declare(often, paused, job("hourly", core.Every(time.Hour), "newer"))
		time.Sleep(5 * time.Minute) // the runs of 03:10 are in progress
		r, err := s.restore(file, transfer.RestoreOptions{})
		must(t, err)
		wantSkipped(t, r.Gaps, "hourly 2 02:00-03:00", "often 12 01:10-03:00")
		if r.Kept != 2 || !slices.Equal(r.Gaps.Restarted, []string{"often", "paused"}) {
			t.Errorf("kept %d jobs: %q", r.Kept, r.Gaps.Restarted)
		}

		time.Sleep(55 * time.Minute)
		for id, want := range map[string]uint64{"hourly": 2, "often": 6, "paused": 1} {
			if counts := s.job(id).Counts; counts.Succeeded != want {
				t.Errorf("%s has %+v, want %d successes", id, counts, want)
			}
		}
		if runs := s.ran("hourly"); len(runs) != 1 || runs[0].Labels["does"] != "newer" {
			t.Errorf("the runs are %v", runs)
		}
		if _, err := s.Job(ctx, "removed"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("the job that is no longer declared gives %v", err)
		}
	})
}

func TestRestoreRefusesDeclaredJobsOfAStoreInUse(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		original, restored := newSite(t, core.Options{}), newSite(t, core.Options{})
		original.declare(job("a", core.Manual(), ""))
		file := original.backup()
		time.Sleep(time.Minute)
		original.declare(job("a", core.Manual(), "newer"))
		restored.declare(job("a", core.Manual(), "newer"))
		_, err := restored.restore(file, transfer.RestoreOptions{})
		must(t, err)
		for s, want := range map[*site]string{original: "a merge leaves out the backup's tokens", restored: "already been restored"} {
			_, err = s.restore(file, transfer.RestoreOptions{})
			wantError(t, err, core.ErrExists, want)
		}
	})
}

func TestRestoreIntoAStandbyWithTasks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		old := newSite(t, core.Options{})
		s := newSite(t, core.Options{Standby: true}).start()
		secret := old.createToken("team")
		for _, task := range []core.Task{{At: time.Now().Add(time.Hour)}, {ID: "payment", AtMostOnce: true}} {
			task.Handler = "work"
			_, err := s.Enqueue(ctx, task)
			must(t, err)
		}
		time.Sleep(time.Minute)
		r, err := s.restore(old.backup(), transfer.RestoreOptions{})
		must(t, err)
		wantSkipped(t, r.Gaps, "work~payment 1 00:00-00:00")
		_, err = s.Authenticate(ctx, secret)
		must(t, err)
		_, err = s.RunNow(ctx, "work~payment") // as the command advises
		must(t, err)
		time.Sleep(time.Hour)
		s.stop()
		if len(s.runs) != 2 {
			t.Errorf("the runs are %v", s.runs)
		}
	})
}

func TestRepeatedRestoreListsSkippedFireTimes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := newSite(t, core.Options{})
		time.Sleep(time.Minute)
		old.put(job("hourly", core.Every(time.Hour), ""), job("once", core.At(time.Now().Add(time.Minute)), ""), notifierJob())
		file := old.backup()
		time.Sleep(3 * time.Hour)
		for writes, finished := 0, false; !finished; writes++ {
			s := newSite(t, core.Options{})
			r, err := transfer.Restore(t.Context(), dyingAfter(s.store, writes), bytes.NewReader(file), transfer.RestoreOptions{})
			finished = err == nil
			if !finished {
				r, err = s.restore(file, transfer.RestoreOptions{})
			}
			must(t, err)
			wantSkipped(t, r.Gaps, "hourly 3 01:00-03:00", "once 1 00:02-00:02")
		}
	})
}

func TestMergeListsNoFireTimesOfAKeptJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, core.Options{}).start()
		time.Sleep(time.Minute)
		s.put(job("kept", core.Every(10*time.Minute), ""), job("lost", core.Every(10*time.Minute), ""))
		file := s.backup()
		must(t, s.Delete(t.Context(), "lost"))
		time.Sleep(20 * time.Minute)
		r, err := s.restore(file, transfer.RestoreOptions{Merge: true})
		must(t, err)
		wantSkipped(t, r.Gaps, "lost 2 00:10-00:20")
	})
}

func TestRepeatedRestoreListsSkipsThatHaveLeftTheHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := newSite(t, core.Options{})
		time.Sleep(time.Second)
		forgetful := job("a", core.Every(time.Minute), "")
		forgetful.Keep = -1
		old.put(forgetful)
		file := old.backup()
		time.Sleep(5 * time.Minute)

		s := newSite(t, core.Options{})
		const maxTries = 50 // the expected skips must end within the first hour
		for try := range maxTries {
			r, err := transfer.Restore(t.Context(), dyingAfter(s.store, try/3), bytes.NewReader(file), transfer.RestoreOptions{})
			if err != nil {
				time.Sleep(time.Minute)
				continue
			}
			skipped := s.job("a").Counts.SkippedMisfire
			wantSkipped(t, r.Gaps, fmt.Sprintf("a %d 00:01-00:%02d", skipped, skipped))
			return
		}
		t.Fatalf("the restore has not finished after %d tries", maxTries)
	})
}
