package core_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// failWithAddress puts the task's label "to" into its error and its output.
func failWithAddress(_ context.Context, run core.Run) error {
	address := run.Labels["to"] + "@example.com"
	fmt.Fprintln(run.Output(), "sending to", address)
	return errors.New("no such mailbox: " + address)
}

// failMails leaves a tenant with a failed, a deleted and a retrying task.
func failMails(c *clustertest.Cluster, tenant string) {
	task := core.Task{Group: tenant, Labels: map[string]string{"to": tenant}}
	for id, delay := range map[string]time.Duration{"/failed": time.Second, "/deleted": time.Second, "/retrying": time.Hour} {
		task.ID = tenant + id
		task.Retry = core.Retry{Max: 1, Delay: delay}
		c.Enqueue(task)
	}
	ctxtime.Sleep(c.T.Context(), 30*time.Second)
	c.Must(c.Client().Delete(c.T.Context(), "work~"+tenant+"/deleted"))
}

// placesOf returns the records, including sessions, and the histories and incidents that contain text.
func placesOf(c *clustertest.Cluster, text string) (places []string) {
	recs, err := c.Store.List(c.T.Context(), core.ListQuery{Limit: core.MaxPage, Spec: true})
	c.Must(err)
	for _, rec := range append(recs, core.Record{}) { // the empty key selects the incident log
		if bytes.Contains(slices.Concat(rec.Spec, rec.State), []byte(text)) {
			places = append(places, rec.Key)
		}
		entries, err := c.Store.Log(c.T.Context(), core.LogQuery{Key: rec.Key, Limit: core.MaxPage})
		c.Must(err)
		for _, entry := range entries {
			if bytes.Contains(entry.Data, []byte(text)) {
				places = append(places, fmt.Sprintf("%s in the log %q", entry.Key, rec.Key))
			}
		}
	}
	return places
}

func eraseTasks(c *clustertest.Cluster, ctx context.Context, change core.TaskChange, want string) {
	c.T.Helper()
	change.Action = core.EraseTasks
	result, err := c.Client().ChangeTasks(ctx, change)
	c.Must(err)
	if got := fmt.Sprintf("%d tasks, %d errors, %d unattributed", result.Tasks, result.Errors, result.Unattributed); got != want {
		c.T.Errorf("%+v: got %s, want %s", change, got, want)
	}
}

func TestEraseLeavesNoErrorOfATenantInTheStore(t *testing.T) {
	t.Parallel()
	cases := map[core.TaskFilter]admintype.Grant{
		{Group: "acme"}:     {Role: admintype.RoleEditor, Queues: []string{"default"}},
		{IDPrefix: "acme/"}: {Role: admintype.RoleEditor},
		{Handler: "work"}:   {Role: admintype.RoleEditor, Prefixes: []string{"acme/"}},
	}
	for filter, grant := range cases {
		clustertest.WithPods(t, 1, failWithAddress, func(t *testing.T, c *clustertest.Cluster) {
			failMails(c, "acme")
			failMails(c, "globex")
			others := placesOf(c, "globex@")

			ctx := core.WithActor(admin.WithAccess(t.Context(), admin.Access{grant}), "ann")
			eraseTasks(c, ctx, core.TaskChange{TaskFilter: filter, DryRun: true}, "2 tasks, 2 errors, 0 unattributed")
			eraseTasks(c, ctx, core.TaskChange{TaskFilter: filter}, "2 tasks, 2 errors, 0 unattributed")
			eraseTasks(c, ctx, core.TaskChange{TaskFilter: filter, DryRun: true}, "0 tasks, 0 errors, 0 unattributed")
			if left := placesOf(c, "acme@"); len(left) > 0 {
				t.Errorf("%+v has left %q", filter, left)
			}
			if left := placesOf(c, "globex@"); len(left) == 0 || !slices.Equal(left, others) {
				t.Errorf("%+v has changed another tenant from %q to %q", filter, others, left)
			}
			var audited []string
			for entry := range admin.New(c.Client()).Audit(t.Context(), admintype.AuditQuery{}) {
				audited = append(audited, entry.Did)
			}
			if !slices.Equal(audited, []string{"erased"}) {
				t.Errorf("the audit log has %q", audited)
			}
		})
	}
}

func TestEraseReportsTheOlderIncidentsThatItCannotAttribute(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for _, id := range []string{"work~acme/gone", "work~acme/stored"} {
			data := fmt.Appendf(nil, `{"job":%q,"fire":"2000-01-01T00:00:00Z","kind":"failed","cause":"schedule","error":"acme@"}`, id)
			incident := core.Entry{Time: time.Now(), Data: data, Incident: true}
			_, err := c.Store.Apply(t.Context(), []core.Op{{Old: core.Record{Key: "job/" + id}, Delete: true, History: []core.Entry{incident}}})
			c.Must(err)
		}
		c.Enqueue(core.Task{ID: "acme/stored", Group: "acme"})
		time.Sleep(time.Second)
		eraseTasks(c, t.Context(), core.TaskChange{Group: "acme"}, "1 tasks, 1 errors, 1 unattributed")
		eraseTasks(c, t.Context(), core.TaskChange{IDPrefix: "acme/"}, "0 tasks, 1 errors, 0 unattributed")
	})
}

func TestRefusedErasureChangesNothing(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 1, failWithAddress, func(t *testing.T, c *clustertest.Cluster) {
		failMails(c, "acme")
		before := placesOf(c, "acme@")
		change := core.TaskChange{Action: core.EraseTasks, Group: "acme"}
		expectRefusal := func(ctx context.Context, s *core.Scheduler, want string) {
			if _, err := s.ChangeTasks(ctx, change); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}

		operator := admintype.Grant{Role: admintype.RoleOperator}
		editorElsewhere := admin.Access{operator, {Role: admintype.RoleEditor, Queues: []string{"other"}}}
		eraseTasks(c, admin.WithAccess(t.Context(), editorElsewhere), change, "0 tasks, 0 errors, 0 unattributed")
		expectRefusal(admin.WithAccess(t.Context(), admin.Access{operator}), c.Client(), "editor")
		expectRefusal(t.Context(), clientOf(c, faultstore.Bare(c.Store)), "cannot change its incident log")
		if after := placesOf(c, "acme@"); !slices.Equal(after, before) {
			t.Errorf("got %q, want %q", after, before)
		}
	})
}
