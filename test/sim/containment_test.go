//go:build belfrysim

package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// TestContainment checks that no healthy task is lost beside a failing pod, hung handlers and tasks
// that kill their pod, separately and together.
func TestContainment(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	for i := range (*seeds + 1) / 2 {
		seed := *from + uint64(i)
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			w := drawContainmentWorkload(seed)
			t.Log(w)
			r := runWorkload(t, "broken", w, func(r *workloadRun) bool { return r.unfinished == 0 || r.now() >= culpritDelay })
			r.checkTenants(t, r.checkComplete)
		})
	}
}

// drawContainmentWorkload returns a backlog of slow tasks on few workers, with the broken tasks at
// random places near the front.
func drawContainmentWorkload(seed uint64) *workload {
	r := rand.New(rand.NewPCG(seed, 3))
	parts := []struct {
		pod          bool
		hung, poison int
	}{{pod: true, hung: 1, poison: 1}, {pod: true}, {hung: 2}, {poison: 3}}[seed%4]
	w := &workload{seed: seed, pods: 1 + r.IntN(4), workers: 6, busy: true, oneWay: between(r, time.Millisecond, 5*time.Millisecond)}
	retry := quickRetry(5)
	if parts.pod {
		w.failingPod = true
		w.pods = max(w.pods-1, 2)
		if parts.poison > 0 { // the failing pod is sometimes the only live one
			retry = quickRetry(10)
		}
	}
	add := func(t tenant) *tenant {
		t.handler = workloadHandlers[0]
		t.retry = retry
		w.tenants = append(w.tenants, &t)
		return &t
	}

	ungrouped := add(tenant{name: "ungrouped"})
	shared := add(tenant{name: "shared", group: "shared", limit: 3})
	var ordered []*tenant
	for n := range 5 {
		name := fmt.Sprint("ordered-", n)
		ordered = append(ordered, add(tenant{name: name, group: name, limit: 1, ordered: true}))
	}
	for n := range 80 * w.pods {
		task := plannedTask{tenant: ungrouped, duration: between(r, 500*time.Millisecond, 3*time.Second)}
		switch r.IntN(8) {
		case 0:
			task.tenant = shared
		case 1:
			task.tenant = oneOf(r, ordered...)
		case 2, 3:
			name := fmt.Sprint("single-", n)
			task.tenant = add(tenant{name: name, group: name, limit: 1})
		}
		w.tasks = append(w.tasks, task)
	}
	for n := range parts.hung {
		hung := add(tenant{name: fmt.Sprint("hung-", n), fault: faultHangs})
		w.tasks = slices.Insert(w.tasks, r.IntN(10), plannedTask{tenant: hung, duration: time.Hour})
	}
	for n := range parts.poison {
		poison := add(tenant{name: fmt.Sprint("poison-", n), fault: faultPoison})
		if r.IntN(2) == 0 {
			poison.group = ordered[0].group
			poison.ordered = true
		}
		w.tasks = slices.Insert(w.tasks, r.IntN(40), plannedTask{tenant: poison, duration: 400 * time.Millisecond})
	}
	return w
}
