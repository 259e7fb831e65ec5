package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

const (
	groupLimit = 2
	rateStarts = 10 // each second
)

// A ledger provides the handlers of a workload and records their executions.
type ledger struct {
	ticks   int           // number of plain jobs
	longRun time.Duration // duration of the long run
	from    time.Time     // first fire time
	reruns  bool          // a pod may be presumed dead, so that its runs are repeated

	sessionTTL time.Duration // of the pods; 0 selects the default

	mu       sync.Mutex
	problems []string
	started  map[string]runlog.Run // all attempts, by trigger
	done     map[string]runlog.Run // successful attempts, by the name of their work, which may have several triggers
	accepted map[string]time.Time  // when the Enqueue of each task succeeded
	tokens   map[string]uint64     // latest fencing token of each job and of the lock
	fleets   map[time.Time]string  // fleet that ran each fire time of the every-pod job
	starts   map[string]time.Time  // when the handler of each rate-limited task began, by trigger
	reported map[string]time.Time  // when a pod reported the start of each task; nil in virtual time
	polled   time.Time             // when the latest run of the polling job ended
	inGroup  int
	inLock   int
	worst    time.Duration // lateness of the plain jobs
}

func newLedger(ticks int, longRun time.Duration) *ledger {
	return &ledger{
		ticks: ticks, longRun: longRun, from: time.Now().Add(4 * time.Second).Truncate(time.Second),
		started: map[string]runlog.Run{}, done: map[string]runlog.Run{}, accepted: map[string]time.Time{}, tokens: map[string]uint64{}, fleets: map[time.Time]string{},
		starts: map[string]time.Time{},
	}
}

// jobs returns the workload. No policy skips a fire time, so each must run.
func (l *ledger) jobs() []core.Job {
	each := func(id, handler string, change func(*core.Job)) core.Job {
		j := core.Job{
			ID: id, Handler: handler, Schedule: core.Every(time.Second), NotBefore: l.from, Recover: core.RecoverRerun,
			Overlap: core.OverlapAllow, Misfire: core.Misfire{After: time.Hour},
		}
		change(&j)
		return j
	}
	jobs := []core.Job{
		each("up", "plain", func(j *core.Job) { j.OnSuccess = []string{"down", "a-down"} }),
		{ID: "down", Handler: "down", Schedule: core.Manual(), Recover: core.RecoverRerun},
		{ID: "a-down", Handler: "down", Schedule: core.Manual(), Recover: core.RecoverRerun},
		each("retry", "retry", func(j *core.Job) { j.Retry = core.Retry{Max: 3, Delay: 1500 * time.Millisecond} }),
		each("overlapping", "slow", func(*core.Job) {}),
		{ID: "long", Handler: "long", Schedule: core.At(l.from), Group: "pool", GroupLimit: groupLimit, Recover: core.RecoverRerun, Misfire: core.Misfire{After: time.Hour}},
		{ID: "everywhere", Handler: "everywhere", Schedule: core.Every(time.Second), EveryPod: "all"},
	}
	jobs = append(jobs, each("union", "plain", func(j *core.Job) { j.Schedule = everySecondInParts() }))
	jobs = append(jobs, l.timingJobs()...)
	for i := range 3 {
		jobs = append(jobs,
			each(fmt.Sprint("grouped-", i), "grouped", func(j *core.Job) { j.Group, j.GroupLimit = "pool", groupLimit }),
			each(fmt.Sprint("locking-", i), "locking", func(j *core.Job) { j.Payload = core.JSON(time.Duration(i) * time.Second) }))
	}
	for i := range l.ticks {
		jobs = append(jobs, each(fmt.Sprint("tick-", i), "plain", func(*core.Job) {}))
	}
	return jobs
}

