package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

func asTeam(t *testing.T, prefixes ...string) context.Context {
	t.Helper()
	return admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleEditor, Prefixes: prefixes, Queues: []string{core.DefaultQueue}}})
}

func listedIDs(ctx context.Context, t *testing.T, s *core.Scheduler, q core.JobQuery) []string {
	t.Helper()
	var ids []string
	for job, err := range s.Jobs(ctx, q) {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, job.ID)
	}
	return ids
}

func TestPrefixMatchesTaskIDs(t *testing.T) {
	t.Parallel()
	const generated = "v6abcdefghijklmnopqrstuv"
	for _, c := range []struct {
		prefix, id string
		want       bool
	}{
		{"billing/", "mail~billing/1", true},
		{"billing/", "mail~billing/1:run:~" + generated, true},
		{"billing/", "billing/job:run:~" + generated, true},
		{"billing/", "billing/send~1", true},
		{"billing/", "billing/send~shop/1", true},
		{"mail~", "mail~shop/1", true},
		{"shop/send~billing/", "shop/send~billing/1", true},
		{"v6", "mail~v6-1", true},
		{"billing/", "mail~shop/1", false},
		{"billing/", "mail~shop/1~billing/1", false},
		{"billing/", "shop/send~billing/1", false},
		{"billing/", "report:run:~billing/1", false},
		{"billing/", "report:run:0~billing/1", false},
		{"billing/", "~billing/1", false},
		{"v6", "mail~" + generated, false},
		{"v6", "mail~" + generated + ":run:~" + generated, false},
	} {
		access := admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{c.prefix}}}
		if got := access.AllowsJob(admintype.RoleViewer, &core.Job{ID: c.id}); got != c.want {
			t.Errorf("the prefix %q matches %q: got %v, want %v", c.prefix, c.id, got, c.want)
		}
	}
}

func TestTeamManagesItsTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		c.Start(core.Options{}, func(context.Context, core.Run) error { return errors.New("no luck") })
		s, billing := c.Client(), asTeam(t, "billing/")
		for _, team := range []string{"billing/", "shop/"} {
			for id, at := range map[string]time.Time{"failed": {}, "later": time.Now().Add(time.Hour)} {
				_, err := s.Enqueue(asTeam(t, team), core.Task{
					Handler: "work", ID: team + id, At: at, AtMostOnce: true,
					Group: team + "mail", GroupRate: core.Rate{Starts: 10, Per: time.Minute},
				})
				c.Must(err)
			}
		}
		<-time.After(5 * time.Second) // simulated time

		failed, _, err := s.TaskPage(billing, core.TaskQuery{State: core.TaskFailed})
		if err != nil || len(failed) != 1 || failed[0].ID != "work~billing/failed" {
			t.Errorf("the failed tasks are %v, %v", failed, err)
		}
		var incidents []string
		for o, err := range s.Outcomes(billing, core.OutcomeQuery{}) {
			c.Must(err)
			incidents = append(incidents, o.Job)
		}
		if !slices.Equal(incidents, []string{"work~billing/failed"}) {
			t.Errorf("the incidents are %q", incidents)
		}

		for team, want := range map[string]error{"billing/": nil, "shop/": core.ErrForbidden, "nobody/": core.ErrForbidden} {
			failed, later := "work~"+team+"failed", "work~"+team+"later"
			results := map[string]error{"CheckVisible": admin.New(s).CheckVisible(billing, failed)}
			_, results["Job"] = s.Job(billing, failed)
			_, results["Enqueue"] = s.Enqueue(billing, core.Task{Handler: "work", ID: team + "later"})
			_, results["RunWith"] = s.RunWith(billing, later, core.JSON(1))
			_, results["RetryTask"] = s.RetryTask(billing, failed)
			_, results["RescheduleTask"] = s.RescheduleTask(billing, later, time.Now().Add(time.Minute))
			results["CancelTask"] = s.CancelTask(billing, later)
			results["Delete"] = s.Delete(billing, failed)
			for method, err := range results {
				if !errors.Is(err, want) {
					t.Errorf("%s for a task of %s: got %v, want %v", method, team, err, want)
				}
			}
		}
	})
}

func TestRefusedEnqueueNamesTheRemedy(t *testing.T) {
	t.Parallel()
	s := clustertest.New(t).Client()
	for want, task := range map[string]core.Task{
		"set an ID that starts with":   {Handler: "work"},
		"use an ID that starts with":   {Handler: "work", ID: "shop/1"},
		"does not include this task":   {Handler: "work", ID: "shop/1", Debounce: time.Second},
		"whose name has no slash":      {Handler: "shop/send", ID: "billing/1"},
		`handler "report:run:"`:        {Handler: "report:run:", ID: "billing/1", Labels: map[string]string{core.LabelRunOf: "report"}},
		`the group "shop/mail"`:        {Handler: "work", ID: "billing/1", Group: "shop/mail"},
		`a job in the queue "reports"`: {Handler: "work", ID: "billing/1", Queue: "reports"},
	} {
		if _, err := s.Enqueue(asTeam(t, "billing/"), task); !errors.Is(err, core.ErrForbidden) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a refusal with %q", err, want)
		}
	}
}

func TestTeamListsItsTasksWithoutReadingOthers(t *testing.T) {
	t.Parallel()
	const others = 200 // in each of four ranges
	c := clustertest.New(t)
	var count atomic.Int64
	store := faultstore.CountReads(c.Store, &count)
	s, err := core.New(store, nil)
	c.Must(err)
	enqueue := func(jobID string) {
		handler, id, _ := strings.Cut(jobID, "~")
		_, err := s.Enqueue(t.Context(), core.Task{Handler: handler, ID: id})
		c.Must(err)
	}
	ours := []string{"a~billing/1", "billing/job", "billing/send~1", "mail2~billing/1", "mail~billing/", "mail~billing/2", "shop0~billing/é"}
	for _, id := range ours {
		if id != "billing/job" {
			enqueue(id)
		}
	}
	c.Put(clustertest.Manual("billing/job"), clustertest.Manual("mail"))
	for i := range others {
		enqueue(fmt.Sprint("mail~art/", i))
		enqueue(fmt.Sprint("mail~shop/", i))
		enqueue(fmt.Sprint("shop/send~billing/", i))
		c.Put(clustertest.Manual(fmt.Sprint("shop/é", i)))
	}

	billing := asTeam(t, "billing/")
	count.Store(0)
	if got := listedIDs(billing, t, s, core.JobQuery{}); !slices.Equal(got, ours) {
		t.Errorf("got %q, want %q", got, ours)
	}
	if reads := count.Load(); reads > others/2 {
		t.Errorf("the listing cost %d reads", reads)
	}
	for i, after := range ours {
		if got := listedIDs(billing, t, s, core.JobQuery{After: after}); !slices.Equal(got, ours[i+1:]) {
			t.Errorf("after %q: got %q, want %q", after, got, ours[i+1:])
		}
	}
	for _, prefix := range []string{"mail", "mail~", "mail~bill", "mail~billing/2", "mail~shop/", "billing/", "shop/"} {
		want := slices.DeleteFunc(slices.Clone(ours), func(id string) bool { return !strings.HasPrefix(id, prefix) })
		if got := listedIDs(billing, t, s, core.JobQuery{Prefix: prefix}); !slices.Equal(got, want) {
			t.Errorf("prefix %q: got %q, want %q", prefix, got, want)
		}
	}
}
