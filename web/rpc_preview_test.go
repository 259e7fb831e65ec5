package web

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func putAll(t *testing.T, c *rpc.Client, o core.PutOptions, jobs ...core.Job) (results []core.PutResult) {
	t.Helper()
	for r, err := range c.PutAll(t.Context(), jobs, o) {
		if err != nil {
			t.Fatal(err)
		}
		results = append(results, r)
	}
	return results
}

// renameCalls makes the server receive every call of one method as a call of another.
func (b *fixture) renameCalls(from, to string) {
	next := b.handler
	b.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.Replace(r.URL.Path, from, to, 1)
		next.ServeHTTP(w, r)
	})
}

func TestPreviewIsTheSameForEveryRole(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeams(t)
		inside, linked, grouped := hourly("ours/new", "work"), hourly("ours/linked", "work"), hourly("ours/grouped", "work")
		inside.OnSuccess = []string{"ours/job"}
		linked.OnSuccess = []string{otherTeam + "/job"}
		grouped.Group, grouped.GroupLimit = otherTeam+"/group", 1
		jobs := []core.Job{hourly("ours/job", "work"), inside, linked, grouped, hourly(otherTeam+"/job", "work"), hourly("belfry:x", "work")}
		want := []core.PutKind{core.PutChanged, core.PutCreated, core.PutRefused, core.PutRefused, core.PutRefused, core.PutRefused}
		for role := admintype.RoleViewer; role <= admintype.RoleEditor; role++ {
			for name, scope := range scopes {
				var got []core.PutKind
				for _, r := range putAll(t, b.remote(b.as(name+"-"+role.String(), role, scope)), core.PutOptions{DryRun: true}, jobs...) {
					got = append(got, r.Kind)
				}
				if !slices.Equal(got, want) {
					t.Errorf("%v in the %s scope: %v, want %v", role, name, got, want)
				}
			}
		}
		if b.logged.Len() > 0 {
			t.Errorf("a preview was logged as a change: %s", b.logged)
		}
	})
}

func TestFailedPutRevealsNothingOutsideTheScope(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeams(t)
		job := hourly(otherTeam+"/job", "work")
		job.DaysOff = []string{"missing"}
		for _, role := range []admintype.Role{admintype.RoleViewer, admintype.RoleEditor} {
			for name, scope := range scopes {
				c := b.remote(b.as(name+"-"+role.String(), role, scope))
				r := putAll(t, c, core.PutOptions{DryRun: role == admintype.RoleViewer}, job)[0]
				if r.Old != nil || !errors.Is(r.Err, core.ErrForbidden) {
					t.Errorf("%v in the %s scope: %+v, %v", role, name, r.Old, r.Err)
				}
			}
		}
	})
}

func TestPreviewNeverWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		b.renameCalls("PutAll", "PreviewPut")
		o := core.PutOptions{Calendars: []core.Calendar{{Name: "new"}}}
		r := putAll(t, b.remote(b.as("admin", admintype.RoleAdmin, admintype.Grant{})), o, hourly("new", "work"))[0]
		if r.Err != nil || r.Kind != core.PutCreated {
			t.Errorf("the preview has the result %v, %v", r.Kind, r.Err)
		}
		calendars, _ := b.s.Calendars(t.Context())
		if _, err := b.s.Job(t.Context(), "new"); !errors.Is(err, core.ErrNotFound) || len(calendars) > 0 {
			t.Errorf("the job: %v; the calendars: %v", err, calendars)
		}
	})
}