func (l *ledger) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *ledger) failf(format string, args ...any) {
	l.problems = append(l.problems, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// register adds the handlers to a pod of the named fleet.
func (l *ledger) register(s *core.Scheduler, fleet string) {
	handle := func(name string, h func(context.Context, core.Run) (string, error)) {
		s.Handle(name, func(ctx context.Context, r core.Run) error {
			attempt := l.begin(&r)
			name, err := h(ctx, r)
			if err == nil {
				l.locked(func() {
					attempt.Ended = time.Now()
					l.done[name] = l.done[name].With(attempt)
				})
			}
			return err
		})
	}
	handle("plain", func(_ context.Context, r core.Run) (string, error) {
		l.locked(func() { l.worst = max(l.worst, time.Since(r.Fire)) })
		return r.String(), nil
	})
	handle("poll", l.poll)
	handle("extract", func(_ context.Context, r core.Run) (string, error) { return r.Job, nil })
	handle("report", l.report)
	handle("down", func(_ context.Context, r core.Run) (string, error) { return r.Job + " after " + r.After.String(), nil })
	handle("retry", func(_ context.Context, r core.Run) (string, error) {
		if r.Attempt == 1 {
			return "", errors.New("the first attempt fails")
		}
		return r.String(), nil
	})
	handle("slow", func(ctx context.Context, r core.Run) (string, error) {
		return r.String(), pause(ctx, 1500*time.Millisecond)
	})
	handle("grouped", func(ctx context.Context, r core.Run) (string, error) {
		return r.String(), l.useGroup(ctx, 50*time.Millisecond)
	})
	handle("long", func(ctx context.Context, _ core.Run) (string, error) { return "long", l.useGroup(ctx, l.longRun) })
	handle("locking", func(ctx context.Context, r core.Run) (string, error) {
		var delay time.Duration // keeps runs in the old fleet after other jobs have moved
		if err := r.Payload.Decode(&delay); err != nil {
			return "", err
		}
		time.Sleep(delay)
		return r.String(), l.useLock(ctx, s)
	})
	handle("task", func(_ context.Context, r core.Run) (name string, err error) {
		if r.Labels["rated"] != "" {
			l.locked(func() { l.starts[r.String()] = time.Now() })
		}
		err = r.Payload.Decode(&name)
		return name, err
	})
	s.Handle("everywhere", func(_ context.Context, r core.Run) error {
		l.locked(func() {
			fire := r.Fire.Truncate(time.Second)
			if !r.Nominal.IsZero() {
				fire = r.Nominal
			}
			if other := l.fleets[fire]; other != "" && other != fleet {
				l.failf("twice: the every-pod job ran in both fleets for %v", fire)
			}
			l.fleets[fire] = fleet
		})
		return nil
	})
}

// observe records when a pod started a task.
func (l *ledger) observe(ev core.Event) {
	if l.reported != nil && ev.Kind == core.EventStarted && ev.Handler == "task" {
		l.locked(func() { l.reported[ev.Trigger.String()] = ev.Time })
	}
}

// checkRate checks every window of the rate limit. In real time it uses the start times that the pods
// reported, because a descheduled handler would read the clock late and shorten the next window.
func (l *ledger) checkRate() {
	var starts []time.Time
	for trigger, at := range l.starts {
		if l.reported != nil {
			at = l.reported[trigger]
		}
		if !at.IsZero() { // the event of the latest start may not have arrived yet
			starts = append(starts, at)
		}
	}
	slices.SortFunc(starts, time.Time.Compare)
	if len(starts) < len(l.starts)-rateStarts {
		l.failf("rate: the pods reported only %d of %d starts", len(starts), len(l.starts))
	}
	for i := rateStarts; i < len(starts); i++ {
		if gap := starts[i].Sub(starts[i-rateStarts]); gap < 990*time.Millisecond {
			l.failf("rate: %d starts within %v at %v", rateStarts+1, gap, starts[i].Format("15:04:05.000"))
		}
	}
}

func (l *ledger) begin(r *core.Run) *runlog.Attempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	attempt := &runlog.Attempt{Pod: r.Pod, Time: time.Now(), Trigger: r.Trigger, Attempt: r.Attempt, Token: r.Token}
	l.started[r.String()] = l.started[r.String()].With(attempt)
	l.checkRepeats(l.started[r.String()], runlog.AnyRerun)
	if r.Handler == "down" { // these runs never overlap
		l.checkToken(r.Job, r.Token)
	}
	return attempt
}

func (l *ledger) checkRepeats(run runlog.Run, rule runlog.RerunRule) {
	for _, problem := range run.Repeats(rule) {
		l.failf("twice: %s", problem)
	}
}

func (l *ledger) checkToken(name string, token uint64) {
	if token <= l.tokens[name] && !l.reruns {
		l.failf("token: %s got %d after %d", name, token, l.tokens[name])
	}
	l.tokens[name] = token
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func (l *ledger) useGroup(ctx context.Context, d time.Duration) error {
	l.locked(func() {
		if l.inGroup++; l.inGroup > groupLimit && !l.reruns {
			l.failf("group: %d runs at once", l.inGroup)
		}
	})
	defer l.locked(func() { l.inGroup-- })
	return pause(ctx, d)
}

func (l *ledger) useLock(ctx context.Context, s *core.Scheduler) error {
	lock, err := s.Lock(ctx, "shared")
	for ; err != nil; lock, err = s.Lock(ctx, "shared") { // the store's faults reach the handler
		if errors.Is(err, core.ErrMigrated) && !l.reruns {
			l.locked(func() { l.failf("lock: a live run lost access to its lock: %v", err) })
		}
		if errors.Is(err, core.ErrMigrated) || pause(ctx, 100*time.Millisecond) != nil {
			return core.ErrInterrupted
		}
	}
	l.locked(func() {
		if l.inLock++; l.inLock > 1 && !l.reruns {
			l.failf("lock: %d holders at once", l.inLock)
		}
		l.checkToken("the lock", lock.Token())
	})
	time.Sleep(120 * time.Millisecond)
	l.locked(func() { l.inLock-- })
	for err = lock.Unlock(ctx); err != nil && !errors.Is(err, core.ErrFenced) && pause(ctx, 100*time.Millisecond) == nil; {
		err = lock.Unlock(ctx)
	}
	return nil
}

// enqueue enqueues tasks through s until ctx ends. Every fleet uses the same IDs for its named tasks,
// each of which must still run only once.
func (l *ledger) enqueue(ctx context.Context, s *core.Scheduler, fleet string) {
	for i := 0; pause(ctx, 200*time.Millisecond) == nil; i++ {
		name, task := fmt.Sprint(fleet, "-task-", i), core.Task{Handler: "task"}
		switch i % 3 {
		case 0:
			name = fmt.Sprint("named-", i)
			task.ID, task.At = name, time.Now().Add(time.Duration(i%4)*time.Second)
		case 1:
			task.Group, task.GroupRate, task.Labels = "api", core.Rate{Starts: rateStarts, Per: time.Second}, map[string]string{"rated": "yes"}
		default:
			task.Retention = time.Minute
		}
		task.Payload = core.JSON(name)
		if _, err := s.Enqueue(ctx, task); err == nil {
			l.locked(func() { l.accepted[name] = time.Now() })
		}
	}
}

// missing returns the work that was due by the given time and has not been done.
func (l *ledger) missing(until time.Time) (names []string) {
	want := []string{"long", "report"}
	for _, j := range l.jobs() {
		for fire := l.from; !j.NotBefore.IsZero() && !fire.After(until); fire = fire.Add(time.Second) {
			trigger := core.Trigger{Job: j.ID, Fire: fire.UTC()}.String()
			want = append(want, trigger)
			for _, down := range j.OnSuccess {
				want = append(want, down+" after "+trigger)
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.polled.Before(until) {
		want = append(want, "the next poll")
	}
	for name, at := range l.accepted {
		if !at.After(until) {
			want = append(want, name)
		}
	}
	return slices.DeleteFunc(want, func(name string) bool { return l.done[name].Finished() })
}

// check waits for the work that is due by now, and returns all violations.
func (l *ledger) check(patience time.Duration) error {
	until := time.Now()
	for time.Since(until) < patience && len(l.missing(until)) > 0 {
		time.Sleep(500 * time.Millisecond)
	}
	missing := l.missing(until)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(missing) > 0 {
		l.failf("missing: %d runs, such as %s", len(missing), missing[:min(len(missing), 5)])
	}
	if !l.reruns {
		for _, run := range l.done {
			l.checkRepeats(run, runlog.AtMostOnce)
		}
		l.checkRate()
	}
	if len(l.problems) > 0 {
		return errors.New(strings.Join(l.problems[:min(len(l.problems), 10)], "\n"))
	}
	return nil
}
