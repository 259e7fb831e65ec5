package admission_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

const (
	scriptStart = 20_000 * clock.Day
	self        = "a"
	handler     = "work"
	queue       = "default"
)

// A script holds the state of the pod "a".
type script struct {
	controller *admission.Controller
	now        clock.Reading
	peers      map[string]*fleet.Peer
	running    map[string]*scriptAttempt
	status     *admission.Status
	log        []string
}

type scriptAttempt struct {
	admission.Attempt

	claimed time.Duration
}

// TestScripts runs the scripts in testdata, which specify admission. Each command also prints the pod's
// status if that has changed.
//
//	pod workers=                 start the pod "a" without peers
//	peer NAME [failing] [busy] [stalled] [isolating] [stuck=(TASK…)] [group=]
//	                             add or replace another pod; group is that of its stuck handlers
//	stop NAME                    remove another pod
//	queue rated|unrated          give the queue a rate, or remove it
//	stuck [tasks=(TASK…)] [group=]
//	                             set the pod's own stuck handlers
//	admit TASK [n=] ATTEMPT      print the verdict
//	start TASK [n=] ATTEMPT      the same, and claim the attempt if it may start
//	fail TASK, succeed TASK      end the attempts that start has claimed
//	wait DURATION                let time pass
//
// n makes several tasks, whose names end in a number. ATTEMPT consists of these options:
//
//	group= limit= [rate]         the task's group
//	retries=                     the retry policy; the default is 3
//	failed-on=(POD…)             earlier attempts that have failed
//	crashes=                     earlier attempts that were lost, before those that have failed
//	waited=                      how long the pod has left the attempt to the others
//	offered                      another pod owns the task
//	deadline=                    the time until the task's deadline
//	job [job-failed] [skip-in=]  a fire time of a job, which may be about to be skipped as a misfire
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &script{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.log = nil
			s.apply(t, d)
			s.advance()
			s.printStatus()
			return strings.Join(s.log, "\n")
		})
	})
}

func argument[T any](t *testing.T, d *datadriven.TestData, name string) (value T) {
	t.Helper()
	d.MaybeScanArgs(t, name, &value)
	return value
}

