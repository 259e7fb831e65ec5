package cli

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// A disturbance is an ordinary event that fixes nothing.
type disturbance struct {
	name  string
	apply func(*site)
}

// These disturbances do end some problems.
const (
	workerRestart = "a restart of the workers"
	customRun     = "a customized run"
)

func disturbances() []disturbance {
	return []disturbance{
		{"a restart of the notifier's pod", func(x *site) { x.restart("monitor") }},
		{workerRestart, restartWorkers},
		{"a new leader", electLeader},
		{"a silent member", func(x *site) { x.alter(func(faults *siteFaults) { faults.silentMember = true }) }},
		{"an unrelated edit", func(x *site) { x.forEachJob(editDescription) }},
		{customRun, func(x *site) { x.forEachJob(runForOneCustomer) }},
		{"an old backfill", func(x *site) { x.forEachJob(backfillLastWeek) }},
	}
}

// endedByRestart returns the kinds whose cause is the pod's process itself.
func endedByRestart() []health.Kind {
	return []health.Kind{health.PodSilent, health.PodStuck, health.PodDraining}
}

// restart replaces a running pod by one with the same options and the same fault. The gap includes a
// check of the notifier.
func (x *site) restart(name string) {
	old := x.pods[name]
	select {
	case <-old.done:
		return
	default:
	}
	old.stop()
	x.wait(20 * time.Second)
	x.start(old.options)
	if old.configure != nil {
		x.configure(name, old.configure)
	}
}

// configure gives a pod a fault that a restart does not remove.
func (x *site) configure(name string, fault func(*sitePod)) {
	x.pods[name].configure = fault
	fault(x.pods[name])
}

func restartWorkers(x *site) {
	for _, name := range slices.Sorted(maps.Keys(x.pods)) {
		if name != "monitor" {
			x.restart(name)
		}
	}
}

func electLeader(x *site) {
	x.alter(func(faults *siteFaults) { faults.electing = true })
	x.wait(3 * time.Second)
	x.alter(func(faults *siteFaults) { faults.electing, faults.leader = false, faults.leader+1 })
}

// forEachJob sends a request about each job of the case, or about a new job if the case has none. A broken
// job or store may refuse the request.
func (x *site) forEachJob(request func(*site, *core.JobStatus) error) {
	var jobs []core.JobStatus
	for j, err := range x.client.Jobs(x.t.Context(), core.JobQuery{SkipTasks: true}) {
		x.must(err)
		if !strings.HasPrefix(j.ID, "belfry:") {
			jobs = append(jobs, j)
		}
	}
	if len(jobs) == 0 {
		j := core.Job{ID: "other", Handler: "work", Queue: "q", Schedule: core.Every(24 * time.Hour), Params: customerParam()}
		jobs = append(jobs, core.JobStatus{Job: j})
		if err := x.client.Put(x.t.Context(), j); err != nil {
			x.t.Log(err)
		}
	}
	for i := range jobs {
		if err := request(x, &jobs[i]); err != nil {
			x.t.Log(err)
		}
	}
}

func customerParam() []core.Param { return []core.Param{{Name: "customer", Default: "all"}} }

func editDescription(x *site, j *core.JobStatus) error {
	return x.client.Edit(x.t.Context(), j.ID, func(job *core.Job) error {
		job.Description = "Sends the invoices."
		return nil
	})
}

const oneCustomer = "C-7"

func runForOneCustomer(x *site, j *core.JobStatus) error {
	_, err := x.client.RunWithParams(x.t.Context(), j.ID, map[string]string{"customer": oneCustomer})
	return err
}

func backfillLastWeek(x *site, j *core.JobStatus) error {
	fire := j.Schedule.For(j.ID).Next(time.Now().Add(-7 * 24 * time.Hour))
	if fire.IsZero() {
		return nil
	}
	_, err := x.client.Backfill(x.t.Context(), j.ID, fire, fire.Add(time.Millisecond))
	return err
}

// isDisturbance reports whether a run must succeed although the handler is broken.
func isDisturbance(run *core.Run) bool {
	lastWeek := !run.Nominal.IsZero() && run.Fire.Sub(run.Nominal) > 5*24*time.Hour
	return lastWeek || run.Params.Get("customer") == oneCustomer
}
