package web

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// requiredRoles returns one line for each route and each RPC method, with the role that it needs.
func requiredRoles() []string {
	var lines []string
	for _, r := range routeTable() {
		role := cmp.Or(r.operation.Role().String(), "denied")
		if r.public {
			role = "public"
		}
		lines = append(lines, r.method+" "+r.path+" "+role)
	}
	for method, performed := range rpc.Methods() {
		lines = append(lines, "RPC "+method+" "+performed.Role().String())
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

func TestRouteWithoutOperationIsDenied(t *testing.T) {
	t.Parallel()
	admin := user{access: admin.Access{{Role: admintype.RoleAdmin}}}
	ctx := context.WithValue(t.Context(), userKey{}, admin)
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		w := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(ctx, method, "/api/v1/new", http.NoBody)
		new(api).serve(w, r, &route{method: method, path: "/new"})
		if w.Code != http.StatusForbidden {
			t.Errorf("%s as an admin: %d %s", method, w.Code, w.Body)
		}
	}
}

// TestMethodWithoutOperationIsDenied matters because Local inherits every method of the Scheduler,
// and the server finds methods by reflection.
func TestMethodWithoutOperationIsDenied(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		admin := b.as("admin", admintype.RoleAdmin, admintype.Grant{})
		for method := range reflect.TypeFor[*rpc.Local]().Methods() {
			_, hasOperation := rpc.Methods()[method.Name]
			// The empty body is invalid, so a method with an operation is found but does not run.
			want := http.StatusNotFound
			if hasOperation {
				want = http.StatusUnprocessableEntity
			}
			if w := b.stream(http.MethodPost, "/api/v1/rpc/"+method.Name, "", admin); w.Code != want {
				t.Errorf("%s as an admin: %d %s, want %d", method.Name, w.Code, w.Body, want)
			}
		}
	})
}

// TestRunWithPayloadNeedsTheSameRole covers the route that performs two operations. It admits
// operators, and relies on the Scheduler to require the RPC method's role for a payload.
func TestRunWithPayloadNeedsTheSameRole(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		b.put(hourly("job", "work"))
		for role := admintype.RoleViewer; role <= admintype.RoleAdmin; role++ {
			w := b.stream(http.MethodPost, "/api/v1/jobs/job/runs", `{"payload": 1}`, b.as(role.String(), role, admintype.Grant{}))
			denied := w.Code == http.StatusForbidden
			wantDenied := role < rpc.Methods()["RunWith"].Role()
			if denied != wantDenied {
				t.Errorf("%v: %d %s", role, w.Code, w.Body)
			}
		}
	})
}
