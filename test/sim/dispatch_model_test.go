//go:build belfrysim

package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A dispatchModel knows only the clients' calls, the handlers' calls and the injected faults. Where
// those leave the stored state open, it accepts every possibility.
type dispatchModel struct {
	*dispatchConfig
	dispatchHistory

	tasks map[string]*modelTask // by job ID
	open  []*modelTask          // the unfinished tasks
	lanes map[string]*modelLane
	live  []*modelPod          // the latest process of each pod
	holds map[string]time.Time // when Hold returned, by queue; zero while a call is in flight

	overrides   []*modelOverride
	queueStarts map[string]startTimes

	jobs        map[string]*modelJob // by ID
	groupedJobs []*modelJob

	crashes        int
	stalledUntil   time.Time
	blockedUntil   time.Time // no progress is required before this time
	disturbedUntil time.Time // the loose bound applies to waits that begin before this time
	ejectedUntil   time.Time // the same, because of an ejection
	crowdedUntil   time.Time // the same for crowdedBound
	lastStart      time.Time
	lastBurstStart time.Time
	longestIdle    time.Duration
	longestJobIdle time.Duration
}

// A modelLane is a group, or the tasks without a group that have one queue, handler and priority.
// A job without a group has a lane of its own.
type modelLane struct {
	name     string
	template core.Task
	open     []*modelTask
	slots    occupancy
	starts   startTimes
	previous *modelTask // the task that started last
}

type modelTask struct {
	core.Task

	lane *modelLane

	// These fields script the handler.
	duration time.Duration
	failures int  // number of attempts that have yet to fail
	doomed   bool // the task fails for good

	place    taskPlace
	revision int  // of the latest debounced payload
	inUse    bool // a client is working on the task, so the others leave it alone
	unsure   bool // a call is in flight that creates, moves or removes the task

	attempts    int
	running     bool
	finished    bool
	cancelled   bool
	interrupted bool // a crash may have lost an attempt
	mayRepeat   bool // a crash may have lost the latest attempt
	lastPod     *modelPod
	started     time.Time
	ended       time.Time
	retryAt     time.Time // latest end of the retry delay
	failedOn    []string
	waits       []taskWait // by pod
}

func (t *modelTask) jobID() string { return core.TaskID(t.Handler, t.ID) }

// A modelPod is one process of a pod.
type modelPod struct {
	podConfig

	index   int
	serving bool
	dead    chan struct{}
	kill    func()
	drain   func() // blocks until the pod has stopped

	all, tasks occupancy
	freeSince  time.Time // since when the pod has had a worker for a job; zero if it has none
	keptAt     time.Time // the latest time at which mayKeepAfterJobMiss was true
	byQueue    map[string]*occupancy
	streaks    map[taskClass]failureStreak
	missed     map[*modelLane]time.Time // see noteMissedSlot
}

// An occupancy counts the handlers that use a limited resource.
type occupancy struct {
	running  int
	releases []time.Time // when the engine must have noticed the end of each recent handler
}

func (o *occupancy) release(turnover time.Duration) {
	o.running--
	o.releases = append(o.releases, time.Now().Add(turnover))
}

// used includes the handlers that have just returned, because their successors may be starting.
func (o *occupancy) used(now time.Time) int {
	for len(o.releases) > 0 && o.releases[0].Before(now) {
		o.releases = o.releases[1:]
	}
	return o.running + len(o.releases)
}

// expect records that the task must run.
func (m *dispatchModel) expect(t *modelTask) {
	t.finished = false
	if !slices.Contains(t.lane.open, t) {
		clear(t.waits)
		m.open = append(m.open, t)
		t.lane.open = append(t.lane.open, t)
	}
}

func (m *dispatchModel) finish(t *modelTask) {
	t.finished = true
	same := func(other *modelTask) bool { return other == t }
	m.open = slices.DeleteFunc(m.open, same)
	t.lane.open = slices.DeleteFunc(t.lane.open, same)
}

// begin checks and records the start of an attempt.
func (m *dispatchModel) begin(t *modelTask, p *modelPod) {
	m.checkMayStart(t)
	m.checkOrder(t)
	m.checkFairness(t, p)
	if t.mayRepeat && !t.cancelled {
		m.expect(t)
	}
	m.lastStart = time.Now()
	t.attempts++
	t.running = true
	t.mayRepeat = false
	t.lastPod = p
	t.started = m.lastStart
	t.retryAt = time.Time{}
	t.lane.starts = append(t.lane.starts, t.started)
	m.queueStarts[t.Queue] = append(m.queueStarts[t.Queue], t.started)
	t.lane.previous = t
	delete(p.missed, t.lane)
	for _, o := range t.resources(p) {
		o.running++
	}
	m.checkLimits(t, p)
}

func (t *modelTask) resources(p *modelPod) []*occupancy {
	return []*occupancy{&p.all, &p.tasks, p.byQueue[t.Queue], &t.lane.slots}
}

// end records the result of an attempt that received the given revision of the payload.
func (m *dispatchModel) end(t *modelTask, p *modelPod, revision int, err error) {
	t.running = false
	t.ended = time.Now()
	for _, o := range t.resources(p) {
		o.release(m.turnover())
	}
	p.noteResult(t, err)
	if err != nil {
		t.failedOn = append(t.failedOn, p.name)
	}

	switch {
	case errors.Is(err, errCrashed):
	case revision < t.revision:
		m.placeDebounced(t)
	case err == nil, t.doomed:
		m.finish(t)
	default:
		t.retryAt = t.ended.Add(t.Retry.Delay * 11 / 10) // with the default jitter
	}
}

// inFlight returns how long a claim or a result may currently take between a pod and the store.
func (m *dispatchModel) inFlight() time.Duration {
	bound := 10*m.roundTrip() + 50*time.Millisecond
	if time.Since(m.stalledUntil) < recoveryTime {
		bound += longestStall
	}
	return bound
}
