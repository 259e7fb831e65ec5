package evidence

import (
	"fmt"
	"math"
	"time"

	"github.com/belfry-io/belfry/core"
)

// maxFalseFailure is the highest probability with which the spread check may fail a healthy cluster.
// It applies to the whole cluster, not to each pod.
const maxFalseFailure = 1e-6

// An assignment is one random choice of a pod. The scheduler chooses a pod for each stripe and second
// (R13), so all triggers that share both go to the same pod and count as one choice.
type assignment struct {
	stripe int
	second int64 // Unix time
}

// assignmentsNeeded returns the number of assignments from which an idle pod is a violation. One
// assignment misses a given pod with probability 1-1/pods, so n assignments leave some pod idle with
// a probability of at most pods * (1-1/pods)^n (the union bound).
func assignmentsNeeded(pods int) int {
	if pods <= 1 {
		return 1
	}
	p := float64(pods)
	return int(math.Ceil(math.Log(maxFalseFailure/p) / math.Log(1-1/p)))
}

// stripeOf returns the stripe of a job's record.
func stripeOf(job string) int { return core.StripeOf("job/"+job, core.DefaultStripes) }

// countAssignments counts the assignments of the scheduled triggers that were executed and have a
// fire time between from and to, both exclusive.
func countAssignments(records []Record, from, to time.Time) int {
	seen := make(map[assignment]bool)
	for i := range records {
		if r := &records[i]; r.Nominal.IsZero() && r.Fire.After(from) && r.Fire.Before(to) {
			seen[assignment{stripeOf(r.Job), r.Fire.Unix()}] = true
		}
	}
	return len(seen)
}

// checkSpread reports a pod that executed nothing, unless chance can explain it. It considers only
// the triggers that became due after the pod started.
func (rep *Report) checkSpread(run *Run, records []Record) {
	needed := assignmentsNeeded(max(rep.PodCount, run.Pods))
	settled := rep.Now.Add(-rep.Settle) // a pod may still be executing a later trigger
	rep.SpreadRequired = countAssignments(records, time.Time{}, settled) >= needed
	if !rep.SpreadRequired {
		return
	}
	for _, f := range rep.Idle {
		if n := countAssignments(records, f.Opened, settled); n >= needed {
			detail := fmt.Sprintf("the pod of %s started at %s and executed nothing, while other pods executed at least %d triggers", f.File, stamp(f.Opened), n)
			rep.violate(Violation{Check: CheckSpread, Files: []string{f.File}, Detail: detail})
		}
	}
	if run.Pods > rep.PodCount {
		rep.violate(Violation{Check: CheckSpread, Detail: fmt.Sprintf("%d of %d pods executed anything", rep.PodCount-len(rep.Idle), run.Pods)})
	}
}
