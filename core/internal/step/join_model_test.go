package step

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A joinModel runs the records of a join and its upstream jobs in a random order. The model is that
// the join runs exactly once for each night in which all upstream jobs have succeeded.
type joinModel struct {
	t        *testing.T
	random   *rand.Rand
	required []string
	sources  []string // the job that is backfilled for each required job
	delays   float64  // probability that another step overtakes a delivery
	pods     int      // runs for each upstream trigger
	records  map[string]*fleetRecord
	failures float64                   // share of the upstream runs that fail
	nights   map[string]map[int]int    // successful runs, by job and night
	times    map[string][]clock.Micros // nominal times of the successful runs, by job
}

const firstNight = scriptDay - 10_000*clock.Day

func newJoinModel(t *testing.T, seed uint64, jobs int) *joinModel {
	t.Helper()
	m := &joinModel{t: t, pods: 1, random: rand.New(rand.NewPCG(seed, 0)), records: map[string]*fleetRecord{}, nights: map[string]map[int]int{}}
	for i := range jobs {
		id := fmt.Sprint(i, strings.Repeat("x", 198)) // long IDs test the size of the record
		m.required = append(m.required, id)
		nightly := schedule.Cron(fmt.Sprintf("%d 20 * * *", m.random.IntN(60)), "UTC")
		m.add(jobdef.Job{ID: id, Schedule: jobtype.Schedule(nightly), Overlap: jobtype.OverlapAllow, OnSuccess: []string{"report"}})
	}
	m.sources = slices.Clone(m.required)
	m.times = map[string][]clock.Micros{}
	m.add(jobdef.Job{ID: "report", Schedule: jobtype.Schedule(schedule.Manual()), Overlap: jobtype.OverlapAllow, Requires: m.required, RequiresWithin: time.Hour})
	return m
}

func (m *joinModel) add(job jobdef.Job) {
	m.records[job.ID] = newFleetRecord(m.t, job, 1)
	m.nights[job.ID] = map[int]int{}
}

func (m *joinModel) backfill(job int, from, to clock.Micros) {
	m.records[m.sources[job]].step(Event{Type: EventBackfill, From: firstNight + from*clock.Day, To: firstNight + to*clock.Day})
}

// advance ends about half of a job's runs, and delivers its outbox. Some acknowledgements are lost.
func (m *joinModel) advance(id string) {
	record := m.records[id]
	record.env.Now += RedeliverAfter
	var events []Event
	for _, i := range m.random.Perm(len(record.st.Runs)) {
		run := &record.st.Runs[i]
		if run.Claim == "" || m.random.IntN(2) == 0 {
			continue
		}
		result := RunResult{Claim: run.Claim, Kind: jobtype.Failed, At: record.env.Now}
		if id == "report" || m.random.Float64() >= m.failures {
			result.Kind = jobtype.Succeeded
			m.nights[id][int((run.Nominal-firstNight)/clock.Day)]++
			m.times[id] = append(m.times[id], run.Nominal)
		}
		events = append(events, Event{Type: EventFinished, RunResult: result})
	}
	if record.step(events...).Outbox == nil {
		return
	}
	if ack := m.deliver(id); m.random.IntN(5) > 0 {
		record.step(Event{Type: EventDeliveryAck, Ack: ack})
	}
}

// deliver delivers a job's outbox. Other jobs may advance between its reads and its writes.
func (m *joinModel) deliver(id string) *DeliveryAck {
	from := m.records[id]
	graph := m.graph()
	ack := &DeliveryAck{Accepted: map[string]clock.Micros{}}
	sent := from.st.Chain.Sent
	deliveries := graph.Deliveries(from.spec, from.st.Chain)
	for m.random.Float64() < m.delays {
		m.advance(m.required[m.random.IntN(len(m.required))])
	}
	for _, to := range slices.Sorted(maps.Keys(deliveries)) {
		record := m.records[to]
		record.step(Event{Type: EventDelivery, Delivery: deliveries[to]})
		ack.Accepted[to] = record.st.Chain.Receipt(id)
		graph[to] = ChainNodeOf(record.spec, &record.st)
	}
	ack.Joins = graph.CheckJoins(id, sent)
	return ack
}

func (m *joinModel) graph() ChainGraph {
	graph := ChainGraph{}
	for id, record := range m.records {
		graph[id] = ChainNodeOf(record.spec, &record.st)
	}
	return graph
}

// run finishes all work, and checks that each complete night has one report.
func (m *joinModel) run(burst int) {
	m.t.Helper()
	m.finish(burst)
	m.check()
}

// finish advances the jobs in bursts of random length until all work has ended.
func (m *joinModel) finish(burst int) {
	m.t.Helper()
	for range 10_000 {
		busy := slices.DeleteFunc(slices.Sorted(maps.Keys(m.records)), func(id string) bool {
			state := &m.records[id].st
			return len(state.Runs)+len(state.Backfills) == 0 && !state.needsDelivery()
		})
		if len(busy) == 0 {
			return
		}
		id := busy[m.random.IntN(len(busy))]
		for range 1 + m.random.IntN(burst) {
			m.advance(id)
		}
	}
	m.t.Fatal("the backfills do not end")
}

