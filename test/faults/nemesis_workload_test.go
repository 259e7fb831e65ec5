package faults_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const (
	recurringJobs = 12
	chains        = 2
	groupLimit    = 3
	callTimeout   = 5 * time.Second // for one call of a client
)

// A workload submits jobs and tasks to a fleet, and records what it expects of them.
type workload struct {
	t      *testing.T
	home   *fleet
	target atomic.Pointer[fleet] // the fleet that clients use at present
	cancel context.CancelFunc
	calls  sync.WaitGroup
	serial atomic.Int64

	mu      sync.Mutex
	jobs    map[string]expectation
	holds   []confirmedHold
	failure error // the latest error of a call that is retried
}

// startWorkload creates recurring jobs and chains that fire for the given time, and submits one-off
// work until stop is called.
func startWorkload(t *testing.T, home *fleet, length time.Duration) *workload {
	t.Helper()
	w := &workload{t: t, home: home, jobs: map[string]expectation{}}
	w.pointAt(home)
	w.putRecurring(length)
	ctx, cancel := context.WithTimeout(t.Context(), length)
	w.cancel = cancel
	w.calls.Go(func() { w.produce(ctx) })
	return w
}

func (w *workload) stop() {
	w.cancel()
	w.calls.Wait()
}

func (w *workload) pointAt(f *fleet) { w.target.Store(f) }

func takes(d time.Duration) map[string]string { return map[string]string{"takes": d.String()} }

// putRecurring creates the scheduled jobs. Their policies skip nothing, so each fire time must run.
func (w *workload) putRecurring(length time.Duration) {
	w.t.Helper()
	first := time.Now().Add(5 * time.Second).UTC().Truncate(2 * time.Second)
	var jobs []core.Job
	for i := range recurringJobs + chains {
		j := core.Job{
			ID: fmt.Sprint("recurring/", i), Handler: "task", Labels: takes(100 * time.Millisecond), Schedule: core.Every(2 * time.Second),
			NotBefore: first, NotAfter: first.Add(length), Overlap: core.OverlapAllow, Misfire: core.Misfire{After: time.Hour},
		}
		want := expectation{atMostOnce: i%3 == 0 && i < recurringJobs}
		if !want.atMostOnce {
			j.Recover = core.RecoverRerun
		}
		for fire := first; !fire.After(j.NotAfter); fire = fire.Add(2 * time.Second) {
			want.fires = append(want.fires, fire)
		}
		if i >= recurringJobs {
			want.downstream = fmt.Sprint("downstream/", i)
			j.OnSuccess = []string{want.downstream}
			jobs = append(jobs, core.Job{ID: want.downstream, Handler: "task", Labels: j.Labels, Schedule: core.Manual(), Recover: core.RecoverRerun})
			w.jobs[want.downstream] = expectation{}
		}
		jobs, w.jobs[j.ID] = append(jobs, j), want
	}
	jobs = append(jobs, w.timingJobs(first, first.Add(length))...)
	store := connect(w.t, w.home.backend)
	defer store.Close()
	putBackdated(w.t, store, jobs)
}

// produce submits ten pieces of one-off work a second until ctx ends.
func (w *workload) produce(ctx context.Context) {
	short, long := takes(100*time.Millisecond), takes(4*nemesisTTL)
	tasks := []core.Task{
		{Labels: short},
		{Labels: short, Group: "narrow", GroupLimit: groupLimit},
		{Labels: short, AtMostOnce: true},
		{Labels: short, Group: "narrow", GroupLimit: groupLimit, AtMostOnce: true},
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		<-tick.C
		switch i % 10 {
		case 0:
			w.calls.Go(func() { w.enqueue(core.Task{Labels: long, AtMostOnce: i%40 == 0}) })
		case 5:
			w.calls.Go(w.putOneOff)
		default:
			w.calls.Go(func() { w.enqueue(tasks[i%len(tasks)]) })
		}
	}
}

// flood enqueues more slow tasks than the fleet has workers.
func (w *workload) flood() {
	var all sync.WaitGroup
	for range fleetSlots * 3 / 2 {
		all.Go(func() { w.enqueue(core.Task{Labels: takes(nemesisTTL)}) })
	}
	all.Wait()
}

func (w *workload) enqueue(task core.Task) { //nolint:gocritic // the task is modified
	task.ID, task.Handler = fmt.Sprint(w.serial.Add(1)), "task"
	w.submit(core.TaskID(task.Handler, task.ID), expectation{atMostOnce: task.AtMostOnce, grouped: task.Group != ""}, func(ctx context.Context) error {
		_, err := w.target.Load().client.Enqueue(ctx, task)
		return err
	})
}

