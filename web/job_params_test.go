package web

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/belfrytest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestRunWithParametersAndFindIt(t *testing.T) {
	t.Parallel()
	register := func(s *core.Scheduler) {
		s.Handle("resend", func(_ context.Context, run core.Run) error {
			fmt.Fprintln(run.Output(), "connecting\nunknown customer")
			return errors.New("exit status 1")
		})
	}
	belfrytest.Run(t, register, func(t *testing.T, c *belfrytest.Cluster) {
		b := &fixture{t: t, s: c.Scheduler, handler: Handler(c.Scheduler, &Options{Trust: nobody})}
		c.Put(core.Job{ID: "resend", Schedule: core.Manual(), Params: []core.Param{{Name: "id", Type: jobtype.ParamInteger}, {Name: "note"}}})
		operator := b.as("support", admintype.RoleOperator, admintype.Grant{})
		for body, want := range map[string]string{
			`{"params": {"id": 1.5}}`:             `"field":"params.id"`,
			`{"params": {"id": null}}`:            "an object, a list or null",
			`{"params": {"note": "\ud800"}}`:      "invalid surrogate",
			`{"params": {"other": "a"}}`:          "use id, note",
			`{"params": ["a"]}`:                   "not an object",
			`{"params": {"id": 1}, "payload": 1}`: "remove params or payload",
		} {
			b.want(422, want, "POST", "jobs/resend/runs", body, operator...)
		}

		const valid = `{"params": {"id": 9007199254740993}}`
		b.want(403, "", "POST", "jobs/resend/runs", valid, b.as("reader", admintype.RoleViewer, admintype.Grant{})...)
		b.want(403, "", "POST", "jobs/resend/runs", valid, b.as("other", admintype.RoleOperator, admintype.Grant{Prefixes: []string{"x"}})...)
		b.want(202, "", "POST", "jobs/resend/runs", valid, operator...)
		c.Advance(5 * time.Second)
		b.want(200, `"last_line":"unknown customer"`, "GET", "recent-runs", "", operator...)
		for query, want := range map[string]int{"": 1, "q=id%3D9007199254740993": 1, "q=unknown+customer": 1, "q=connecting": 0} {
			if runs, _ := b.recentRuns(query, operator...); len(runs) != want {
				t.Errorf("%s: got %v, want %d runs", query, runs, want)
			}
		}
	})
}

func TestTextParameterOfAnExecJobIsRestricted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const run = `{"params": {"who": "ann; id"}}`
		b := newFixture(t, Options{})
		b.want(201, "", "PUT", "jobs/send", `{"schedule": "manual", "handler": "exec", "payload": {"argv": ["true"]}, "params": [{"name": "who"}]}`)
		b.want(422, "only letters, digits", "POST", "jobs/send/runs", run)
		b.want(200, "", "PATCH", "jobs/send", `{"params": [{"name": "who", "pattern": ".+"}]}`)
		b.want(202, "", "POST", "jobs/send/runs", run)
	})
}
