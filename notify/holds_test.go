package notify

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestNotificationsContinueDuringAHold lets a run fail after the hold has begun. The receiver is a
// handler whose first attempt fails, so the delivery job and its retry must run as well.
func TestNotificationsContinueDuringAHold(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := &rig{t: t, store: memory.New()}
		pages := make(chan string, 100)
		r.s = startPod(t, r.store, func() bool { return false }, func(s *core.Scheduler) {
			s.Handle(JobID, notifier(t, r.store, s, Receiver{Handler: "page", Body: "{{.Title}}"}).Run)
			s.Handle("long", func(context.Context, core.Run) error {
				<-time.After(time.Minute)
				return errors.New("the database is gone")
			})
			s.Handle("page", func(_ context.Context, run core.Run) error {
				if run.Attempt == 1 {
					return errors.New("the line is busy")
				}
				pages <- string(run.Payload.Bytes())
				return nil
			})
		})
		tick := core.Job{ID: "tick", Handler: "bad", Schedule: core.Every(20 * time.Second), Labels: map[string]string{LabelWithin: "1m"}}
		r.must(r.s.Put(t.Context(), Job(), tick, core.Job{ID: "long", Schedule: core.Manual()}))
		_, err := r.s.RunNow(t.Context(), "long")
		r.must(err)
		<-time.After(30 * time.Second)

		r.must(admin.New(r.s).Hold(t.Context(), admintype.Hold{Reason: "upgrade"}))
		<-time.After(2 * time.Second)
		r.must(r.s.Put(t.Context(), core.Job{ID: "unserved", Handler: "stopped", Schedule: core.Every(time.Second)}))
		_, err = r.s.Enqueue(t.Context(), core.Task{Handler: "bad"})
		r.must(err)
		<-time.After(5 * time.Minute)
		if len(pages) != 1 || <-pages != "long failed" {
			t.Fatalf("the hold must cause no alert, and must not hide the failure; %d pages are left", len(pages))
		}

		r.must(r.s.Delete(t.Context(), "unserved"))
		r.must(admin.New(r.s).EndHold(t.Context(), ""))
		<-time.After(3 * time.Minute)
		if len(pages) > 0 {
			t.Errorf("the end of the hold caused the page %q", <-pages)
		}
	})
}

func TestHoldResolvesNoAlert(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"})
		r.must(r.s.Put(t.Context(), core.Job{ID: "job", Handler: "missing", Schedule: core.Every(time.Second), Labels: map[string]string{LabelWithin: "1m"}}))
		_, err := r.s.Enqueue(t.Context(), core.Task{Handler: "missing"})
		r.must(err)
		r.wantChecks(8, "job unserved", "missing~* (queue default) unserved")
		r.must(admin.New(r.s).Hold(t.Context(), admintype.Hold{Reason: "upgrade"}))
		r.wantChecks(8)
		r.must(admin.New(r.s).EndHold(t.Context(), ""))
		r.wantChecks(8)
	})
}

func TestHoldOnlyPostponesTheSuccessDeadline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"})
		for _, queue := range []string{core.DefaultQueue, "other"} {
			job := core.Job{ID: queue, Queue: queue, Handler: "bad", Schedule: core.Manual(), Labels: map[string]string{LabelWithin: "3m"}}
			r.must(r.s.Put(t.Context(), job))
		}
		r.wantChecks(8) // two minutes
		r.must(admin.New(r.s).Hold(t.Context(), admintype.Hold{Queue: core.DefaultQueue, Reason: "upgrade"}))
		r.wantChecks(8, "other silent")
		r.must(admin.New(r.s).Hold(t.Context(), admintype.Hold{Queue: core.DefaultQueue, Reason: "extended"}))
		r.wantChecks(8)
		r.must(admin.New(r.s).EndHold(t.Context(), core.DefaultQueue))
		r.wantChecks(5)
		r.wantChecks(1, "default silent")
	})
}

// TestHeavy_TimeUnderAllHoldsIsSubtracted stops a job for 4 minutes in total, so that its limit of 3
// minutes is reached after 7. No check runs during a strict hold.
func TestHeavy_TimeUnderAllHoldsIsSubtracted(t *testing.T) {
	t.Parallel()
	fleet := admintype.Hold{Reason: "upgrade"}
	queue := admintype.Hold{Reason: "upgrade", Queue: core.DefaultQueue}
	strict := admintype.Hold{Reason: "upgrade", Strict: true}
	hold := func(r *rig, h admintype.Hold) { r.must(admin.New(r.s).Hold(r.t.Context(), h)) }
	resume := func(r *rig, h admintype.Hold) { r.must(admin.New(r.s).EndHold(r.t.Context(), h.Queue)) }
	for name, maintain := range map[string]func(*rig){
		"a strict hold is replaced": func(r *rig) {
			hold(r, strict)
			<-time.After(210 * time.Second)
			hold(r, fleet)
			r.wantChecks(2)
			resume(r, fleet)
		},
		"a strict hold is ended": func(r *rig) {
			hold(r, strict)
			<-time.After(4 * time.Minute)
			resume(r, strict)
		},
		"a strict hold expires": func(r *rig) {
			hold(r, admintype.Hold{Reason: "upgrade", Strict: true, Until: time.Now().Add(4 * time.Minute)})
			<-time.After(4 * time.Minute)
		},
		"a second hold": func(r *rig) {
			hold(r, fleet)
			r.wantChecks(14)
			resume(r, fleet)
			r.wantChecks(1)
			hold(r, fleet)
			r.wantChecks(2)
			resume(r, fleet)
		},
		"overlapping holds": func(r *rig) {
			hold(r, queue)
			r.wantChecks(6)
			hold(r, fleet)
			r.wantChecks(4)
			resume(r, queue)
			r.wantChecks(6)
			resume(r, fleet)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				r := newRig(t, Receiver{URL: "http://all"})
				r.must(r.s.Put(t.Context(), core.Job{ID: "job", Handler: "bad", Schedule: core.Manual(), Labels: map[string]string{LabelWithin: "3m"}}))
				begin := time.Now()
				r.wantChecks(4)
				maintain(r)
				r.wantChecks(int((7*time.Minute - time.Since(begin)) / checkInterval))
				r.wantChecks(2, "job silent")
			})
		})
	}
}

func TestHoldPeriodsAreBounded(t *testing.T) {
	t.Parallel()
	var m state
	begin := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	now := begin
	for i := range maxHoldPeriods + 1 {
		now = now.Add(time.Hour)
		period := admintype.HoldPeriod{From: now.Add(-time.Minute), To: now, Strict: i == maxHoldPeriods}
		m.trackHolds(snapshotOf(&admin.Survey{Now: now, PastHolds: []admintype.HoldPeriod{period}}))
	}
	for id, want := range map[string]time.Duration{"job": maxHoldPeriods * time.Minute, "belfry:heartbeat": time.Minute} {
		x := snapshotOf(&admin.Survey{Now: now})
		m.trackHolds(x)
		for late, problems := range map[time.Duration]int{0: 0, time.Second: 1} {
			labels := map[string]string{LabelWithin: (now.Sub(begin) - want - late).String()}
			if got := x.conditionsOf(&core.JobStatus{ID: id, Labels: labels, SuccessTimer: begin}); len(got) != problems {
				t.Errorf("%s is %v late after %v on hold, and has the problems %+v", id, late, want, got)
			}
		}
	}
	m.trackHolds(snapshotOf(&admin.Survey{Now: now.Add(holdMemory + time.Second)}))
	if len(m.Holds) > 0 {
		t.Errorf("%d periods have not expired", len(m.Holds))
	}
}
