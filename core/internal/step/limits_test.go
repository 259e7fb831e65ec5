package step

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A fleetRecord is one job's record in a simulated cluster. The test decides when and how each run
// ends.
type fleetRecord struct {
	t    *testing.T
	spec *jobdef.Spec
	st   State
	env  Env
}

func newFleetRecord(t *testing.T, job jobdef.Job, pods int) *fleetRecord {
	t.Helper()
	sessions, claims := make([]string, pods), 0
	for i := range sessions {
		sessions[i] = keyspace.NewID()
	}
	f := &fleetRecord{t: t, env: Env{
		Now: scriptDay, TTL: clock.Day, Self: sessions[0], Free: 1000, CanRun: true,
		Alive: func(string) Liveness { return Alive }, Held: func(string) bool { return true }, Pods: func(*jobdef.Spec) []string { return sessions },
		NextClaim: func() string { claims++; return fmt.Sprint(sessions[0], ".", claims) },
	}}
	f.step(Event{Type: EventPut, Job: &job})
	return f
}

// step applies events, then encodes and decodes the new state. It fails the test if the state
// exceeds MaxState.
func (f *fleetRecord) step(events ...Event) Effects {
	f.t.Helper()
	f.env.Now += 10 * clock.Millisecond
	next, ef := Apply(f.spec, f.st, events, f.env)
	stored := EncodeState(&next)
	var err error
	if f.st, err = DecodeState(stored); err != nil || ef.Err != nil || len(stored) > storetype.MaxState {
		f.t.Fatalf("the state has %d bytes: %v, %v", len(stored), err, ef.Err)
	}
	if !slices.Equal(next.Join, f.st.Join) {
		f.t.Fatalf("the join %+v is stored as %+v", next.Join, f.st.Join)
	}
	f.spec = ef.SpecOr(f.spec)
	return ef
}

// finishAll ends every claimed run with the outcome that result chooses.
func (f *fleetRecord) finishAll(result func(*Run) jobtype.OutcomeKind) {
	f.t.Helper()
	var events []Event
	for i := range f.st.Runs {
		if r := &f.st.Runs[i]; r.Claim != "" {
			events = append(events, Event{Type: EventFinished, Claim: r.Claim, Kind: result(r), At: f.env.Now, Text: strings.Repeat("\x00", maxError)})
		}
	}
	f.step(events...)
}

func TestLargestJobFitsIntoItsRecord(t *testing.T) {
	name := func(i int) string { return fmt.Sprintf("%0*d", validate.MaxID, i) }
	job := jobdef.Job{ID: "each", Schedule: jobtype.Schedule(schedule.Manual()), EveryPod: jobdef.AllPods, Retry: jobtype.Retry{Max: 1, Delay: time.Millisecond}}
	done := &DeliveryAck{Accepted: map[string]clock.Micros{}}
	for i := range jobdef.MaxDownstreamJobs {
		job.OnSuccess, job.OnEnd = append(job.OnSuccess, name(i)), append(job.OnEnd, name(100+i))
		done.Accepted[name(i)], done.Accepted[name(100+i)] = clock.MaxInstant, clock.MaxInstant
	}
	f := newFleetRecord(t, job, maxPods)
	largestRequest := FailedRequest{Fire: f.env.Now, Kind: jobtype.TimedOut, End: f.env.Now, Values: math.MaxUint64, OtherPods: maxPods}
	for round := 0; f.st.Counts.Succeeded < 3*maxPods; round++ {
		if round == 500 {
			t.Fatalf("the job is stuck: %+v", f.st.Counts)
		}
		d := &Delivery{From: name(round % simswitch.MaxReceipts), Sent: f.env.Now}
		for i := range clock.Micros(4) {
			d.Runs = append(d.Runs, downstreamRun{ID: f.env.Now + i, Origin: origin{job: d.From, fire: f.env.Now}})
		}
		f.step(Event{Type: EventDelivery, Delivery: d})
		if round == 20 { // the queue is already full
			f.st.Checkpoint = &Checkpoint{Token: f.st.Token, Data: make([]byte, MaxCheckpoint)}
			f.st.Counts.Fires++
			f.st.Counts.Failed++
			f.st.IrregularFailure = &IrregularFailure{
				Fire: clock.MaxInstant, Kind: jobtype.Failed, Error: strings.Repeat("\x00", maxBriefText),
				Requests: slices.Repeat([]FailedRequest{largestRequest}, maxFailedRequests),
			}
		}
		f.finishAll(func(r *Run) jobtype.OutcomeKind {
			return []jobtype.OutcomeKind{jobtype.Failed, jobtype.Succeeded}[r.Attempt-1]
		})
		if round%4 == 0 {
			f.step(Event{Type: EventDeliveryAck, Ack: done})
		}
	}
}

func TestTooManyPodsFailTheTrigger(t *testing.T) {
	f := newFleetRecord(t, jobdef.Job{ID: "each", Schedule: jobtype.Schedule(schedule.Manual()), EveryPod: jobdef.AllPods}, maxPods+1)
	ef := f.step(Event{Type: EventRunNow})
	if len(ef.Ended) != 1 || !strings.Contains(ef.Ended[0].Error, "matches 501 pods") || len(f.st.Runs) > 0 {
		t.Errorf("outcomes are %+v, with %d live runs", ef.Ended, len(f.st.Runs))
	}
}

func TestFailureOnOnePodLastsUntilAllSucceed(t *testing.T) {
	f := newFleetRecord(t, jobdef.Job{ID: "each", Schedule: jobtype.Schedule(schedule.Manual()), EveryPod: jobdef.AllPods, Keep: 1}, 200)
	broken := f.env.Pods(nil)[100]
	for i, result := range []jobtype.OutcomeKind{jobtype.Failed, jobtype.Failed, jobtype.Succeeded} {
		for f.step(Event{Type: EventRunNow}); len(f.st.Runs) > 0; {
			if i > 0 && f.st.Failure == nil {
				t.Fatalf("trigger %d cleared the failure before it ended", i)
			}
			f.finishAll(func(r *Run) jobtype.OutcomeKind {
				if r.Owner() == broken {
					return result
				}
				return jobtype.Succeeded
			})
		}
		if got := f.st.CurrentFailure(f.spec); (got != nil) != (result == jobtype.Failed) || got != nil && (got.Triggers != i+1 || got.Session != broken) {
			t.Errorf("after trigger %d the failure is %+v", i, got)
		}
	}
}

func TestSkipWithoutStoredRangesCanBeUndone(t *testing.T) {
	f := newFleetRecord(t, jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Every(time.Hour))}, 1)
	next := f.st.Cursor
	f.step(Event{Type: EventSkip, Until: scriptDay + clock.Day})
	f.st.Skips = nil // a stored state can lack the skip ranges
	if f.step(Event{Type: EventUnskip}); f.st.Cursor != next || f.st.Counts.Fires != 0 {
		t.Errorf("the cursor is %s, and the counts are %+v", clockText(f.st.Cursor), f.st.Counts)
	}
}

func TestFailureOutlivesAShortHistory(t *testing.T) {
	f := newFleetRecord(t, jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Manual()), Keep: -1}, 1)
	for _, result := range []jobtype.OutcomeKind{jobtype.Failed, jobtype.Succeeded} {
		f.step(Event{Type: EventRunNow})
		f.finishAll(func(*Run) jobtype.OutcomeKind { return result })
		if got := f.st.CurrentFailure(f.spec); (got != nil) != (result == jobtype.Failed) {
			t.Errorf("after a run %s, the failure is %+v", result, got)
		}
	}
}
