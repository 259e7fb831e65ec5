//go:build belfrysim

package sim

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

var brokenKind = flag.String("broken", "", "the broken part in TestHealthyWork: none, pod, tenant, outage, hung, poison or crashes")

// TestHealthyWork runs random workloads with and without a broken part, and checks that each healthy
// tenant and job keeps its speed.
func TestHealthyWork(t *testing.T) {
	if err := core.BreakRule(""); err != nil {
		t.Fatal(err)
	}
	if *brokenKind != "" && *brokenKind != "none" && !slices.Contains(brokenKinds, *brokenKind) {
		t.Fatalf("unknown -broken=%s; use none or one of %v", *brokenKind, brokenKinds)
	}
	count := len(brokenKinds)
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "seeds" {
			count = *seeds
		}
	})
	for i := range count {
		seed := *from + uint64(i)
		kind := cmp.Or(*brokenKind, brokenKinds[seed%uint64(len(brokenKinds))])
		t.Run(fmt.Sprint(seed, "-", kind), func(t *testing.T) {
			w := drawBrokenWorkload(seed, kind)
			t.Log(w)
			if w.killsPods() {
				compareRecovery(t, w)
			} else {
				compareSpeed(t, w)
			}
		})
	}
}

// compareSpeed runs w and its baseline for the same time, and compares their successes.
func compareSpeed(t *testing.T, w *workload) {
	t.Helper()
	horizon := workPeriod + 30*time.Second
	if w.busy {
		horizon += busySlack
	}
	if w.outage != "" {
		horizon += outageLength + resumeTime
	}
	base := runWorkload(t, "baseline", w.baseline(), until(horizon))
	broken := runWorkload(t, "broken", w, until(horizon))
	broken.checkTenants(t, func(tenant *tenant) error {
		return cmp.Or(broken.checkSpeed(base, tenant), broken.checkRate(tenant))
	})
}

// compareRecovery runs w and its baseline until their work is complete, and compares how long that took.
func compareRecovery(t *testing.T, w *workload) {
	t.Helper()
	base := runWorkload(t, "baseline", w.baseline(), untilRecovered(time.Hour))
	if base.unfinished > 0 {
		t.Fatalf("%d tasks and jobs are unfinished without a broken part", base.unfinished)
	}
	broken := runWorkload(t, "broken", w, untilRecovered(base.ended+culpritDelay))
	broken.checkTenants(t, func(tenant *tenant) error {
		if len(w.crashes) > 0 {
			return cmp.Or(broken.checkRestarts(tenant), broken.checkFinished(base, tenant))
		}
		return broken.checkFinished(base, tenant)
	})
	if broken.culprits > 0 {
		t.Errorf("the task that kills its pod is not lost after %v and %d crashes", broken.ended, len(broken.killed))
	}
}
