package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// TestScripts runs the scripts in testdata, which specify the plan. A block has one command on each
// line. After the block, the pod runs one round of its event loop, and prints one line for each batch
// and the time to wake, if there is one. Times are milliseconds since the start.
//
//	pod workers= [queues=(…)]           start a pod
//	job NAME [due=] [priority=] [queue=] [slot|early|chore|receiver=]
//	                                    give a job its place in the order
//	timer NAME at= [flexible]           set a job's timer
//	remove NAME                         clear its timer and its place
//	task NAME [priority=] [loaded]      add a task to its lane; a loaded task has reserved a worker
//	finish NAME [took=]                 end a run, which has taken a second by default
//	job|timer|task|finish … copies=     do so several times; the copies share the name
//	reserve NAME for=write|listing|request|slot [from=] [until=] [task]
//	                                    reserve a worker, by default until the response deadline
//	release NAME for=                   end that reservation
//	conditions [stalled] [cpu-bound] [suspended] [paused-until=]
//	commits ms=                         observe a series of commits with that latency
//	budget [ahead]                      print how many runs the write of a job may claim
//	wait ms=                            let time pass
//	rewind ms=                          step the store's time back
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, new(script).run)
	})
}

// start is the time at which every test begins.
var start = clock.Reading{Mono: 1500 * time.Second, Store: 20_000 * clock.Day}

func later(now clock.Reading, by clock.Micros) clock.Reading {
	return clock.Reading{Mono: now.Mono + by.Duration(), Store: now.Store + by}
}

// A job is a held job or a task.
type job struct {
	name  string
	entry Entry
	spec  jobdef.Spec
	need  Need
	due   clock.Micros

	isTask   bool
	loadedAt time.Duration
}

func newJob(name string) *job {
	j := &job{name: name}
	j.entry.Job = j
	j.spec.ID = name
	return j
}

func (j *job) claimEarly() {
	j.need = EarlyAllowance
	j.spec.Claim = jobtype.ClaimAhead
}

func (j *job) deliverTo(receiver string) {
	j.need = Receiver
	j.spec.ID = jobdef.MonitoringPrefix + "notify:" + j.name
	j.spec.Handler = receiver
	j.spec.Schedule = jobtype.Schedule(schedule.At(start.Store.Time()))
}

// A testPod uses a plan as the event loop does. It implements Tasks.
type testPod struct {
	plan       *Plan
	now        clock.Reading
	conditions Conditions

	inLane, loaded []*job // tasks
	runs           []*job
}

func (p *testPod) open(workers int, queues []string) {
	p.now = start
	p.plan = New(Config{Workers: workers, TaskWorkers: workers, Queues: queues}, p)
	p.plan.Advance(p.now)
}

func (p *testPod) Reserved() int { return len(p.loaded) }

func (p *testPod) Workers() int {
	return len(p.loaded) + count(p.runs, func(j *job) bool { return j.isTask })
}

func (p *testPod) Loaded() (priority int, since time.Duration, ok bool) {
	if len(p.loaded) == 0 {
		return 0, 0, false
	}
	return p.loaded[0].spec.Priority, p.loaded[0].loadedAt, true
}

func count[T any](items []T, match func(T) bool) (n int) {
	for _, item := range items {
		if match(item) {
			n++
		}
	}
	return n
}

func (p *testPod) pass(by clock.Micros) {
	p.now = later(p.now, by)
	p.plan.Advance(p.now)
}

func (p *testPod) rewind(back clock.Micros) {
	p.now.Store -= back
	p.plan.Rewind(back)
	p.plan.Advance(p.now)
}

func (p *testPod) load(task *job) {
	task.loadedAt = p.now.Mono
	p.loaded = append(p.loaded, task)
}

// serveLanes loads the tasks for which the plan has workers.
func (p *testPod) serveLanes() {
	free, above := p.plan.WorkersForTasks()
	for len(p.inLane) > 0 && len(p.loaded) < free && p.inLane[0].spec.Priority > above {
		p.load(p.inLane[0])
		p.inLane = p.inLane[1:]
	}
}

// fill carries out the actions of one batch. It passes each action to observe first.
func (p *testPod) fill(observe func(Action, *job)) {
	for batch := (Batch{}); ; {
		action, _ := p.plan.Next(&batch)
		if action.Kind == None {
			return
		}
		j, _ := action.Job.(*job)
		if j == nil {
			j = p.loaded[0]
		}
		observe(action, j)
		p.plan.Take(&action)

		if j.isTask {
			p.loaded = p.loaded[1:]
		}
		if action.Kind == PreemptTask {
			p.inLane = append(p.inLane, j)
			continue
		}
		batch.Size++
		if action.Kind == Write || j.need == Nothing {
			continue
		}
		if !j.isTask {
			p.plan.NoteClaim(&j.spec, j.due)
		}
		run := &job{name: j.name, spec: j.spec, need: j.need, due: j.due, isTask: j.isTask}
		p.plan.Occupy(&run.spec, run.due)
		p.runs = append(p.runs, run)
	}
}

func (p *testPod) finish(i int, took time.Duration) {
	p.plan.Vacate(&p.runs[i].spec, p.runs[i].due)
	p.plan.ObserveFinish(took)
	p.runs = slices.Delete(p.runs, i, i+1)
}

type script struct {
	testPod

	jobs map[string]*job
	log  []string
}

