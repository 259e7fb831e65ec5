//go:build belfrysim

package step

import (
	"testing"

	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// TestRelease_StepBrokenRules disables four of the step function's safety rules, one at a time, and checks
// that the property test detects each of them. It needs the belfrysim build tag.
func TestRelease_StepBrokenRules(t *testing.T) {
	for _, rule := range []string{"nolast", "eager", "absentdead", "norenew"} {
		t.Run(rule, func(t *testing.T) {
			t.Cleanup(func() { breakRule(t, "") })
			const games = 400
			for seed := range uint64(games) {
				breakRule(t, rule)
				_, err := play(randomMoves(seed), gameTime)
				if err == nil {
					continue
				}
				t.Logf("detected with seed %d: %v", seed, err)
				breakRule(t, "")
				if _, err := play(randomMoves(seed), gameTime); err != nil {
					t.Errorf("the same sequence fails with the rule enabled: %v", err)
				}
				return
			}
			t.Errorf("none of %d sequences detected the disabled rule", games)
		})
	}
}

func breakRule(t *testing.T, name string) {
	t.Helper()
	if err := simswitch.Break(name); err != nil {
		t.Fatal(err)
	}
}