func (w *workload) putOneOff() {
	at := time.Now().Add(2 * time.Second).Truncate(time.Millisecond)
	job := core.Job{ID: fmt.Sprint("one-off/", w.serial.Add(1)), Handler: "task", Labels: takes(100 * time.Millisecond), Schedule: core.At(at)}
	w.submit(job.ID, expectation{atMostOnce: true}, func(ctx context.Context) error { return w.target.Load().client.Put(ctx, job) })
}

// submit tries once to store one-off work. The work must run if the store acknowledged it, and may
// run otherwise.
func (w *workload) submit(id string, want expectation, store func(context.Context) error) { //nolint:gocritic // want is modified
	want.oneOff = true
	want.acknowledged = w.try(store) == nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.jobs[id] = want
}

// hold puts the fleet on hold for the given time, and records when each pod confirmed the hold.
func (w *workload) hold(length time.Duration) {
	w.retry(w.onCurrentFleet(func(ctx context.Context, c *core.Scheduler) error {
		return admin.New(c).Hold(ctx, admintype.Hold{Reason: "nemesis"})
	}))
	confirmed := confirmedHold{since: map[string]time.Time{}}
	begin := time.Now()
	for time.Since(begin) < length {
		_ = w.try(func(ctx context.Context) error { // other faults may hide the pods
			pods, err := w.home.client.Pods(ctx)
			for i := range pods {
				if p := &pods[i]; len(p.Held) > 0 && p.Beat.After(begin) && confirmed.since[p.Name].IsZero() {
					confirmed.since[p.Name] = time.Now()
				}
			}
			return err
		})
		<-time.After(250 * time.Millisecond)
	}
	confirmed.until = time.Now()
	w.retry(w.onCurrentFleet(endHold))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.holds = append(w.holds, confirmed)
}

// endHold returns nil once the fleet's hold has certainly ended. No response of a standby shows
// that, because the old backend may have a hold that the migration will bring along.
func endHold(ctx context.Context, c *core.Scheduler) error {
	migration, err := admin.New(c).Migration(ctx)
	if err != nil {
		return err
	}
	switch err := admin.New(c).EndHold(ctx, ""); {
	case migration != nil && migration.Role == admintype.MigrationStandby:
		return errors.Join(errors.New("a standby cannot end the hold of the old backend"), err)
	case errors.Is(err, core.ErrNotFound): // the response to an earlier attempt was lost
		return nil
	default:
		return err
	}
}

// checkNoHold checks that no hold has outlasted its end.
func (w *workload) checkNoHold() {
	w.t.Helper()
	waitfor.Success(w.t, "the holds are read", func() error {
		m, err := admin.New(w.home.client).Maintenance(w.t.Context())
		if len(m.Holds) > 0 {
			w.t.Errorf("these holds are still in effect: %+v", m.Holds)
		}
		return err
	})
}

// onCurrentFleet returns a call that goes to the fleet that clients use at present.
func (w *workload) onCurrentFleet(f func(context.Context, *core.Scheduler) error) func(context.Context) error {
	return func(ctx context.Context) error { return f(ctx, w.target.Load().client) }
}

// try calls f once, with a timeout.
func (w *workload) try(f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), callTimeout)
	defer cancel()
	return f(ctx)
}

// retry calls f with a timeout until it succeeds or the test ends.
func (w *workload) retry(f func(context.Context) error) {
	w.persist(w.t.Context(), func(context.Context) error { return w.try(f) })
}

// persist calls f until it succeeds or ctx ends.
func (w *workload) persist(ctx context.Context, f func(context.Context) error) {
	for ctx.Err() == nil {
		err := f(ctx)
		if err == nil {
			return
		}
		w.mu.Lock()
		w.failure = err
		w.mu.Unlock()
		<-time.After(500 * time.Millisecond)
	}
}

func (w *workload) lastError() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure
}

// history returns the expectations, and the unsuccessful outcomes that the store has recorded.
func (w *workload) history() *nemesisLog {
	w.t.Helper()
	w.mu.Lock()
	h := &nemesisLog{jobs: maps.Clone(w.jobs), holds: slices.Clone(w.holds)}
	w.mu.Unlock()
	waitfor.Success(w.t, "the incidents are read", func() error {
		h.incidents = nil
		for o, err := range w.home.client.Outcomes(w.t.Context(), core.OutcomeQuery{Brief: true}) {
			if err != nil {
				return err
			}
			h.incidents = append(h.incidents, o)
		}
		return nil
	})
	return h
}