func (m *joinModel) check() {
	m.t.Helper()
	want := map[int]int{}
	for night := range m.nights[m.required[0]] {
		if !slices.ContainsFunc(m.required, func(id string) bool { return m.nights[id][night] < m.pods }) {
			want[night] = 1
		}
	}
	if got := m.nights["report"]; !maps.Equal(got, want) {
		m.t.Errorf("the report must run once for each of %d nights, but its runs for %d nights differ", len(want), len(got))
	}
}

// repair backfills each failed night.
func (m *joinModel) repair(nights int) {
	m.failures = 0
	for _, night := range m.random.Perm(nights) {
		for job, id := range m.required {
			if m.nights[id][night] == 0 {
				m.backfill(job, clock.Micros(night), clock.Micros(night+1))
				m.run(1)
			}
		}
	}
}

func TestJoinRunsEachCompleteNightOnce(t *testing.T) {
	const nights = 90
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newJoinModel(t, seed, 2+int(seed%3))
			m.failures = 0.1 * float64(seed%2)
			for job := range m.required {
				m.backfill(job, 0, nights)
			}
			m.run(4)
			if skipped := m.records["report"].st.Counts.SkippedMisfire; m.failures == 0 && skipped > 0 {
				t.Errorf("%d rounds were recorded as skipped, although no run failed", skipped)
			}
			m.repair(nights)
			if got := len(m.nights["report"]); got != nights {
				t.Errorf("%d reports after the repair", got)
			}
		})
	}
}

// Each job runs alone until it has to wait, before all jobs run together.
func TestRelease_JoinOfLongBackfills(t *testing.T) {
	type ranges [][2]clock.Micros
	for name, c := range map[string]struct {
		backfills []ranges
		failures  float64
	}{
		"same nights":     {backfills: []ranges{{{0, 3000}}, {{0, 3000}}}},
		"many failures":   {backfills: []ranges{{{0, 5000}}, {{0, 5000}}}, failures: 0.5},
		"different start": {backfills: []ranges{{{0, 4000}}, {{2500, 4000}, {0, 2500}}}},
		"opposite order":  {backfills: []ranges{{{0, 1500}, {1500, 3000}}, {{1500, 3000}, {0, 1500}}}},
		"three jobs":      {backfills: []ranges{{{0, 3000}}, {{1000, 3000}, {0, 1000}}, {{500, 3000}, {0, 500}}}, failures: 0.1},
		"sixteen jobs":    {backfills: slices.Repeat([]ranges{{{0, 400}}}, 16)},
	} {
		t.Run(name, func(t *testing.T) {
			m := newJoinModel(t, 1, len(c.backfills))
			m.failures = c.failures
			for job, backfills := range c.backfills {
				for _, r := range backfills {
					m.backfill(job, r[0], r[1])
				}
				for range 120 {
					m.advance(m.required[job])
				}
			}
			m.run(6)
		})
	}
}

func TestJoinCountsALateSuccessThroughOnEnd(t *testing.T) {
	m := newJoinModel(t, 1, 1)
	id := m.required[0]
	m.add(jobdef.Job{ID: "cleanup", Schedule: jobtype.Schedule(schedule.Manual())})
	m.add(jobdef.Job{ID: id, Schedule: jobtype.Schedule(schedule.Manual()), OnEnd: []string{"cleanup", "report"}})
	upstream := m.records[id]
	run := upstream.step(Event{Type: EventRunNow}).Start[0]
	upstream.step(Event{Type: EventReleased, Claim: run.Claim})
	upstream.step(Event{Type: EventDeliveryAck, Ack: m.deliver(id)})
	if upstream.st.Counts.Lost != 1 {
		t.Fatalf("the run is not lost: %+v", upstream.st.Counts)
	}

	upstream.step(Event{Type: EventFinished, Run: &run, Claim: run.Claim, Kind: jobtype.Succeeded, At: upstream.env.Now})
	m.deliver(id)
	m.deliver(id)
	for _, job := range []string{"cleanup", "report"} {
		if runs := len(m.records[job].st.Runs); runs != 1 {
			t.Errorf("%s has %d runs, want 1", job, runs)
		}
	}
}

func TestJoinDoesNotCountAnEveryPodJobThatEndsCancelled(t *testing.T) {
	m := newJoinModel(t, 1, 1)
	id := m.required[0]
	upstream := newFleetRecord(t, jobdef.Job{ID: id, Schedule: jobtype.Schedule(schedule.Manual()), EveryPod: jobdef.AllPods, OnSuccess: []string{"report"}}, 2)
	m.records[id] = upstream
	upstream.step(Event{Type: EventRunNow})
	upstream.finishAll(func(run *Run) jobtype.OutcomeKind {
		if run.Fire == upstream.st.Runs[0].Fire {
			return jobtype.Succeeded
		}
		return jobtype.Cancelled
	})
	m.deliver(id)
	if runs := m.records["report"].st.Runs; len(runs) > 0 {
		t.Errorf("the report runs without the work of one pod: %+v", runs)
	}
}

func TestJoinJudgesOverlappingEveryPodTriggersSeparately(t *testing.T) {
	const pods = 3
	for seed := range uint64(10) {
		m := newJoinModel(t, seed, 1)
		id := m.required[0]
		job := m.records[id].spec.Job
		job.EveryPod = jobdef.AllPods
		m.records[id] = newFleetRecord(t, job, pods)
		m.pods = pods
		m.failures = 0.1
		m.backfill(0, 0, 40)
		m.run(2)
	}
}
