package faults_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A faultKind is one way in which the nemesis disturbs the system.
type faultKind struct {
	name string

	// resource names what the fault acts on. Two faults on the same resource never overlap. If
	// targets is not 0, the fault acts on one of that many resources, such as one pod.
	resource string
	targets  int

	shortest, longest time.Duration
	reserves          time.Duration // how much longer the plan keeps the resource free

	// inject begins the fault. It returns nil if the fault is impossible at present. Once the
	// fault's length has passed, undo is called repeatedly until it reports that the fault has ended.
	inject func(n *nemesis, f *plannedFault) (undo func() (done bool))
}

// A plannedFault is one entry in the nemesis's plan.
type plannedFault struct {
	kind       *faultKind
	at, length time.Duration
	resource   string
	target     int
	choice     int // a random number from 0 to 11, for the kind's own choices
}

// meanFaultGap is the average time between the starts of two faults.
const meanFaultGap = 4 * time.Second

// planFaults returns the faults for a seed in the order of their starts. It goes through all kinds
// in a random order again and again, so that even a short run has each kind.
func planFaults(seed uint64, length time.Duration, kinds []faultKind) []plannedFault {
	random := rand.New(rand.NewPCG(seed, 0))
	freeAt := map[string]time.Duration{}
	var plan []plannedFault
	var next time.Duration
	for next < length {
		for _, i := range random.Perm(len(kinds)) {
			kind := &kinds[i]
			f := plannedFault{kind: kind, resource: kind.resource, choice: random.IntN(12)}
			if kind.targets > 0 {
				f.target = random.IntN(kind.targets)
				f.resource = fmt.Sprint(kind.resource, " ", f.target)
			}
			next += time.Duration(random.Int64N(int64(2 * meanFaultGap)))
			f.at = max(next, freeAt[f.resource])
			f.length = kind.shortest + time.Duration(random.Int64N(int64(kind.longest-kind.shortest)+1))
			if f.at < length && f.at < next+time.Minute {
				plan = append(plan, f)
				freeAt[f.resource] = f.at + f.length + kind.reserves + 2*time.Second
			}
		}
	}
	slices.SortStableFunc(plan, func(a, b plannedFault) int { return int(a.at - b.at) })
	return plan
}

func TestPlanFaults(t *testing.T) {
	kinds := slices.Concat(podFaultKinds(), operationKinds())
	plan := planFaults(1, 10*time.Minute, kinds)
	if !slices.Equal(plan, planFaults(1, 10*time.Minute, kinds)) || slices.Equal(plan, planFaults(2, 10*time.Minute, kinds)) {
		t.Error("the plan does not depend on the seed alone")
	}
	planned, overlapping := map[*faultKind]bool{}, 0
	for i, f := range plan {
		planned[f.kind] = true
		for _, earlier := range plan[:i] {
			if earlier.at+earlier.length <= f.at {
				continue
			}
			overlapping++
			if earlier.resource == f.resource {
				t.Errorf("%s and %s overlap on %s", earlier.kind.name, f.kind.name, f.resource)
			}
		}
	}
	if len(planned) != len(kinds) || overlapping < len(plan)/2 {
		t.Errorf("the plan has %d of %d kinds, and %d overlaps among %d faults", len(planned), len(kinds), overlapping, len(plan))
	}
}
