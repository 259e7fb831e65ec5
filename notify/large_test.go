package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

func userID(i int) string { return fmt.Sprintf("user-%06d", i) }

// putUsers stores jobs that are not due during a test, and waits for the census to count them.
func (r *rig) putUsers(from, to int, job core.Job) {
	r.t.Helper()
	var jobs []core.Job
	for i := from; i < to; i++ {
		job.ID, job.Schedule = userID(i), core.Every(1000*time.Hour).From(time.Now().Add(100*time.Hour+time.Duration(i)*time.Second))
		jobs = append(jobs, job)
	}
	r.must(r.s.Put(r.t.Context(), jobs...))
	_, err := admin.New(r.s).Survey(r.t.Context(), admin.SurveyQuery{})
	r.must(err)
	<-time.After(20 * time.Second)
}

func (r *rig) runUsers(from, to int) {
	r.t.Helper()
	for i := from; i < to; i++ {
		_, err := r.s.RunNow(r.t.Context(), userID(i))
		r.must(err)
	}
	<-time.After(5 * time.Second)
}

// checks runs n checks at the usual interval, and returns the job and kind of their notices, sorted.
func (r *rig) checks(n int) []string {
	r.t.Helper()
	for range n {
		r.run("")
		<-time.After(checkInterval)
	}
	var got []string
	for i := range r.got["all"] {
		got = append(got, r.got["all"][i].Job+" "+r.got["all"][i].Kind)
	}
	delete(r.got, "all")
	slices.Sort(got)
	return got
}

func (r *rig) wantChecks(n int, want ...string) {
	r.t.Helper()
	if got := r.checks(n); !slices.Equal(got, want) {
		r.t.Fatalf("got %d notices, %q, want %q", len(got), got[:min(len(got), 10)], want)
	}
}

// startFlaky starts a pod with the handler "flaky", which fails while the result is true.
func (r *rig) startFlaky() *atomic.Bool {
	var broken atomic.Bool
	startPod(r.t, r.store, func() bool { return true }, func(s *core.Scheduler) {
		s.Handle("flaky", func(context.Context, core.Run) error {
			if broken.Load() {
				return context.DeadlineExceeded
			}
			return nil
		})
	})
	return &broken
}

func TestRelease_LargeStore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"})
		broken := r.startFlaky()
		r.putUsers(0, admin.MaxSurvey+1, core.Job{Handler: "flaky"})
		r.wantChecks(1)
		broken.Store(true)
		r.runUsers(9500, 9502)
		r.wantChecks(1, "user-009500 failing", "user-009501 failing")

		r.putUsers(20_000, 20_001, core.Job{Handler: "flaky", Labels: map[string]string{LabelWithin: "1m"}})
		r.putUsers(21_000, 21_001, core.Job{Handler: "rare"})
		r.putUsers(22_000, 22_001+maxSingleUnserved, core.Job{Handler: "common"})
		r.wantChecks(10, "* (handler common, queue default) unserved", "user-020000 silent", "user-021000 unserved")

		broken.Store(false)
		r.runUsers(9500, 9501)
		r.must(r.s.Delete(t.Context(), userID(9501)))
		r.putUsers(22_000, 22_001+maxSingleUnserved, core.Job{Handler: "flaky"})
		r.wantChecks(2, "* (handler common, queue default) recovered", "user-009500 recovered", "user-009501 recovered")
	})
}

func TestRelease_MoreFailuresThanASurveyHolds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const n = 2*includeJobs + 1
		r := newRig(t, Receiver{URL: "http://all"})
		broken := r.startFlaky()
		r.putUsers(0, admin.MaxSurvey+1, core.Job{Handler: "flaky"})
		r.wantChecks(1)
		for _, kind := range []string{Failing, Recovered} {
			broken.Store(kind == Failing)
			r.runUsers(0, n)
			want := []string{failingName + " " + kind}
			for i := range n {
				want = append(want, userID(i)+" "+kind)
			}
			r.wantChecks(5, want...)
		}
	})
}

func TestFullStateIsReported(t *testing.T) {
	t.Parallel()
	now := time.Now()
	x := &snapshot{Cluster: health.NewCluster(&admin.Survey{Now: now}), subset: &subset{read: map[string]bool{}, found: map[string]summary{}, untracked: map[string]bool{}}}
	for i := range maxTracked + 1 {
		id := userID(i)
		x.Jobs = append(x.Jobs, core.JobStatus{
			ID: id, Labels: map[string]string{LabelWithin: "1h"},
			Recent: []core.Outcome{{Job: id, Kind: core.Failed, Ended: now}}, FailureStreak: &jobtype.FailureStreak{Times: 1},
		})
	}
	m := &state{}
	notices, found := m.evaluate(x), x.subset.summaries(&m.Scan)
	if len(notices) != maxTracked || len(m.Alerts) != maxTracked || len(m.Successes) != maxTracked || len(found) != 1 || !strings.HasPrefix(found[0].Problem, "at least 1 jobs") {
		t.Errorf("%d notices, %d alerts, %d timers, summaries %+v", len(notices), len(m.Alerts), len(m.Successes), found)
	}

	// A job whose record shows its last success needs no timer.
	x.Jobs = []core.JobStatus{{ID: "late", Labels: map[string]string{LabelWithin: "1h"}, SuccessTimer: now.Add(-2 * time.Hour)}}
	delete(m.Alerts, userID(0))
	if got := m.evaluate(x); len(got) != 1 || got[0].Kind != Silent || len(m.Successes) != maxTracked {
		t.Errorf("got %+v and %d timers", got, len(m.Successes))
	}
}

func TestRelease_CheckReadsDoNotGrow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"})
		var count atomic.Int64
		store := faultstore.CountReads(r.store, &count)
		s, err := core.New(store, nil)
		r.must(err)
		r.n = notifier(t, store, s, r.n.config.Receivers...)
		r.n.client.Transport = r
		var reads []int64
		for _, size := range [][2]int{{0, 11_000}, {11_000, 22_000}} {
			r.putUsers(size[0], size[1], core.Job{Handler: "report"})
			count.Store(0)
			r.wantChecks(1)
			reads = append(reads, count.Load())
		}
		if reads[0] == 0 || reads[1] > reads[0]+10 {
			t.Errorf("a check reads %d records with 11,000 jobs, and %d with 22,000", reads[0], reads[1])
		}
	})
}

func TestHeavy_FailedTasksAreReadInPasses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const n = failedTaskPages*core.MaxBatch + 1
		r := newRig(t, Receiver{URL: "http://all"})
		r.failTasks(n, nil)
		<-time.After(2 * lateIncident)
		r.check()
		r.check(fmt.Sprint("bad~* failing ", n))
		_, err := r.s.Enqueue(t.Context(), core.Task{Handler: "report", Payload: core.JSON(0), AtMostOnce: true})
		r.must(err)
		<-time.After(5 * time.Second)
		r.check("report~* failing 1") // before the pass reaches the task
		r.check()
		<-time.After(taskInterval)
		r.check()
		r.check()
	})
}
