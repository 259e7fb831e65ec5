package step

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

func invoicesJob(s schedule.Schedule) jobdef.Job {
	return jobdef.Job{
		ID: "invoices", Schedule: jobtype.Schedule(s), Params: []jobtype.Param{{Name: "customer", Default: "all"}},
		Labels: map[string]string{jobdef.LabelSuccessWithin: "25h"},
	}
}

func oneCustomer() Event { return runFor("C-7") }

func runFor(customer string) Event {
	return Event{Type: EventRunNow, Params: jobtype.ParamValuesOf(map[string]string{"customer": customer})}
}

func backfillOf(night clock.Micros) Event {
	return Event{Type: EventBackfill, From: night, To: night + clock.Millisecond}
}

// runAll applies events, and ends all runs that they cause with kind. It returns the time of that end.
func (f *fleetRecord) runAll(kind jobtype.OutcomeKind, events ...Event) (end clock.Micros) {
	f.t.Helper()
	if f.step(events...); len(f.st.Runs) == 0 {
		f.t.Fatalf("no run has started: %s", EncodeState(&f.st))
	}
	for len(f.st.Runs) > 0 {
		end = f.env.Now
		f.finishAll(func(*Run) jobtype.OutcomeKind { return kind })
	}
	return end
}

// runNight runs the next fire time, and returns it.
func (f *fleetRecord) runNight(kind jobtype.OutcomeKind) (night, end clock.Micros) {
	f.t.Helper()
	night = f.st.Cursor
	f.env.Now = night
	return night, f.runAll(kind)
}

// A workModel holds what an operator knows about a nightly job from its runs alone.
type workModel struct {
	nights      []clock.Micros
	failures    uint64       // of the regular work since it last succeeded
	undone      clock.Micros // the time for which that work is missing
	latest      clock.Micros // the latest time for which the regular work was due or done
	lastSuccess clock.Micros

	failedRequests []modelRequest // oldest first
}

// A modelRequest is a run for one customer, or a backfill of a past night.
type modelRequest struct {
	customer string
	night    clock.Micros
}

func (m *workModel) regular(kind jobtype.OutcomeKind, due, end clock.Micros) {
	if kind == jobtype.Succeeded {
		m.failures, m.lastSuccess = 0, end
		m.latest = max(m.latest, due)
		return
	}
	m.failures++
	m.undone = due
}

func (m *workModel) irregular(kind jobtype.OutcomeKind, request modelRequest) {
	m.failedRequests = slices.DeleteFunc(m.failedRequests, func(r modelRequest) bool { return r == request })
	if kind == jobtype.Failed {
		m.failedRequests = append(m.failedRequests, request)
	}
}

// act performs a random run on the record and in the model.
func (m *workModel) act(f *fleetRecord, random *rand.Rand) string {
	kind := []jobtype.OutcomeKind{jobtype.Succeeded, jobtype.Failed}[random.IntN(2)]
	f.env.Now += clock.Minute
	now := f.env.Now
	switch choice := random.IntN(4); {
	case choice == 0 || len(m.nights) == 0:
		night, end := f.runNight(kind)
		m.nights = append(m.nights, night)
		m.latest = night
		m.regular(kind, night, end)
		return fmt.Sprint("a night ", kind)
	case choice == 1:
		customer := fmt.Sprint("C-", random.IntN(3))
		f.runAll(kind, runFor(customer))
		m.irregular(kind, modelRequest{customer: customer})
		return fmt.Sprint("a run for ", customer, " ", kind)
	case choice == 2:
		end := f.runAll(kind, Event{Type: EventRunNow})
		if kind == jobtype.Failed && m.failures > 0 {
			now = m.undone // a failed repair leaves the same work undone
		}
		m.regular(kind, now, end)
		return fmt.Sprint("a manual run ", kind)
	}

	night := m.nights[max(0, len(m.nights)-1-random.IntN(3))]
	end := f.runAll(kind, backfillOf(night))
	regular := m.failures > 0 && night >= m.undone || m.failures == 0 && night >= m.latest
	if regular {
		m.regular(kind, night, end)
	}
	if !regular || kind == jobtype.Succeeded {
		m.irregular(kind, modelRequest{night: night})
	}
	return fmt.Sprint("a backfill of ", night.Time(), " ", kind)
}

