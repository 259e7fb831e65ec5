package step

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/epochid"
)

// TestStep runs the scripts in testdata, which specify the behaviour of step. Most commands
// build the input of one step, run the step and print its decisions. DESIGN.md describes the
// script language. Run the test with -rewrite to update the expected output.
func TestStep(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			sc := newScript()
			datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
				t.Helper()
				sc.out.Reset()
				if err := sc.run(td); err != nil {
					td.Fatalf(t, "%v", err)
				}
				if sc.out.Len() == 0 {
					return "ok\n"
				}
				return sc.out.String()
			})
			b, err := os.ReadFile(path)
			if n := strings.Count(string(b), "\n"); err != nil || n >= 120 {
				t.Errorf("%s has %d lines, %v: keep it under 120", path, n, err)
			}
		})
	}
}

// A script holds the job record and the simulated sessions of one script file.
type script struct {
	watch    *invariantChecker
	spec     *jobdef.Spec
	st       State
	version  int
	due      clock.Micros
	now      clock.Micros
	epoch    string
	sessions map[string]Liveness
	held     map[string]map[string]bool // claims held by each session
	claims   int
	tokens   map[uint64]int // maps fencing tokens to the small numbers that scripts use
	byToken  map[string]Run // runs as they were claimed, by script token number
	requests int
	ticket   clock.Micros // for the current command
	out      strings.Builder
}

func newScript() *script {
	sc := &script{now: scriptDay, sessions: map[string]Liveness{}, held: map[string]map[string]bool{}}
	sc.forget()
	return sc
}

// forget discards the record and restarts the token numbering. It keeps the sessions and the clock.
func (sc *script) forget() {
	sc.spec, sc.st, sc.due, sc.watch = nil, State{}, 0, newInvariantChecker()
	sc.tokens, sc.byToken, sc.version = map[uint64]int{}, map[string]Run{}, 0
}

// run executes one command.
func (sc *script) run(td *datadriven.TestData) error {
	a := args{td: td}
	sc.now = a.instant("at", sc.now)
	sc.ticket = a.instant("ticket", sc.now)
	if err := sc.command(td.Cmd, &a); err != nil {
		return err
	}
	if err := a.unused(); err != nil {
		return err
	}
	return a.err
}

func (sc *script) command(cmd string, a *args) error {
	switch cmd {
	case "sessions":
		for _, s := range a.words() {
			sc.sessions[s], sc.held[s] = Alive, map[string]bool{}
		}
		return nil
	case "end-session", "unseen", "seen":
		for _, s := range a.words() {
			sc.sessions[s] = map[string]Liveness{"end-session": Dead, "unseen": Unknown, "seen": Alive}[cmd]
		}
		return nil
	case "lose": // the pod forgets a run, as if its completion were lost
		claim := sc.byToken[a.text("token", "")].Claim
		delete(sc.held[ClaimOwner(claim)], claim)
		return nil
	case "accept": // the pod starts the runs that other pods assigned to it
		pod := a.text("pod", "")
		for i := range sc.st.Runs {
			if r := &sc.st.Runs[i]; IsUnaccepted(r.Claim) && r.Owner() == pod {
				sc.held[pod][r.Claim] = true
			}
		}
		return nil
	case "epoch":
		until := a.instant("lost-until", 0)
		if sc.epoch = strings.Join(a.words(), ""); until != 0 {
			sc.epoch = epochid.AfterLoss(sc.epoch, until.Time())
		}
		return nil
	case "new-job":
		sc.forget()
		return nil
	case "counts":
		sc.counts()
		return nil
	case "rank":
		fmt.Fprintln(&sc.out, clockText(clock.Micros(sc.st.Rank())))
		return nil
	case "work":
		return sc.work(a)
	}
	ev, pod, err := sc.event(cmd, a)
	if err != nil {
		return err
	}
	e := sc.env(pod, a)
	if a.err != nil {
		return a.err
	}
	return sc.step(ev, e, true)
}

