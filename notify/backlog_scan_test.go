package notify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// teamRig returns a rig with an unfiltered receiver and a receiver for each of three teams.
func teamRig(t *testing.T, store core.Store, handle func(*core.Scheduler)) *rig {
	t.Helper()
	r := &rig{t: t, got: map[string][]Notice{}}
	r.s = startPod(t, store, func() bool { return true }, handle)
	r.n = notifier(t, store, r.s,
		Receiver{URL: "http://all"},
		Receiver{URL: "http://billing", Prefixes: []string{"billing/"}},
		Receiver{URL: "http://shop", Prefixes: []string{"shop/"}},
		Receiver{URL: "http://quiet", Prefixes: []string{"quiet/"}},
	)
	r.n.client.Transport = r
	return r
}

func (r *rig) enqueueTask(task core.Task) {
	r.t.Helper()
	_, err := r.s.Enqueue(r.t.Context(), task)
	r.must(err)
}

// checkFor runs the checks of a period at the usual interval.
func (r *rig) checkFor(d time.Duration) {
	r.t.Helper()
	for range d / checkInterval {
		<-time.After(checkInterval)
		r.run("")
	}
}

// The tasks of the team "shop" fail most often and last, so the problem's example is one of them.
func TestHeavy_FailingAttemptsReachEveryTeam(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		billingDelay time.Duration
		billingHangs bool // the second attempt does not end
		shopLabels   map[string]string
	}{
		"waiting for a retry": {billingDelay: time.Hour},
		"running again":       {billingDelay: time.Second, billingHangs: true},
		"muted example":       {billingDelay: time.Hour, shopLabels: map[string]string{LabelNotify: off}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				fixed := make(chan struct{})
				r := teamRig(t, memory.New(), func(s *core.Scheduler) {
					s.Handle("mail", func(ctx context.Context, run core.Run) error {
						if c.billingHangs && run.Job == "mail~billing/1" && run.Attempt > 1 {
							<-t.Context().Done()
						}
						select {
						case <-fixed:
							return ctx.Err()
						default:
							return errors.New("cannot send " + run.Job)
						}
					})
				})
				r.enqueueTask(core.Task{ID: "billing/1", Handler: "mail", Retry: core.Retry{Max: 100, Delay: c.billingDelay, Cap: c.billingDelay}})
				r.enqueueTask(core.Task{ID: "quiet/1", Handler: "mail", At: time.Now().Add(24 * time.Hour)})
				<-time.After(5 * time.Second)
				for i := range 5 {
					retry := core.Retry{Max: 100, Delay: 10 * time.Second, Cap: 10 * time.Second}
					r.enqueueTask(core.Task{ID: fmt.Sprint("shop/", i), Handler: "mail", Retry: retry, Labels: c.shopLabels})
				}

				r.checkFor(5 * time.Minute)
				for _, notice := range r.got["billing"] {
					text := notice.Problem + notice.Remedy + notice.Output
					if !strings.Contains(notice.Problem, "cannot send mail~billing/1") || strings.Contains(text, "shop/") {
						t.Errorf("the notice must describe only the team's own task: %+v", notice)
					}
				}
				want := func(kind string) map[string][]string {
					notices := []string{"mail~* (queue default) " + kind + " 0"}
					routed := map[string][]string{"all": notices, "billing": notices, "shop": notices, "quiet": nil}
					if c.shopLabels != nil {
						routed["shop"] = nil
					}
					return routed
				}
				r.wantRouted(want(Failing))

				close(fixed)
				r.checkFor(2 * time.Minute)
				r.wantRouted(want(Recovered))
			})
		})
	}
}

