package web

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/remote"
)

// requiredRoles returns one line for each route and each RPC method, with the role that it needs.
func requiredRoles() []string {
	var lines []string
	for _, r := range routeTable() {
		role := cmp.Or(r.role.String(), "denied")
		if r.public {
			role = "public"
		}
		lines = append(lines, r.method+" "+r.path+" "+role)
	}
	for method, role := range remote.Methods() {
		lines = append(lines, "RPC "+method+" "+role.String())
	}
	slices.Sort(lines)
	return lines
}

// TestRequiredRoles compares the roles with a recorded list. The other access tests take their
// expectations from the code, so they would not notice that existing tokens gain or lose access.
func TestRequiredRoles(t *testing.T) {
	t.Parallel()
	const file = "testdata/roles.txt"
	recorded := strings.Split(strings.TrimSpace(fileText(t, file)), "\n")
	current := requiredRoles()
	for _, line := range recorded {
		if !slices.Contains(current, line) {
			t.Errorf("%q no longer holds", line)
		}
	}
	for _, line := range current {
		if !slices.Contains(recorded, line) {
			t.Errorf("%q is new; if that is intended, add it to %s", line, file)
		}
	}
}
