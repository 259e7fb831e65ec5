package slots

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// TestScripts runs the scripts in testdata, which specify the table. A block has one command on each
// line. After the block, the pods p and q act until they have nothing left to do, and print their answers
// and the entries that they store. In an entry, _ is a spare. Times are milliseconds since the start.
// A command applies to p, unless it has pod=q or names a run of q.
//
//	reset                               start over
//	ask RUN [job] [group=] [limit=] [rate= per=] [due=] [priority=]
//	                                    request a slot for a task or a job, by default in g with a limit of 1
//	start RUN [delayed]                 claim the run and, unless it is delayed, call its handler
//	begin RUN                           call the handler of a delayed run
//	release RUN                         withdraw the request or give up the slot
//	set|unset RUN FACT…                 change what the Waiter reports; see testRun
//	worker RUN                          print how long a pending request may keep its worker
//	supply workers=                     set the number of workers for the requests of jobs
//	idle                                make the pod an idle helper
//	override [limit=] [hold]            replace the override of g
//	store up|down|lossy|slow            fail the writes, lose their responses, or hold those back
//	notifications on|off                deliver or drop the notifications of changes
//	session [ID]                        switch to another session, or to none
//	expire ID                           declare a session dead
//	snapshot, rollback                  save the records, and restore them
//	migrate                             make the store the source of a migration
//	distrust, found                     call Distrust, or Found for g
//	queue [rate= per=]                  replace the rate of the queue
//	backlog tasks=                      set the number of tasks that wait in the queue
//	turn                                try to start one of those tasks
//	wait ms=                            let the pods act, and then sleep as long as Wait permits
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, newScript(t).run)
	})
}

type script struct {
	world

	pods     []*scriptPod
	runs     map[string]*testRun
	owners   map[string]*scriptPod // by run
	snapshot map[string]storetype.Record
	silent   bool // notifications are dropped
	log      []string
}

type scriptPod struct {
	*testPod

	store string   // how the store responds
	held  []*Batch // those whose responses are held back
}

func newScript(t *testing.T) *script {
	t.Helper()
	s := &script{world: newWorld(t), runs: map[string]*testRun{}, owners: map[string]*scriptPod{}}
	idle := func(session string, _ *Request) bool {
		return slices.ContainsFunc(s.pods, func(p *scriptPod) bool { return p.session == session && p.idle })
	}
	for _, name := range []string{"p", "q"} {
		p := &scriptPod{testPod: newPod(name, 1, idle)}
		p.table.Advance(s.now())
		s.pods = append(s.pods, p)
	}
	return s
}

func (s *script) logf(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf("%d ", s.elapsed/ms)+fmt.Sprintf(format, args...))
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
	s.settle()
	return strings.Join(s.log, "\n")
}

func (s *script) settle() {
	for range 100 {
		if !slices.ContainsFunc(s.pods, s.act) {
			return
		}
	}
	s.t.Fatalf("the pods never rest: %q", s.log)
}

// act runs one round of a pod's event loop, and reports whether it needs another.
func (s *script) act(p *scriptPod) bool {
	p.table.Advance(s.now())
	for answer := range p.table.Answers {
		s.logf("%s %s", answer.Job, [...]string{Granted: "granted", Refused: "refused", Expired: "expired"}[answer.Outcome])
	}
	batches := p.table.Sync(p.conditions)
	for _, b := range batches {
		for _, w := range b.Writes {
			s.write(p, w)
		}
		switch p.store {
		case "slow":
			p.held = append(p.held, b)
		case "down", "lossy":
			p.table.Handle(b, errStore)
		default:
			p.table.Handle(b, nil)
		}
	}
	return len(batches) > 0 || p.table.Wait() <= 0
}

func (s *script) write(p *scriptPod, w *Write) {
	group := strings.TrimPrefix(w.Key(), keyspace.GroupPrefix)
	if p.store == "down" {
		s.logf("%s fails to write %s", p.name, group)
		return
	}
	op := s.prepare(w)
	if op == nil {
		return
	}
	s.commit(op)
	state := s.state(group)
	s.logf("%s writes %s: %s", p.name, group, describe(state.Member(p.name), group))
	for _, other := range s.pods {
		if op.Announce && other != p && !s.silent {
			other.table.Changed(w.Key())
		}
	}
}