// The failing tasks of the team "shop" take all workers, so the task of the team "billing" never starts.
func TestHeavy_BacklogBehindFailingTasksReachesItsTeam(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		work := func(_ context.Context, run core.Run) error {
			<-time.After(10 * time.Second)
			return errors.New("cannot send " + run.Job)
		}
		r := teamRig(t, store, func(s *core.Scheduler) { s.Handle("mail", work) })
		strict, err := core.New(store, &core.Options{OnEvent: func(core.Event) {}, Concurrency: 1, QueueMaxWaits: map[string]time.Duration{"default": 2 * time.Minute}})
		r.must(err)
		strict.Handle("mail", work)
		runPod(t, strict)

		for i := range 100 {
			r.enqueueTask(core.Task{ID: fmt.Sprint("shop/", i), Handler: "mail", Retry: core.Retry{Max: 100, Delay: time.Second, Cap: time.Second}})
		}
		r.checkFor(time.Minute)
		r.enqueueTask(core.Task{ID: "billing/1", Handler: "mail", Priority: -1})
		r.checkFor(6 * time.Minute)

		if len(r.got["billing"]) == 0 || len(r.got["quiet"]) != 0 {
			t.Errorf("the waiting team got %d notices and the team without tasks %d, want some and none", len(r.got["billing"]), len(r.got["quiet"]))
		}
		for _, notice := range r.got["billing"] {
			text := notice.Problem + notice.Remedy + notice.Output
			if !strings.Contains(notice.Problem, "due, including mail~billing/1") || strings.Contains(text, "shop/") {
				t.Errorf("the notice must describe only the team's own task: %+v", notice)
			}
		}
	})
}

// A watchedStore counts the reads of the task with the ID "shop/watched".
type watchedStore struct {
	*memory.Store

	reads atomic.Int32
}

func (s *watchedStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if slices.ContainsFunc(q.Keys, func(key string) bool { return strings.HasSuffix(key, "~shop/watched") }) {
		s.reads.Add(1)
	}
	return s.Store.Get(ctx, q)
}

func TestBacklogScanRestsAfterAPass(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := &watchedStore{Store: memory.New()}
		r := teamRig(t, store, nil)
		r.enqueueTask(core.Task{ID: "shop/oldest", Handler: "mail", Queue: "idle"})
		<-time.After(time.Second)
		r.enqueueTask(core.Task{ID: "shop/watched", Handler: "mail", Queue: "idle"})
		r.checkFor(2 * gracePeriod)
		r.wantRouted(map[string][]string{"shop": {"mail~* (queue idle) unserved 2"}, "billing": nil})

		store.reads.Store(0)
		r.checkFor(10 * time.Minute)
		if reads := store.reads.Load(); reads != 5 {
			t.Errorf("the task was read %d times in ten minutes, want 5", reads)
		}

		r.enqueueTask(core.Task{ID: "billing/1", Handler: "mail", Queue: "idle"})
		r.checkFor(2*time.Minute + checkInterval)
		r.wantRouted(map[string][]string{"shop": nil, "billing": {"mail~* (queue idle) unserved 3"}})
	})
}

// The pass over a large backlog can take hours, and must not hide the tasks in another state for that long.
func TestEachStateOfAScanRestsByItself(t *testing.T) {
	t.Parallel()
	now := time.Now()
	failing := &summary{backlog: &health.Problem{Kind: health.TasksFailing}}
	scan := backlogScan{Cursors: map[core.TaskState]string{core.TaskReady: "cursor"}, Ended: map[core.TaskState]time.Time{
		core.TaskRetrying: now.Add(-scanRest),
		core.TaskRunning:  now.Add(time.Hour), // the clock has stepped back
		core.TaskWaiting:  now.Add(-checkInterval),
	}}
	want := []core.TaskState{core.TaskRetrying, core.TaskRunning, core.TaskReady}
	if got := scan.dueStates(failing, now); !slices.Equal(got, want) {
		t.Errorf("the scan reads the states %v, want %v", got, want)
	}
}

func TestNewNoticeRestartsTheScan(t *testing.T) {
	t.Parallel()
	now := time.Now()
	alert := &summaryAlert{Kinds: []string{Overdue}, Scan: backlogScan{
		Cursors: map[core.TaskState]string{core.TaskReady: "cursor"},
		Ended:   map[core.TaskState]time.Time{core.TaskWaiting: now},
	}}
	unserved := &summary{Kind: Unserved, backlog: &health.Problem{Kind: health.TasksUnserved}}
	alert.update(unserved, now)
	if got := alert.Scan.dueStates(unserved, now); len(got) != 2 || len(alert.Scan.Cursors) > 0 {
		t.Errorf("the scan reads the states %v from %q, want both from the start", got, alert.Scan.Cursors)
	}
}