// env returns the step environment of a pod, or of a client if pod is "".
func (sc *script) env(pod string, a *args) Env {
	e := Env{
		Now: sc.now, TTL: 10 * clock.Second, Epoch: sc.epoch, Self: pod, Lead: a.span("lead", 0),
		Alive: func(s string) Liveness { return sc.sessions[s] },
		Held:  func(c string) bool { return sc.held[pod][OriginalClaimID(c)] },
		Pods: func(*jobdef.Spec) []string {
			return slices.DeleteFunc(slices.Sorted(maps.Keys(sc.sessions)), func(s string) bool { return sc.sessions[s] != Alive })
		},
		NextClaim: func() string { sc.claims++; return fmt.Sprintf("%s.%d", pod, sc.claims) },
	}
	if pod != "" {
		e.Free, e.CanRun = a.number("free", 10), !a.flag("unable")
		e.Refused = Refusal{Epoch: a.text("refused-in", ""), At: a.instant("refused-at", 0)}
		if a.flag("declines") {
			e.Declines = func(*jobdef.Spec, *Run) bool { return true }
		}
		if a.flag("no-slot") {
			e.Free, e.GroupWait = 0, GroupWait
		}
	}
	return e
}

// step steps the record. If show is true, it prints the decisions.
func (sc *script) step(events []Event, e Env, show bool) error {
	if sc.held[e.Self] == nil {
		sc.held[e.Self] = map[string]bool{}
	}
	next, ef, err := sc.watch.step(sc.spec, sc.st, events, e, sc.held[e.Self])
	if err != nil {
		return err
	}
	for range ef.Refused {
		fmt.Fprintln(&sc.out, "rejected: the claim is not in the record")
	}
	switch {
	case ef.NeedsSessions:
		fmt.Fprintln(&sc.out, "unknown owner: read the sessions and step again")
		return nil
	case ef.Err != nil:
		fmt.Fprintf(&sc.out, "error: %s\n", refusal(ef.Err))
		return nil //nolint:nilerr // the error is part of the script's output
	}
	if err := sc.watch.commit(&next, &ef); err != nil {
		return err
	}
	if ef.NeedsTicket {
		rec := storetype.Record{Queue: ef.Queue, Due: ef.Due.Time()}
		SetTicket(&rec, &next, sc.ticket)
		ef.Due = clock.FromTime(rec.Due)
	}
	before := sc.st
	sc.st = next
	if ef.Spec != nil {
		sc.spec = ef.Spec
	}
	for _, r := range granted(before.Token, &next, &ef) {
		n := len(sc.tokens) + 1
		sc.tokens[r.Token], sc.byToken[fmt.Sprint(n)] = n, r
	}
	if show {
		sc.decisions(&before, &ef, e.Now)
		sc.written(&ef, e.Now)
	}
	sc.due = ef.Due
	for i := range ef.Ended {
		delete(sc.held[ef.Ended[i].Run.Owner()], ef.Ended[i].Run.Claim)
	}
	if ef.Remove {
		sc.spec, sc.st = nil, State{}
	}
	return nil
}

func refusal(err error) string {
	if f, ok := errors.AsType[*storetype.FieldError](err); ok {
		return f.Field + ": " + f.Problem
	}
	return err.Error()
}

// work steps the record until it is not due, and lets every run succeed immediately.
func (sc *script) work(a *args) error {
	pod := a.text("pod", "a")
	e := sc.env(pod, a)
	var events []Event
	for steps := 1; steps <= 10000; steps++ {
		if err := sc.step(events, e, false); err != nil {
			return err
		}
		events = nil
		for claim := range sc.held[pod] {
			events = append(events, Event{Type: EventFinished, Claim: claim, Kind: jobtype.Succeeded, Started: sc.now, At: sc.now})
		}
		clear(sc.held[pod])
		if len(events) == 0 && (sc.due == 0 || sc.due > sc.now) {
			fmt.Fprintf(&sc.out, "%d steps\n", steps)
			sc.counts()
			return nil
		}
	}
	return errors.New("the record is still due after 10,000 steps")
}

