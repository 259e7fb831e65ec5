package evidence

import (
	"fmt"
	"math"
	"slices"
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

// assignmentsNeeded returns the number of assignments from which the given number of idle pods is a
// violation. One assignment misses a given set of that many pods with probability 1-idle/pods, so n
// assignments miss some set with a probability of at most sets * (1-idle/pods)^n (the union bound).
func assignmentsNeeded(pods, idle int) int {
	if idle < 1 || idle >= pods {
		return 1
	}
	logSets := 0.0
	for i := range idle {
		logSets += math.Log(float64(pods-i) / float64(i+1))
	}
	return int(math.Ceil((math.Log(maxFalseFailure) - logSets) / math.Log(1-float64(idle)/float64(pods))))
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

// checkSpread reports the pods that executed nothing, unless chance can explain it. It considers only
// the triggers that became due after those pods started.
func (rep *Report) checkSpread(run *Run, records []Record) {
	pods := max(rep.PodCount, run.Pods)
	rep.Absent = pods - rep.PodCount
	settled := rep.Now.Add(-rep.Settle) // a pod may still be executing a later trigger
	total := countAssignments(records, time.Time{}, settled)
	rep.SpreadRequired = total >= assignmentsNeeded(pods, 1)

	idle, missed := improbablyIdle(rep.Idle, pods, records, settled)
	for _, f := range idle {
		detail := fmt.Sprintf("the pod of %s started at %s and executed nothing, while other pods executed at least %d triggers", f.File, stamp(f.Opened), missed)
		rep.violate(Violation{Check: CheckSpread, Files: []string{f.File}, Detail: detail})
	}

	// Even an idle pod announces itself, so chance cannot explain a pod without a file. The lowest
	// threshold only gives the pods time to start.
	if rep.Absent > 0 && total >= assignmentsNeeded(pods, pods-1) {
		rep.violate(Violation{Check: CheckSpread, Detail: fmt.Sprintf("%d of %d pods executed anything", rep.PodCount-len(rep.Idle), run.Pods)})
	}
}

// improbablyIdle returns the largest set of idle pods that chance cannot explain, and the number of
// assignments that all of them missed. It drops the pod that started last until the rest have missed
// enough, because a late pod shortens the period that counts.
func improbablyIdle(files []IdleFile, pods int, records []Record, until time.Time) (idle []IdleFile, missed int) {
	idle = slices.SortedStableFunc(slices.Values(files), func(a, b IdleFile) int { return a.Opened.Compare(b.Opened) })
	for ; len(idle) > 0; idle = idle[:len(idle)-1] {
		missed = countAssignments(records, idle[len(idle)-1].Opened, until)
		if missed >= assignmentsNeeded(pods, len(idle)) {
			return idle, missed
		}
	}
	return nil, 0
}
