package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// failTasks enqueues n tasks and waits until they fail.
func (r *rig) failTasks(n int, labels map[string]string) {
	r.t.Helper()
	for range n {
		r.jobs++
		if _, err := r.s.Enqueue(r.t.Context(), core.Task{Handler: "bad", ID: fmt.Sprint(r.jobs), AtMostOnce: true, Labels: labels}); err != nil {
			r.t.Fatal(err)
		}
	}
	<-time.After(5 * time.Second) // simulated time
}

// check runs a new notifier, as after a restart. It compares the job, kind and number of tasks in
// the new notices of the host "all" with want, and returns those notices.
func (r *rig) check(want ...string) []Notice {
	r.t.Helper()
	r.n = notifier(r.t, r.store, r.s, r.n.config.Receivers...)
	r.n.client.Transport = r
	r.run("")
	notices := r.got["all"]
	delete(r.got, "all")
	var got []string
	for i := range notices {
		got = append(got, fmt.Sprint(notices[i].Job, " ", notices[i].Kind, " ", notices[i].Tasks))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("got %q, want %q", got, want)
	}
	return notices
}

func TestFailedTasksAreSummarized(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		sales := map[string]string{"team": "sales"}
		r := newRig(t, Receiver{URL: "http://all"}, Receiver{URL: "http://sales", Labels: sales})
		r.check()
		r.failTasks(2, sales)
		r.failTasks(core.MaxBatch-1, nil)
		r.failTasks(1, map[string]string{LabelNotify: off})
		if n := r.check("bad~* failing 1001")[0]; !strings.HasSuffix(n.Problem, ": no route to host") || !strings.HasSuffix(n.Link, "/#/tasks") {
			t.Errorf("got %+v", n)
		}
		r.failTasks(3, nil)
		r.check()
		<-time.After(taskInterval)
		r.check("bad~* failing 3")
		<-time.After(taskInterval)
		r.check()
		for i := range r.jobs {
			if err := r.s.Delete(t.Context(), fmt.Sprint("bad~", i+1)); err != nil {
				t.Fatal(err)
			}
		}
		r.check("bad~* recovered 0")
		r.check()
		if got := r.got["sales"]; len(got) != 2 || got[0].Tasks != 2 || got[1].Kind != Recovered {
			t.Errorf("the receiver with a label filter got %+v", got)
		}
	})
}

func TestCorrectedRunRecovers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"})
		if err := r.s.Put(t.Context(), core.Job{ID: "report", Schedule: core.Manual()}); err != nil {
			t.Fatal(err)
		}
		r.check()
		for customer, want := range []string{"report:run:~* failing 1", "report:run:~* recovered 0"} {
			if _, err := r.s.RunWith(t.Context(), "report", core.JSON(customer)); err != nil {
				t.Fatal(err)
			}
			<-time.After(10 * time.Second)
			r.check(want)
			<-time.After(taskInterval)
			r.check()
		}
	})
}

func TestLateTaskFailureIsCounted(t *testing.T) {
	t.Parallel()
	now := time.Now()
	c := taskCheck{n: &Notifier{}, now: now}
	a := taskAlert{Latest: now.Add(-time.Hour), Count: 1, Reported: now.Add(-time.Hour), Open: true}
	if got := c.evaluate(t.Context(), "bad~*", &a, &taskGroup{Total: 2, Ended: a.Latest}); len(got) != 1 || got[0].Tasks != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestUnservedTasksAreReported(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"}, Receiver{URL: "http://sales", Labels: map[string]string{"team": "sales"}})
		for _, task := range []core.Task{
			{Handler: "mail", ID: "1"},
			{Handler: "mail", ID: "2"},
			{Handler: "mail", ID: "3", Queue: "other"},
			{Handler: "muted", Labels: map[string]string{LabelNotify: off}},
		} {
			if _, err := r.s.Enqueue(t.Context(), task); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(10 * time.Second)
		r.check()
		<-time.After(gracePeriod)
		if n := r.check("mail~* (queue default) unserved 2", "mail~* (queue other) unserved 1")[0]; !strings.Contains(n.Problem, "has the handler mail") {
			t.Errorf("got %+v", n)
		}
		r.check()
		startPod(t, r.store, func() bool { return true }, func(s *core.Scheduler) {
			s.Handle("mail", func(context.Context, core.Run) error { return nil })
		})
		<-time.After(time.Minute)
		r.check("mail~* (queue default) recovered 0")
		r.check()
		if got := r.got["sales"]; len(got) > 0 {
			t.Errorf("the receiver with a label filter got %+v", got)
		}
	})
}

func TestNoticeOfASkippedTaskHasItsCause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://all"})
		r.check()
		if _, err := r.s.Enqueue(t.Context(), core.Task{Handler: "charge", ID: "1", AtMostOnce: true}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := r.store.Adopt(t.Context()); err != nil { // the overdue task may have run in the lost writes
			t.Fatal(err)
		}
		startPod(t, r.store, func() bool { return true }, func(s *core.Scheduler) {
			s.Handle("charge", func(context.Context, core.Run) error { return nil })
		})
		outcome, err := r.s.WaitTask(t.Context(), "charge~1")
		if err != nil || outcome.Kind != core.SkippedMisfire || outcome.Reason == "" {
			t.Fatalf("got %+v, %v", outcome, err)
		}
		if n := r.check("charge~* failing 1")[0]; n.Problem != "task charge~1: "+outcome.Reason {
			t.Errorf("the notice has the problem %q, want the cause %q", n.Problem, outcome.Reason)
		}
	})
}