func (m *workModel) check(f *fleetRecord) error {
	var requests []FailedRequest
	if failure := f.st.CurrentIrregularFailure(); failure != nil {
		requests = failure.Requests
	}
	same := func(got FailedRequest, want modelRequest) bool {
		return got.For == want.night && (want.customer == "" || got.isRepeatedBy(&Run{Params: runFor(want.customer).Params}))
	}
	streak, last := f.st.FailureStreak(f.spec), f.st.LastSuccess()
	switch {
	case streak.Count != m.failures:
		return fmt.Errorf("the streak is %+v, want %d failures", streak, m.failures)
	case (last - m.lastSuccess).Duration().Abs() > 2*time.Millisecond:
		return fmt.Errorf("the last success is %v, want %v", last.Time(), m.lastSuccess.Time())
	case m.lastSuccess != 0 && (f.st.SuccessTimer(f.spec)-last).Duration().Abs() > time.Millisecond:
		return fmt.Errorf("success-within counts from %v, want %v", f.st.SuccessTimer(f.spec).Time(), last.Time())
	case !slices.EqualFunc(requests, m.failedRequests, same):
		return fmt.Errorf("the failed requests are %+v, want %+v", requests, m.failedRequests)
	case m.failures > 0 && f.spec.Keep < 0 && f.st.CurrentFailure(f.spec) == nil:
		return fmt.Errorf("a job without a history has lost the cause of %+v", streak)
	}
	return nil
}

func TestSuccessCountsOnlyForItsOwnWork(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		job, pods := invoicesJob(schedule.Every(24*time.Hour)), 1
		job.Keep = []int{-1, 1, 5, 20}[seed%4]
		if seed%3 == 0 {
			job.EveryPod, pods = jobdef.AllPods, 3
		}
		f, m := newFleetRecord(t, job, pods), &workModel{}
		var log []string
		for range 40 {
			log = append(log, m.act(f, random))
			if err := m.check(f); err != nil {
				t.Fatalf("seed %d: after %q: %v", seed, log, err)
			}
		}
	}
}

func TestFailedRequestsBeyondTheLimitNeedADismissal(t *testing.T) {
	for _, count := range []int{maxFailedRequests, maxFailedRequests + 1, 10 * maxFailedRequests} {
		f := newFleetRecord(t, invoicesJob(schedule.Every(24*time.Hour)), 1)
		for _, kind := range []jobtype.OutcomeKind{jobtype.Failed, jobtype.Succeeded} {
			for i := range count {
				f.runAll(kind, runFor(fmt.Sprint("C-", i)))
			}
		}
		if count > maxFailedRequests {
			rest := f.st.CurrentIrregularFailure().Requests
			if len(rest) != 1 || rest[0].Merged != count-maxFailedRequests {
				t.Fatalf("%d requests leave %+v", count, rest)
			}
			f.step(Event{Type: EventCancel, Fire: rest[0].Fire})
		}
		if failure := f.st.CurrentIrregularFailure(); failure != nil {
			t.Errorf("%d requests leave %+v", count, failure)
		}
	}
}

func TestLostCustomRunIsWithdrawnOnlyForItsOwnPod(t *testing.T) {
	job := invoicesJob(schedule.Every(24 * time.Hour))
	job.EveryPod = jobdef.AllPods
	f := newFleetRecord(t, job, 2)
	f.step(oneCustomer())
	lost := slices.Clone(f.st.Runs)
	f.finishAll(func(*Run) jobtype.OutcomeKind { return jobtype.Lost })
	for i := range lost {
		if f.st.CurrentIrregularFailure() == nil {
			t.Fatalf("the failure has ended after %d of %d late successes", i, len(lost))
		}
		f.step(Event{Type: EventFinished, Run: &lost[i], Claim: lost[i].Claim, Kind: jobtype.Succeeded, At: f.env.Now})
	}
	if failure := f.st.IrregularFailure; failure != nil {
		t.Errorf("the state still has %+v", failure)
	}
}

func TestHistoryKeepsTheWorkOfEachRun(t *testing.T) {
	f := newFleetRecord(t, invoicesJob(schedule.Every(24*time.Hour)), 1)
	night, _ := f.runNight(jobtype.Succeeded)
	f.runAll(jobtype.Succeeded, oneCustomer())
	f.runAll(jobtype.Succeeded, backfillOf(night-clock.Day))
	for i, want := range []jobtype.Work{jobtype.RegularWork, jobtype.CustomWork, jobtype.PastWork} {
		if got := f.st.Recent[i].Work; got != want {
			t.Errorf("outcome %d is stored as %v work, want %v", i, got, want)
		}
	}
}