func describe(m semaphore.Member, group string) string {
	var parts []string
	add := func(present bool, format string, value any) {
		if present {
			parts = append(parts, fmt.Sprintf(format, value))
		}
	}
	if group == keyspace.QueueRateGroup(testQueue) {
		add(m.Pending > 0, "permits=%d", m.Pending)
		add(m.Demand.Permits > 0, "wants=%d", m.Demand.Permits)
	} else {
		for i, job := range m.Jobs {
			m.Jobs[i] = cmp.Or(job, "_")
		}
		add(len(m.Jobs) > 0, "%v", m.Jobs)
		add(m.Limit > 1, "limit=%d", m.Limit)
		add(m.Pending > 0, "unstarted=%d", m.Pending)
		add(len(m.Waits) > 0, "waits=%d", len(m.Waits))
	}
	add(m.Session != "" && m.Session != m.Pod+"1", "session=%s", m.Session)
	return cmp.Or(strings.Join(parts, " "), "no entry")
}

func argument[T any](t *testing.T, d *datadriven.TestData, name string) (value T) {
	t.Helper()
	d.MaybeScanArgs(t, name, &value)
	return value
}

func millis(t *testing.T, d *datadriven.TestData, name string) time.Duration {
	t.Helper()
	return time.Duration(argument[int](t, d, name)) * ms
}

func (s *script) apply(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	p, word := s.pods[0], ""
	if argument[string](t, d, "pod") == "q" {
		p = s.pods[1]
	}
	if len(d.CmdArgs) > 0 && len(d.CmdArgs[0].Vals) == 0 {
		word = d.CmdArgs[0].Key
	}
	rate := jobtype.Rate{Starts: argument[int](t, d, "rate"), Per: millis(t, d, "per")}

	switch d.Cmd {
	case "reset":
		*s = *newScript(t)
	case "ask":
		s.ask(t, d, p, rate)
	case "start", "begin", "release", "set", "unset", "worker":
		s.applyToRun(d, s.owners[word].table, s.runs[word])
	case "supply":
		p.conditions.Workers = argument[int](t, d, "workers")
	case "idle":
		p.idle = true
	case "override":
		p.table.SetOverrides(map[string]semaphore.Override{"g": {Limit: argument[int](t, d, "limit"), Hold: d.HasArg("hold")}})
	case "store":
		for _, b := range p.held {
			p.table.Handle(b, nil)
		}
		p.store, p.held = word, nil
	case "notifications":
		s.silent = word == "off"
	case "session":
		p.setSession(word)
	case "expire":
		s.dead[word] = true
	case "snapshot":
		s.snapshot = maps.Clone(s.records)
	case "rollback":
		s.records = maps.Clone(s.snapshot)
	case "migrate":
		s.move = &meta.Move{ID: s.now().Store, Role: meta.RoleSource}
	case "distrust":
		p.table.Distrust()
	case "found":
		p.table.Found("g")
	case "queue":
		p.table.SetRate(testQueue, semaphore.Override{Rate: rate, RateSince: s.now().Store})
	case "backlog":
		p.backlog = argument[int](t, d, "tasks")
	case "turn":
		s.logf("%s may start a task: %t", p.name, p.takeTurn(&testRun{startedAt: s.now().Store}))
	case "wait":
		end := s.elapsed + millis(t, d, "ms")
		for s.settle(); s.elapsed < end; s.settle() {
			s.elapsed += min(end-s.elapsed, s.pods[0].table.Wait(), s.pods[1].table.Wait())
		}
	default:
		d.Fatalf(t, "unknown command %q", d.Cmd)
	}
}

func (s *script) ask(t *testing.T, d *datadriven.TestData, p *scriptPod, rate jobtype.Rate) {
	t.Helper()
	name := d.CmdArgs[0].Key
	if s.runs[name] == nil {
		s.runs[name], s.owners[name] = newRun(name), p
	}
	r := s.runs[name]
	limits := semaphore.OwnLimits{Limit: max(1, argument[int](t, d, "limit")), Rate: rate}
	label := lane.Label{Job: d.HasArg("job"), Priority: argument[int](t, d, "priority")}
	want := r.want(cmp.Or(argument[string](t, d, "group"), "g"), limits, label, storeTime(millis(t, d, "due")))
	if r.request = s.owners[name].table.Ask(r.request, want); want.Reserved() {
		s.logf("%s takes the spare", name)
	}
}

func (s *script) applyToRun(d *datadriven.TestData, table *Table, r *testRun) {
	switch d.Cmd {
	case "start", "begin":
		table.Started(r.request, r)
		if !d.HasArg("delayed") {
			r.startedAt = s.now().Store
		}
	case "release":
		r.over = true
		table.Release(r.request)
	case "set", "unset":
		for _, fact := range d.CmdArgs[1:] {
			r.facts[fact.Key] = d.Cmd == "set"
		}
	case "worker":
		if r.request.Refused() {
			s.logf("%s keeps its worker for %v", r.name, max(0, table.KeepWorkerFor(r.request)))
		} else {
			s.logf("%s is worth a worker: %t", r.name, table.WorthAWorker(r.request))
		}
	}
}