func (s *script) apply(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	switch name := d.CmdArgs[0].Key; d.Cmd {
	case "pod":
		*s = script{now: clock.Reading{Store: scriptStart, Mono: time.Hour}, peers: map[string]*fleet.Peer{}, running: map[string]*scriptAttempt{}}
		s.controller = admission.New(admission.Workers{Total: argument[int](t, d, "workers")})
		s.status = s.controller.Status()
		s.setView()
	case "peer":
		s.peers[name] = newPeer(t, d, name)
		s.setView()
	case "stop":
		delete(s.peers, name)
		s.setView()
	case "queue":
		s.controller.SetQueueRate(queue, name == "rated")
	case "stuck":
		s.controller.SetStuck(new(newStuck(argument[[]string](t, d, "tasks"), argument[string](t, d, "group"))))
	case "admit", "start":
		s.admit(t, d, name)
	case "fail", "succeed":
		s.finish(t, d, name)
	case "wait":
		duration, err := time.ParseDuration(name)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		s.now.Mono += duration
		s.now.Store += clock.FromDuration(duration)
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
}

func newStuck(tasks []string, group string) (stuck fleet.Stuck) {
	for _, task := range tasks {
		stuck.Handlers++
		stuck.Jobs = stuck.Jobs.Add(handler + "~" + task)
		if group != "" {
			stuck.Groups = stuck.Groups.Add(group)
		}
	}
	return stuck
}

func newPeer(t *testing.T, d *datadriven.TestData, name string) *fleet.Peer {
	t.Helper()
	peer := &fleet.Peer{Status: fleet.Info{
		Queues: []string{queue}, Handlers: []string{handler}, Free: 1,
		Backlog: d.HasArg("busy") || d.HasArg("stalled"), Isolating: d.HasArg("isolating"),
		Stuck: newStuck(argument[[]string](t, d, "stuck"), argument[string](t, d, "group")),
	}}
	peer.ID = name
	if d.HasArg("busy") {
		peer.Status.Flows = map[string]fleet.Flow{queue: {Started: 1}}
	}
	if d.HasArg("failing") {
		peer.Status.Failures = []fleet.Failure{{Queue: queue, Handler: handler}}
	}
	return peer
}

func (s *script) setView() {
	peers := slices.Collect(maps.Values(s.peers))
	s.controller.SetView(&fleet.View{All: peers, Eligible: peers}, self)
}

func (s *script) newAttempt(t *testing.T, d *datadriven.TestData, name string) *scriptAttempt {
	t.Helper()
	job := jobdef.Job{
		ID: handler + "~" + name, Handler: handler, Schedule: jobtype.Schedule(schedule.At(s.now.Store.Time())), Retry: jobtype.Retry{Max: 3},
		Group: argument[string](t, d, "group"), GroupLimit: argument[int](t, d, "limit"),
	}
	d.MaybeScanArgs(t, "retries", &job.Retry.Max)
	if d.HasArg("rate") {
		job.GroupRate = jobtype.Rate{Starts: 1, Per: time.Second}
	}
	if d.HasArg("deadline") {
		job.Deadline = s.now.Store.Time().Add(argument[time.Duration](t, d, "deadline"))
	}
	attempt := admission.Attempt{Waited: argument[time.Duration](t, d, "waited"), JobFailed: d.HasArg("job-failed"), Offered: d.HasArg("offered")}
	if d.HasArg("job") {
		job.ID = name
		job.Schedule = jobtype.Schedule(schedule.Every(time.Minute))
		attempt.Due = s.now.Store
	}
	if d.HasArg("skip-in") {
		job.Misfire = jobtype.Misfire{Mode: jobtype.MisfireSkip, After: argument[time.Duration](t, d, "skip-in")}
	}
	attempt.Spec = jobdef.NewSpec(job, 1)

	run := &step.Run{Takeovers: argument[int](t, d, "crashes")}
	for range run.Takeovers {
		run.PastAttempts = append(run.PastAttempts, step.PastAttempt{Kind: jobtype.Lost})
	}
	for _, session := range argument[[]string](t, d, "failed-on") {
		run.PastAttempts = append(run.PastAttempts, step.PastAttempt{Kind: jobtype.Failed, Session: session})
	}
	run.Attempt = len(run.PastAttempts) + 1
	attempt.Run = run
	return &scriptAttempt{Attempt: attempt}
}

func (s *script) admit(t *testing.T, d *datadriven.TestData, name string) {
	t.Helper()
	names := []string{name}
	if n := argument[int](t, d, "n"); n > 0 {
		names = nil
		for i := range n {
			names = append(names, fmt.Sprint(name, i))
		}
	}

	counts := map[string]int{}
	for _, name := range names {
		a := s.newAttempt(t, d, name)
		verdict := s.controller.Admit(&a.Attempt, s.now)
		text := []string{"start", "prefer another pod", "wait: ejected", "wait: stuck handlers", "wait: suspects"}[verdict]
		if verdict == admission.Start && s.controller.NeedsIsolation(a.Spec, a.Run) {
			text += " in isolation"
		}
		counts[text]++
		if verdict == admission.Start && d.Cmd == "start" {
			a.claimed = s.now.Mono
			a.Run.Claim = self + "." + name
			a.Run.At = s.now.Store
			s.controller.Claimed(a.Spec, a.Run, s.now)
			s.running[name] = a
		}
	}
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		if len(names) > 1 {
			text = fmt.Sprint(counts[text], " ", text)
		}
		s.log = append(s.log, text)
	}
}

func (s *script) finish(t *testing.T, d *datadriven.TestData, name string) {
	t.Helper()
	before := len(s.running)
	for key, a := range s.running {
		if key != name && strings.TrimRight(key, "0123456789") != name {
			continue
		}
		delete(s.running, key)
		if d.Cmd == "fail" {
			s.controller.Failed(&a.Attempt, a.claimed, s.now)
		} else {
			s.controller.Succeeded(a.Spec, a.claimed, s.now)
		}
	}
	if len(s.running) == before {
		d.Fatalf(t, "%s is not running", name)
	}
}

// advance does what the event loop does whenever it wakes. The new view makes Advance act at once.
func (s *script) advance() {
	s.setView()
	s.controller.SetSuspects(func(yield func(*step.Run) bool) {
		for _, a := range s.running {
			if !yield(a.Run) {
				return
			}
		}
	}, s.now)
	s.controller.Advance(s.now, func(yield func(*jobdef.Spec, time.Duration) bool) {
		for _, a := range s.running {
			if !yield(a.Spec, a.claimed) {
				return
			}
		}
	})
}

func (s *script) printStatus() {
	status := s.controller.Status()
	if status == s.status {
		return
	}
	s.status = status
	text := "healthy"
	for _, failure := range status.Failures {
		switch {
		case failure.Trial:
			text = "ejected, but owns its share for a trial"
		case failure.Ejected != 0:
			text = "ejected"
		default:
			text = "failing"
		}
	}
	if len(status.Suspects) > 0 {
		text += ", suspects wait"
	}
	s.log = append(s.log, "status: "+text)
}
