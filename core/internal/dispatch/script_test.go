package dispatch_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// scriptStart is the store's time at the start of a script.
const scriptStart = 20_000 * clock.Day

// A script holds the state of one pod.
type script struct {
	scriptHost

	now      clock.Reading
	workers  int
	running  map[string]*dispatch.Task
	declined string // the key of a task that the pod does not admit
	passesOn bool
	earlier  map[string]dispatch.Observation

	delayed  string         // the key of a task whose next claim gets no response
	claiming *dispatch.Task // that task, once its claim is in flight
}

// TestScripts runs the scripts in testdata, which specify the dispatcher. Each command prints what
// the pod does until it has nothing left to do. Times are milliseconds since the start.
//
//	pod workers= [peers=(…)] [guest]    start a pod, which owns all lanes or, as a guest, none
//	put TASK [at=] [rank=] [group=] [limit=] [ordered] [priority=] [lost]
//	                                    store a task; with lost, the pod gets no notification
//	remove TASK [lost]                  end a task elsewhere
//	put|remove TASK copies= …           do the same for TASK-0000, TASK-0001 and so on
//	finish TASK [retry=]                end an attempt, and schedule a retry if a time is given
//	offer TASK [urgent] [to=]           receive an offer from the pod "owner"
//	scan TASK [stale]                   find the task's record, or its previous version, in a scan
//	miss TASK                           omit a task from the next page, as if it were committed during the read
//	decline TASK [pass-on]              never admit a task; with pass-on, it keeps its place
//	delay TASK                          leave the next claim of a task in flight
//	reject TASK                         fail that claim, and leave the record unchanged
//	shard down|up                       fail the reads of lanes, or stop doing so
//	groups hang|respond                 hold back the responses to the reads of groups, or deliver them
//	loads hang|respond                  the same for the loads of definitions
//	override GROUP limit=               override the limit of a group
//	own all|none                        become the owner of all lanes, or of none
//	audience hash=                      change which pods have the handler
//	wait ms=                            let time pass
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &script{}
		datadriven.RunTest(t, path, s.run)
	})
}

// run executes one command, and returns what the pod has done.
func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	s.log = nil
	s.apply(t, d)
	s.settle()
	return strings.Join(s.log, "\n")
}

func argument[T any](t *testing.T, d *datadriven.TestData, name string) (value T) {
	t.Helper()
	d.MaybeScanArgs(t, name, &value)
	return value
}

func timeArgument(t *testing.T, d *datadriven.TestData, name string) clock.Micros {
	t.Helper()
	return scriptStart + clock.Micros(argument[int](t, d, name))*clock.Millisecond
}

// copiesOf returns the keys to which a command applies.
func copiesOf(t *testing.T, d *datadriven.TestData, key string) []string {
	t.Helper()
	if !d.HasArg("copies") {
		return []string{key}
	}
	keys := make([]string, argument[int](t, d, "copies"))
	for i := range keys {
		keys[i] = fmt.Sprintf("%s-%04d", key, i)
	}
	return keys
}

func (s *script) apply(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	switch key := keyPrefix + d.CmdArgs[0].Key; d.Cmd {
	case "pod":
		s.start(t, d)
	case "put":
		for _, key := range copiesOf(t, d, key) {
			s.announce(d, s.write(newEntry(t, d, key)))
		}
	case "remove":
		for _, key := range copiesOf(t, d, key) {
			s.announce(d, s.write(step.LaneEntry{Key: key}))
		}
	case "finish":
		s.finish(t, d, key)
	case "offer":
		o := s.records[key]
		s.dispatcher.HandleOffer(&dispatch.Offer{
			From: "owner", To: argument[string](t, d, "to"), Urgent: d.HasArg("urgent"),
			Key: key, Label: o.Label, Version: o.Version, At: o.At, Rev: o.Rev,
		})
	case "scan":
		o := s.records[key]
		if d.HasArg("stale") {
			o = s.earlier[key]
		}
		s.dispatcher.ObserveScan([]dispatch.Observation{o}, 0)
	case "miss":
		s.missed = key
	case "decline":
		s.declined = key
		s.passesOn = d.HasArg("pass-on")
	case "delay":
		s.delayed = key
	case "reject":
		s.dispatcher.Settle(s.claiming, new(s.records[key]))
		s.claiming = nil
	case "groups", "loads":
		s.hanging = ""
		if d.HasArg("hang") {
			s.hanging = d.Cmd
		}
		s.responses = append(s.responses, s.heldBack...)
		s.heldBack = nil
	case "shard":
		s.down = d.HasArg("down")
	case "override":
		s.dispatcher.SetOverrides(map[string]semaphore.Override{d.CmdArgs[0].Key: {Limit: argument[int](t, d, "limit")}})
	case "own":
		if d.HasArg("none") {
			s.own()
		} else {
			s.own(0)
		}
	case "audience":
		s.share.Audience = argument[uint64](t, d, "hash")
		s.dispatcher.Reassign()
	case "wait":
		s.wait(time.Duration(argument[int](t, d, "ms")) * time.Millisecond)
	default:
		d.Fatalf(t, "unknown command")
	}
}

