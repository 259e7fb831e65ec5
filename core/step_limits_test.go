package core

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A fleetRecord is one job's record in a simulated cluster. The test decides when and how each run
// ends.
type fleetRecord struct {
	t    *testing.T
	spec *spec
	st   state
	env  stepEnv
}

func newFleetRecord(t *testing.T, job Job, pods int) *fleetRecord {
	t.Helper()
	sessions, claims := make([]string, pods), 0
	for i := range sessions {
		sessions[i] = newID()
	}
	f := &fleetRecord{t: t, env: stepEnv{
		Now: scriptDay, TTL: day, Self: sessions[0], Free: 1000, CanRun: true,
		Alive: func(string) liveness { return alive }, Held: func(string) bool { return true }, Pods: func(*spec) []string { return sessions },
		NextClaim: func() string { claims++; return fmt.Sprint(sessions[0], ".", claims) },
	}}
	f.step(event{typ: evPut, job: &job})
	return f
}

// step applies events, then encodes and decodes the new state. It fails the test if the state
// exceeds MaxState.
func (f *fleetRecord) step(events ...event) effects {
	f.t.Helper()
	f.env.Now += 10 * millisecond
	next, ef := step(f.spec, f.st, events, f.env)
	stored := encodeState(&next)
	var err error
	if f.st, err = decodeState(stored); err != nil || ef.Err != nil || len(stored) > MaxState {
		f.t.Fatalf("the state has %d bytes: %v, %v", len(stored), err, ef.Err)
	}
	f.spec = ef.specOr(f.spec)
	return ef
}

// finishAll ends every claimed run with the outcome that result chooses.
func (f *fleetRecord) finishAll(result func(*run) OutcomeKind) {
	f.t.Helper()
	var events []event
	for i := range f.st.Runs {
		if r := &f.st.Runs[i]; r.Claim != "" {
			events = append(events, event{typ: evFinished, runResult: runResult{claim: r.Claim, kind: result(r), at: f.env.Now, text: strings.Repeat("\x00", maxError)}})
		}
	}
	f.step(events...)
}

func TestLargestJobFitsIntoItsRecord(t *testing.T) {
	name := func(i int) string { return fmt.Sprintf("%0*d", maxID, i) }
	job := Job{ID: "each", Schedule: Manual(), EveryPod: AllPods, Retry: Retry{Max: 1, Delay: time.Millisecond}}
	done := &deliveryAck{accepted: map[string]micros{}}
	for i := range maxDownstreamJobs {
		job.OnSuccess, job.OnEnd = append(job.OnSuccess, name(i)), append(job.OnEnd, name(100+i))
		done.accepted[name(i)], done.accepted[name(100+i)] = maxInstant, maxInstant
	}
	f := newFleetRecord(t, job, maxPods)
	for round := 0; f.st.Counts.Succeeded < 3*maxPods; round++ {
		if round == 500 {
			t.Fatalf("the job is stuck: %+v", f.st.Counts)
		}
		d := &delivery{from: name(round % maxReceipts), sent: f.env.Now}
		for i := range micros(4) {
			d.runs = append(d.runs, downstreamRun{id: f.env.Now + i, origin: origin{job: d.from, fire: f.env.Now}})
		}
		f.step(event{typ: evDelivery, delivery: d})
		if round == 20 { // the queue is already full
			f.st.Checkpoint = &checkpoint{Token: f.st.Token, Data: make([]byte, MaxCheckpoint)}
		}
		f.finishAll(func(r *run) OutcomeKind { return []OutcomeKind{Failed, Succeeded}[r.Attempt-1] })
		if round%4 == 0 {
			f.step(event{typ: evDeliveryAck, ack: done})
		}
	}
}

func TestTooManyPodsFailTheTrigger(t *testing.T) {
	f := newFleetRecord(t, Job{ID: "each", Schedule: Manual(), EveryPod: AllPods}, maxPods+1)
	ef := f.step(event{typ: evRunNow})
	if len(ef.Ended) != 1 || !strings.Contains(ef.Ended[0].Error, "matches 501 pods") || len(f.st.Runs) > 0 {
		t.Errorf("outcomes are %+v, with %d live runs", ef.Ended, len(f.st.Runs))
	}
}

func TestFailureOnOnePodLastsUntilAllSucceed(t *testing.T) {
	f := newFleetRecord(t, Job{ID: "each", Schedule: Manual(), EveryPod: AllPods, Keep: 1}, 200)
	broken := f.env.Pods(nil)[100]
	for i, result := range []OutcomeKind{Failed, Failed, Succeeded} {
		for f.step(event{typ: evRunNow}); len(f.st.Runs) > 0; {
			if i > 0 && f.st.Failure == nil {
				t.Fatalf("trigger %d cleared the failure before it ended", i)
			}
			f.finishAll(func(r *run) OutcomeKind {
				if r.owner() == broken {
					return result
				}
				return Succeeded
			})
		}
		if got := podFailureOf(f.spec, &f.st); (got != nil) != (result == Failed) || got != nil && (got.Times != i+1 || got.Latest.Session != broken) {
			t.Errorf("after trigger %d the failure is %+v", i, got)
		}
	}
}

func TestSkipWithoutStoredRangesCanBeUndone(t *testing.T) {
	f := newFleetRecord(t, Job{ID: "job", Schedule: Every(time.Hour)}, 1)
	next := f.st.Cursor
	f.step(event{typ: evSkip, until: scriptDay + day})
	f.st.Skips = nil // version 0.2.0 stores no skip ranges
	if f.step(event{typ: evUnskip}); f.st.Cursor != next || f.st.Counts.Fires != 0 {
		t.Errorf("the cursor is %s, and the counts are %+v", clockText(f.st.Cursor), f.st.Counts)
	}
}

func TestFailureOutlivesAShortHistory(t *testing.T) {
	f := newFleetRecord(t, Job{ID: "job", Schedule: Manual(), Keep: -1}, 1)
	for _, result := range []OutcomeKind{Failed, Succeeded} {
		f.step(event{typ: evRunNow})
		f.finishAll(func(*run) OutcomeKind { return result })
		if got := podFailureOf(f.spec, &f.st); (got != nil) != (result == Failed) {
			t.Errorf("after a run %s, the failure is %+v", result, got)
		}
	}
}
