//go:build belfrysim

package sim

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// TestRelease_BrokenDispatch verifies that the model of TestDispatch detects bugs. It disables one
// rule at a time, and expects the given check to report a violation within maxSeeds seeds. Each case
// enables only the features that its rule needs.
func TestRelease_BrokenDispatch(t *testing.T) {
	for _, b := range []struct{ name, rule, features, check string }{
		{"R14 late sweep", "latesweep", "varied-jobs,jobs,long", "job-progress"},
		{"R17 late claim", "lateclaim", "varied-jobs", "job-progress"},
		{"R51 no wait for the predecessor", "nogate", "ordered,failures", "order"},
		{"R52 no offers", "nooffers", "ordered,long,campaigns", "progress"},
	} {
		t.Run(b.name, func(t *testing.T) {
			if err := core.BreakRule(b.rule); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = core.BreakRule("") }()
			for seed := uint64(1); seed <= maxSeeds; seed++ {
				reports := map[string]string{}
				simulateDispatch(t, drawWithFeatures(t, seed, b.features, "all"), func(check, report string) { reports[check] = report })
				if report, found := reports[b.check]; found {
					headline, _, _ := strings.Cut(report, "\n")
					t.Logf("seed %d: %s", seed, headline)
					return
				}
			}
			t.Errorf("the check %q found no violation in %d seeds", b.check, maxSeeds)
		})
	}
}
