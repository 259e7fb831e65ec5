//go:build belfrysim

package dispatch_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// TestRelease_BrokenDispatchScripts disables one rule of the dispatcher at a time, and expects the
// script that specifies the rule to notice. It needs the belfrysim build tag.
func TestRelease_BrokenDispatchScripts(t *testing.T) {
	for rule, name := range map[string]string{
		"firstread":     "confirm.txt",
		"nogate":        "order.txt",
		"norewind":      "full_head.txt",
		"nooffers":      "offers.txt",
		"staleoverride": "overrides.txt",
	} {
		t.Run(rule, func(t *testing.T) {
			if err := simswitch.Break(rule); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = simswitch.Break("") }()
			if !deviates(t, filepath.Join("testdata", name)) {
				t.Errorf("%s passes with the rule disabled", name)
			}
		})
	}
}

// deviates runs a script up to the first command with unexpected output, and reports whether there
// is such a command.
func deviates(t *testing.T, path string) (found bool) {
	t.Helper()
	s := &script{}
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		t.Helper()
		if found {
			return d.Expected
		}
		if got, want := s.run(t, d), strings.TrimSpace(d.Expected); got != want {
			t.Logf("%s: got %q, want %q", d.Pos, got, want)
			found = true
		}
		return d.Expected
	})
	return found
}