func (s *script) logf(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	s.log = nil
	s.apply(t, d)
	for line := range strings.Lines(d.Input) {
		cmd, args, err := datadriven.ParseLine(strings.TrimSpace(line))
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		s.apply(t, &datadriven.TestData{Pos: d.Pos, Cmd: cmd, CmdArgs: args})
	}
	s.round()
	return strings.Join(s.log, "\n")
}

func (s *script) round() {
	for owner := range s.plan.Expire {
		s.logf("reservation of %s expires", owner.(*job).name)
	}
	s.plan.Prepare(s.conditions)
	for {
		var batch []string
		s.serveLanes()
		s.fill(func(action Action, j *job) {
			verb := [...]string{Write: "write", Claim: "claim", ClaimTask: "claim task", PreemptTask: "preempt"}[action.Kind]
			batch = append(batch, verb+" "+j.name)
		})
		if len(batch) == 0 {
			break
		}
		s.logf("%s", summarize(batch))
	}
	if _, wake := s.plan.Next(&Batch{}); wake != clock.Never {
		s.logf("wake at %g", math.Round(float64(wake-start.Store)/100)/10) // rounded to 0.1 ms
	}
}

// summarize joins the actions of a batch, and replaces repetitions with their number.
func summarize(batch []string) string {
	var parts []string
	for i, n := 0, 1; i < len(batch); i, n = i+n, 1 {
		for i+n < len(batch) && batch[i+n] == batch[i] {
			n++
		}
		parts = append(parts, strings.TrimSuffix(fmt.Sprintf("%s x%d", batch[i], n), " x1"))
	}
	return strings.Join(parts, ", ")
}

func argument[T any](t *testing.T, d *datadriven.TestData, name string) (value T) {
	t.Helper()
	d.MaybeScanArgs(t, name, &value)
	return value
}

func millis(t *testing.T, d *datadriven.TestData, name string) clock.Micros {
	t.Helper()
	return clock.Micros(argument[int](t, d, name)) * clock.Millisecond
}

func (s *script) apply(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	switch d.Cmd {
	case "pod":
		*s = script{jobs: map[string]*job{}}
		s.open(argument[int](t, d, "workers"), argument[[]string](t, d, "queues"))
	case "conditions":
		s.conditions = Conditions{Stalled: d.HasArg("stalled"), CPUBound: d.HasArg("cpu-bound")}
		if d.HasArg("suspended") {
			s.conditions.ClaimsFrom = clock.Never
		} else if d.HasArg("paused-until") {
			s.conditions.ClaimsFrom = start.Store + millis(t, d, "paused-until")
		}
	case "commits":
		for range 300 { // until the moving average has converged
			s.plan.ObserveCommit(millis(t, d, "ms").Duration())
		}
	case "budget":
		s.plan.Prepare(s.conditions)
		s.logf("budget %d", s.plan.Budget(&newJob("writer").spec, d.HasArg("ahead")))
	case "wait":
		s.pass(millis(t, d, "ms"))
	case "rewind":
		s.rewind(millis(t, d, "ms"))
	default:
		name := d.CmdArgs[0].Key
		for i := range max(1, argument[int](t, d, "copies")) {
			key := fmt.Sprint(name, "#", i)
			if s.jobs[key] == nil {
				s.jobs[key] = newJob(name)
			}
			s.applyToJob(t, d, s.jobs[key])
		}
	}
}

var reasons = map[string]Reason{"write": ForWrite, "listing": ForListing, "request": ForSlotRequest, "slot": ForSlot}

func (s *script) applyToJob(t *testing.T, d *datadriven.TestData, j *job) {
	t.Helper()
	switch d.Cmd {
	case "job":
		j.due = start.Store + millis(t, d, "due")
		j.spec.Priority = argument[int](t, d, "priority")
		j.spec.Queue = argument[string](t, d, "queue")
		switch {
		case d.HasArg("slot"):
			j.need = WorkerForSlot
		case d.HasArg("early"):
			j.claimEarly()
		case d.HasArg("chore"):
			j.need = Nothing
		case d.HasArg("receiver"):
			j.deliverTo(argument[string](t, d, "receiver"))
		}
		s.plan.Wait(&j.entry, &j.spec, j.need, j.due)
	case "timer":
		if at := start.Store + millis(t, d, "at"); d.HasArg("flexible") {
			s.plan.SetFlexibleTimer(&j.entry, at)
		} else {
			s.plan.SetTimer(&j.entry, at)
		}
	case "remove":
		s.plan.Remove(&j.entry)
	case "task":
		j.isTask = true
		j.spec.Priority = argument[int](t, d, "priority")
		if d.HasArg("loaded") {
			s.load(j)
		} else {
			s.inLane = append(s.inLane, j)
		}
	case "finish":
		i := slices.IndexFunc(s.runs, func(run *job) bool { return run.name == j.name })
		if i < 0 {
			d.Fatalf(t, "%s is not running", j.name)
		}
		s.finish(i, cmp.Or(millis(t, d, "took"), clock.Second).Duration())
	case "reserve":
		r := Reservation{Reason: reasons[argument[string](t, d, "for")], Turn: d.HasArg("task")}
		r.From, r.Until = start.Store+millis(t, d, "from"), s.plan.ResponseDeadline()
		if d.HasArg("until") {
			r.Until = start.Store + millis(t, d, "until")
		}
		if !s.plan.Reserve(&j.entry, r) {
			s.logf("reservation of %s is refused", j.name)
		}
	case "release":
		s.plan.Release(&j.entry, reasons[argument[string](t, d, "for")])
	default:
		d.Fatalf(t, "unknown command %q", d.Cmd)
	}
}