func TestWorkIsStoredAsANumber(t *testing.T) {
	outcomes := []RecentOutcome{{Fire: 1, Work: jobtype.CustomWork}, {Fire: 2}, {Fire: 3, Work: jobtype.PastWork}}
	if got, want := string(appendWorks(nil, "", outcomes)), `{"1":1,"3":2}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEveryRunOfAManualJobIsRegular(t *testing.T) {
	f := newFleetRecord(t, invoicesJob(schedule.Manual()), 1)
	f.runAll(jobtype.Failed, Event{Type: EventRunNow})
	end := f.runAll(jobtype.Succeeded, oneCustomer())
	f.wantStreak(Streak{})
	f.wantLastSuccess(end.Time())

	f.runAll(jobtype.Failed, oneCustomer())
	if streak := f.st.FailureStreak(f.spec); streak.Count != 1 || f.st.IrregularFailure != nil {
		t.Errorf("the state is %s", EncodeState(&f.st))
	}
}

func TestDownstreamJobRecoversByARunForTheSameTime(t *testing.T) {
	f := newFleetRecord(t, invoicesJob(schedule.Manual()), 1)
	tonight := f.env.Now
	after := func(night clock.Micros, backfill bool) Event {
		run := downstreamRun{ID: f.env.Now, nominal: night, kind: jobtype.Succeeded, Origin: origin{job: "extract", fire: f.env.Now, backfill: backfill}}
		return Event{Type: EventDelivery, Delivery: &Delivery{From: "extract", Sent: f.env.Now, Runs: []downstreamRun{run}}}
	}
	f.runAll(jobtype.Failed, after(tonight, false))
	failed := f.st.FailureStreak(f.spec)

	f.runAll(jobtype.Succeeded, oneCustomer())
	f.runAll(jobtype.Succeeded, after(tonight-7*clock.Day, true))
	f.wantStreak(failed)
	f.wantLastSuccess(time.Time{})
	if fire := f.st.LastSuccessFire(f.spec); fire != 0 {
		t.Errorf("the handler would continue from %v", fire.Time())
	}

	end := f.runAll(jobtype.Succeeded, after(tonight, true))
	f.wantStreak(Streak{})
	f.wantLastSuccess(end.Time())
}

func TestSuccessOfAnEarlierRunLeavesALaterFailure(t *testing.T) {
	for _, keep := range []int{-1, 20} {
		f := newFleetRecord(t, jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Every(time.Hour)), Overlap: jobtype.OverlapAllow, Keep: keep}, 1)
		for range 3 {
			f.env.Now = f.st.Cursor
			f.step()
		}
		runs := f.st.Runs
		for _, i := range []int{0, 2, 1} {
			kind := []jobtype.OutcomeKind{jobtype.Failed, jobtype.Succeeded, jobtype.Failed}[i]
			f.step(Event{Type: EventFinished, Claim: runs[i].Claim, Kind: kind, At: f.env.Now})
		}
		f.wantStreak(Streak{Count: 1, Since: runs[2].Fire})
		f.runNight(jobtype.Succeeded)
		f.wantStreak(Streak{})
	}
}

func TestLostCustomRunIsWithdrawnWithoutEndingTheStreak(t *testing.T) {
	f := newFleetRecord(t, invoicesJob(schedule.Every(24*time.Hour)), 1)
	night, _ := f.runNight(jobtype.Failed)
	f.step(oneCustomer())
	lost := f.st.Runs[0]
	f.finishAll(func(*Run) jobtype.OutcomeKind { return jobtype.Lost })
	if f.st.CurrentIrregularFailure() == nil {
		t.Error("the lost run is not reported")
	}

	f.step(Event{Type: EventFinished, Run: &lost, Claim: lost.Claim, Kind: jobtype.Succeeded, At: f.env.Now})
	f.wantStreak(Streak{Count: 1, Since: night})
	if failure := f.st.IrregularFailure; failure != nil {
		t.Errorf("the state still has %+v", failure)
	}
}

func TestCustomRunThatFailsOnOnePodIsNoSuccessForAJoin(t *testing.T) {
	job := invoicesJob(schedule.Every(24 * time.Hour))
	job.EveryPod, job.OnSuccess = jobdef.AllPods, []string{"report"}
	f := newFleetRecord(t, job, 3)
	f.step(oneCustomer())
	first := f.st.Runs[0].Fire
	f.finishAll(func(r *Run) jobtype.OutcomeKind {
		if r.Fire == first {
			return jobtype.Failed
		}
		return jobtype.Succeeded
	})
	if outbox := f.st.Chain.Outbox; len(outbox) != 2 || outbox[0].AllPods || outbox[1].AllPods {
		t.Errorf("the outbox is %+v", outbox)
	}
}