func (s *script) start(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	*s = script{
		now:     clock.Reading{Store: scriptStart, Mono: time.Hour},
		workers: argument[int](t, d, "workers"),
		running: map[string]*dispatch.Task{},
		earlier: map[string]dispatch.Observation{},
	}
	s.records = map[string]dispatch.Observation{}
	s.share = dispatch.Share{Self: "self", Runs: true, Owns: []bool{false}, Takers: argument[[]string](t, d, "peers")}
	s.dispatcher = dispatch.New(dispatch.Config{Workers: s.workers, Queues: []lane.Share{{Queue: "q"}}, Stripes: []int{0}}, s)
	s.dispatcher.Advance(s.now)
	s.dispatcher.SetQueues([]string{"q"})
	if !d.HasArg("guest") {
		s.own(0)
	}
}

// own sets the pod's stripes. The store has only stripe 0.
func (s *script) own(stripes ...int) {
	s.share.Owns[0] = len(stripes) > 0
	s.share.Stripes = stripes
	s.dispatcher.Reassign()
}

func newEntry(t *testing.T, d *datadriven.TestData, key string) step.LaneEntry {
	t.Helper()
	label := lane.Label{Queue: "q", Handler: "work", Group: argument[string](t, d, "group"), Priority: argument[int](t, d, "priority"), Ordered: d.HasArg("ordered")}
	if label.Group != "" {
		label.Width = max(1, argument[int](t, d, "limit"))
	}
	id, at := label.Lane(), timeArgument(t, d, "at")
	return step.LaneEntry{Label: label, Key: key, Position: id.Line().Position(at), At: at, Ready: at, Rev: argument[uint64](t, d, "rank")}
}

// write stores the next version of a record, which is in no lane if the entry has no position.
func (s *script) write(entry step.LaneEntry) *dispatch.Observation {
	s.earlier[entry.Key] = s.records[entry.Key]
	s.records[entry.Key] = dispatch.Observation{LaneEntry: entry, Version: s.records[entry.Key].Version + 1, InLane: entry.Position != 0}
	return new(s.records[entry.Key])
}

func (s *script) announce(d *datadriven.TestData, o *dispatch.Observation) {
	if !d.HasArg("lost") {
		s.dispatcher.HandleChange(&storetype.Change{Key: o.Key, Version: o.Version, Queue: keyspace.WaitingQueue, Due: o.Position.Time()})
	}
}

func (s *script) finish(t *testing.T, d *datadriven.TestData, key string) {
	t.Helper()
	entry := step.LaneEntry{Key: key}
	if d.HasArg("retry") {
		entry = s.records[key].LaneEntry
		entry.Running = false
		entry.Ready = timeArgument(t, d, "retry")
	}
	s.dispatcher.FreeWorker(s.running[key])
	s.dispatcher.Settle(s.running[key], s.write(entry))
	delete(s.running, key)
}

func (s *script) wait(d time.Duration) {
	for d > 0 {
		sleep := min(d, s.dispatcher.Wait())
		d -= sleep
		s.now.Mono += sleep
		s.now.Store += clock.FromDuration(sleep)
		s.dispatcher.Advance(s.now)
		s.settle()
	}
}

// settle runs the event loop until no store call is in flight.
func (s *script) settle() {
	for round := 0; ; round++ {
		if round == 1000 {
			panic("the store calls never end: " + strings.Join(s.log[:min(len(s.log), 10)], "; "))
		}
		free := s.workers - len(s.running) - s.dispatcher.Count(dispatch.Claiming)
		s.dispatcher.Assign(free, lane.AnyPriority)
		if task := s.dispatcher.NextLoaded(); task != nil {
			s.claim(task)
			continue
		}
		s.dispatcher.Flush()
		if len(s.responses) == 0 {
			return
		}
		respond := s.responses[0]
		s.responses = s.responses[1:]
		respond()
	}
}

func (s *script) claim(task *dispatch.Task) {
	if task.Key() == s.declined && s.passesOn {
		s.dispatcher.PassOn(task, "")
		return
	}
	if task.Key() == s.declined {
		s.dispatcher.SetAside(task, "")
		return
	}
	if task.Key() == s.delayed {
		s.delayed = ""
		s.claiming = task
		s.dispatcher.Claim(task)
		s.logf("claim %s", task.Key())
		return
	}
	entry := s.records[task.Key()].LaneEntry
	entry.Running = true
	if !entry.Ordered {
		entry.Position = 0
	}
	s.write(entry)
	s.dispatcher.Claim(task)
	s.dispatcher.Start(task, entry.Width)
	s.running[task.Key()] = task
	s.logf("start %s", task.Key())
}