// event builds the events for a command. It also returns the session that performs the step, or ""
// for a client.
func (sc *script) event(cmd string, a *args) (evs []Event, pod string, err error) {
	if ev, ok := sc.ofRun(cmd, a); ok {
		if ev.Claim == "" {
			return nil, "", errors.New("specify the run with the token of its claim")
		}
		pod = a.text("session", ClaimOwner(ev.Claim)) // the pod may have a new session by now
		if delete(sc.held[ClaimOwner(ev.Claim)], ev.Claim); ev.Type == EventClaimRenewed {
			sc.held[pod][ev.Claim] = true
		}
		return []Event{ev}, pod, nil
	}
	sc.requests++
	ev := Event{RequestID: a.text("request", fmt.Sprintf("request%d", sc.requests)), Reason: a.text("reason", "")}
	switch cmd {
	case "poll":
		return nil, a.text("pod", "a"), nil
	case "put", "edit":
		ev.Type, ev.Create = EventPut, a.flag("create")
		ev.Job, err = sc.job(cmd, a)
	case "enqueue":
		ev.Type = EventPut
		ev.Debounce.Delay = clock.FromDuration(a.duration("debounce", 0))
		ev.Debounce.MaxDelay = clock.FromDuration(a.duration("max-delay", 0))
		ev.Create = !ev.Debounces()
		ev.Task = true
		ev.Job, err = sc.job("put", a)
	case "pause":
		ev.Type, ev.Until = EventPause, a.instant("until", 0)
	case "resume":
		ev.Type = EventResume
	case "skip":
		ev.Type, ev.Until = EventSkip, a.instant("until", 0)
	case "unskip":
		ev.Type = EventUnskip
	case "delete":
		ev.Type = EventDelete
	case "run":
		ev.Type = EventRunNow
	case "retry-now":
		ev.Type = EventRetryNow
	case "backfill":
		ev.Type, ev.From, ev.To = EventBackfill, a.instant("from", 0), a.instant("to", 0)
	case "end-backfills":
		ev.Type = EventEndBackfills
	case "cancel":
		ev.Type, ev.Fire = EventCancel, a.instant("fire", 0)
	case "deliver":
		from := a.text("job", "")
		r := downstreamRun{ID: clock.Micros(a.number("id", 1)), Origin: origin{job: from, fire: a.instant("fire", sc.now)}, cycleExhausted: a.flag("cycle")}
		r.nominal = a.instant("for", 0)
		r.partial = a.flag("partial")
		a.note("outcome", r.kind.UnmarshalText([]byte(a.text("outcome", jobtype.Succeeded.String()))))
		ev.RequestID, ev.Type, ev.Delivery = "", EventDelivery, &Delivery{From: from, Sent: sc.now, Runs: []downstreamRun{r}}
	case "ack":
		ev.RequestID, ev.Type, ev.Ack = "", EventDeliveryAck, &DeliveryAck{Accepted: map[string]clock.Micros{}}
		for id := range sc.st.UndeliveredRuns(sc.spec) {
			ev.Ack.Accepted[id] = sc.st.Chain.Newest
		}
	default:
		return nil, "", fmt.Errorf("unknown command %q", cmd)
	}
	return []Event{ev}, "", err
}

// ofRun builds the event for a command with which a pod reports on one of its runs. It returns
// false for any other command.
func (sc *script) ofRun(cmd string, a *args) (Event, bool) {
	typ, kind := EventFinished, jobtype.OutcomeKind(0)
	switch cmd {
	case "finish":
		kind = jobtype.Succeeded
	case "fail":
		kind = jobtype.Failed
	case "timeout":
		kind = jobtype.TimedOut
	case "cancelled":
		kind = jobtype.Cancelled
	case "renew":
		typ = EventClaimRenewed
	case "release":
		typ = EventReleased
	case "return":
		typ = EventReturned
	default:
		return Event{}, false
	}
	at := a.instant("ended", sc.now)
	r := sc.byToken[a.text("token", "")]
	return Event{
		Type: typ, Run: &r,
		Kind: kind, Claim: r.Claim, Started: a.instant("started", r.At), At: at,
		Permanent: a.flag("permanent"), After: time.Duration(a.span("after", 0)) * time.Microsecond,
	}, true
}
