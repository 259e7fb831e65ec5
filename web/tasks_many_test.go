package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func rejectThirteen(j *core.Job) error {
	if string(j.Payload.Bytes()) == "13" {
		return &core.FieldError{Field: "payload", Problem: "unlucky"}
	}
	return nil
}

func TestBatchHasAResultForEachTask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{CheckJob: rejectThirteen})
		w := b.send("POST", "/api/v1/task-batches", `{"tasks": [
			{"handler": "work", "id": "a"}, {"handler": "work", "id": "a"}, {"handler": "work", "payload": 13}, {"handler": "work", "x": 1},
			{"handler": "work", "id": "d", "debounce": "1m"}, {"handler": "work", "id": "d", "debounce": "1m"}, null, {},
			{"handler": "work", "group": "g", "ordered": true, "at": "soon"}, {"handler": "work", "group": "g", "ordered": true}]}`)
		var resp batchResponse
		if err := json.Unmarshal(w.Body.Bytes(), &resp); err != nil {
			t.Fatal(err, w.Body)
		}
		var got []string
		for _, r := range resp.Results {
			if r.Error != nil {
				got = append(got, r.Error.Errors[0].Field)
			} else {
				got = append(got, fmt.Sprintln(r.Job, r.Duplicate, r.Replaced))
			}
		}
		want := []string{
			"work~a false false\n", "work~a true false\n", "payload", "x", "work~d false false\n", "work~d false true\n", "handler", "handler", "at", "ordered",
		}
		if !slices.Equal(got, want) || resp.Failed != 6 {
			t.Errorf("%d failed: %q, want %q", resp.Failed, got, want)
		}
		b.want(200, `"replaced":true`, "POST", "tasks", `{"handler": "work", "id": "d", "debounce": "1m", "max_delay": "2m"}`)
		b.want(200, `"results":[]`, "POST", "task-batches", `{"tasks": []}`)
		b.want(422, "list of tasks is missing", "POST", "task-batches", `{}`)
		b.want(422, "send at most 1000", "POST", "task-batches", `{"tasks": [{}`+strings.Repeat(",{}", rpc.MaxEnqueue)+`]}`)
	})
}

func TestBatchIsCheckedInBothProtocols(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody, CheckJob: rejectThirteen})
		team := b.as("team", admintype.RoleEditor, admintype.Grant{Handlers: []string{"work"}})
		b.want(200, `"status":403`, "POST", "task-batches", `{"tasks": [{"handler": "bad"}]}`, team...)
		tasks := []core.Task{{Handler: "work", Payload: core.JSON(13)}, {Handler: "bad"}, {Handler: "work", ID: "a"}}
		got, err := b.remote(team).EnqueueBatch(t.Context(), tasks)
		if err != nil || !errors.Is(got[0].Err, core.ErrInvalid) || !errors.Is(got[1].Err, core.ErrForbidden) || got[2].Err != nil || got[2].Job != "work~a" {
			t.Errorf("got %+v, %v", got, err)
		}
		if _, err := b.remote(team).EnqueueBatch(t.Context(), make([]core.Task, rpc.MaxEnqueue+1)); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("a large batch: %v", err)
		}
	})
}

func TestTaskListKeepsItsReleasedStates(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.enqueue(1, core.Task{Handler: "work"})
		b.enqueue(1, core.Task{Handler: "work", Queue: "idle"})
		b.enqueue(1, core.Task{Handler: "work", Queue: "idle", Group: "g"})
		b.enqueue(1, core.Task{Handler: "bad", Retry: core.Retry{Delay: time.Hour}})
		b.enqueue(1, core.Task{Handler: "late", ID: "a", Deadline: time.Now().Add(time.Second)})
		b.want(200, `"kind":"timed-out"`, "GET", "tasks/late,a/outcome", "")
		time.Sleep(time.Minute)
		for state, released := range map[string]string{
			"ready": "scheduled", "waiting": "queued", "retrying": "retrying", "failed": "timed-out", "finished": "succeeded",
		} {
			fields := `"task_state":"` + state + `","state":"` + released + `"`
			b.want(200, fields, "GET", "tasks", "")
			b.want(200, fields, "GET", "tasks?state="+state, "")
		}
		b.want(422, "waiting", "GET", "tasks?state=queued", "")
	})
}

func TestTasksByState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.enqueue(1, core.Task{Handler: "bad", ID: "a", Payload: core.JSON([]int{7}), Retry: core.Retry{Delay: time.Hour}})
		b.enqueue(3, core.Task{Handler: "work", Queue: "idle", Payload: core.JSON(strings.Repeat("é", 20_000))})
		b.enqueue(1, core.Task{Handler: "other", Queue: "idle", Deadline: time.Now().Add(time.Hour)})
		time.Sleep(5 * time.Second)
		b.want(200, `"attempts":1,"error":"no luck","payload_preview":"[7]","payload_bytes":3`, "GET", "tasks?state=retrying", "")
		b.want(200, `"deadline":"2000-01-01T01:00:00Z"`, "GET", "tasks?handler=other", "")
		for query, want := range map[string]int{
			"state=ready": 4, "state=ready&handler=work": 3, "state=ready&queue=default": 0, "queue=idle": 4, "queue=idle&handler=bad": 0,
		} {
			all, after := b.taskPage("tasks?limit=2&"+query, "")
			for after != "" {
				var ids []string
				ids, after = b.taskPage("tasks?limit=2&"+query, after)
				all = append(all, ids...)
			}
			if len(all) != want {
				t.Errorf("%s: got %v, want %d tasks", query, all, want)
			}
		}
		if body := b.send("GET", "/api/v1/tasks?state=ready", "").Body.String(); len(body) > 6000 || !strings.Contains(body, `"payload_bytes":40002`) {
			t.Errorf("a page with large payloads has %d bytes: %.2000s", len(body), body)
		}
		b.enqueue(1, core.Task{Handler: "late", ID: "a", Deadline: time.Now().Add(time.Second)})
		b.want(200, `"kind":"timed-out"`, "GET", "tasks/late,a/outcome", "")
		if body := b.send("GET", "/api/v1/tasks?state=failed", "").Body.String(); !strings.Contains(body, "late~a") || strings.Contains(body, "attempts") {
			t.Errorf("a task that has never started: %s", body)
		}
		b.want(422, `"field":"state"`, "GET", "tasks?state=pending", "")
		b.want(200, `"tasks":[]`, "GET", "tasks?state=finished", "")
		b.want(200, `"tasks":[]`, "GET", "tasks?state=ready&prefix=none", "")
	})
}

func TestTasksByIDPrefixAndGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		operator := b.as("operator", admintype.RoleOperator, admintype.Grant{})
		for _, task := range []core.Task{
			{Handler: "mail", ID: "a/1", Group: "smtp"}, {Handler: "mail", ID: "b/a/1", Group: "smtp"}, {Handler: "sms", ID: "a/2"},
		} {
			task.At = time.Now().Add(time.Hour)
			b.enqueue(1, task)
		}
		time.Sleep(time.Second) // a bulk change leaves alone the tasks that are as new as the change
		for query, want := range map[string]string{
			"id_prefix=a/": "mail~a/1 sms~a/2", "id_prefix=a/&handler=sms": "sms~a/2", "id_prefix=mail": "",
			"group=smtp": "mail~a/1 mail~b/a/1", "group=smt": "", "group=smtp&id_prefix=b/": "mail~b/a/1",
		} {
			for _, state := range []string{"", "&state=scheduled"} {
				var list taskList
				if err := json.Unmarshal(b.send("GET", "/api/v1/tasks?"+query+state, "", operator...).Body.Bytes(), &list); err != nil {
					t.Fatal(err)
				}
				var ids []string
				for _, task := range list.Tasks {
					ids = append(ids, task.ID)
				}
				if slices.Sort(ids); strings.Join(ids, " ") != want {
					t.Errorf("%s%s: got %v, want %s", query, state, ids, want)
				}
			}
		}
		b.want(200, `"tasks":2`, "POST", "task-changes", `{"action": "cancel", "group": "smtp", "dry_run": true}`, operator...)
		b.want(200, `"examples":["mail~a/1"]`, "POST", "task-changes", `{"action": "cancel", "id_prefix": "a/", "group": "smtp"}`, operator...)
		if !strings.Contains(b.logged.String(), `ID prefix \"a/\", group \"smtp\"`) {
			t.Error(b.logged)
		}
		for id, filter := range map[string]core.TaskFilter{"sms~a/2": {IDPrefix: "a/"}, "mail~b/a/1": {Group: "smtp"}} {
			filter.State = core.TaskScheduled
			client := b.remote(operator)
			if tasks, _, err := client.TaskPage(t.Context(), core.TaskQuery{TaskFilter: filter}); err != nil || len(tasks) != 1 || tasks[0].ID != id {
				t.Errorf("RPC list of %+v: got %v, %v, want %s", filter, tasks, err, id)
			}
			got, err := client.ChangeTasks(t.Context(), core.TaskChange{Action: core.CancelTasks, TaskFilter: filter, DryRun: true})
			if err != nil || !slices.Equal(got.Examples, []string{id}) {
				t.Errorf("RPC change of %+v: got %+v, %v, want %s", filter, got, err, id)
			}
		}
	})
}

func TestBulkChange(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		operator, editor := b.as("operator", admintype.RoleOperator, admintype.Grant{}), b.as("editor", admintype.RoleEditor, admintype.Grant{})
		b.enqueue(3, core.Task{Handler: "renamed"})
		b.enqueue(2, core.Task{Handler: "bad", AtMostOnce: true})
		time.Sleep(5 * time.Second)
		b.want(200, `"tasks":3`, "POST", "task-changes", `{"action": "cancel", "handler": "renamed", "dry_run": true}`, operator...)
		if b.logged.Len() > 0 {
			t.Errorf("a dry run is logged: %s", b.logged)
		}
		b.want(422, "move it to the JSON body", "POST", "task-changes?dry_run=true", `{"action": "cancel", "handler": "renamed"}`, operator...)
		b.want(422, `"field":"handlr"`, "POST", "task-changes", `{"action": "cancel", "queue": "default", "handlr": "x"}`, operator...)
		b.want(422, "would match all tasks", "POST", "task-changes", `{"action": "cancel"}`, operator...)
		b.want(200, `"tasks":3`, "POST", "task-changes", `{"action": "cancel", "handler": "renamed"}`, operator...)
		b.want(200, `"tasks":[]`, "GET", "tasks?state=ready", "", operator...)
		b.want(403, "editor", "POST", "task-changes", `{"action": "delete", "state": "failed"}`, operator...)
		b.want(200, `"tasks":2`, "POST", "task-changes", `{"action": "delete", "state": "failed"}`, editor...)
		if !strings.Contains(b.logged.String(), `cancel tasks: queue \"\", handler \"renamed\"`) {
			t.Error(b.logged)
		}
	})
}

func TestWaitForOutcome(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, start := newFixture(t, Options{}), time.Now()
		b.enqueue(1, core.Task{Handler: "work", ID: "a", At: start.Add(outcomeWait + 3*time.Second)})
		b.want(200, `"done":false`, "GET", "tasks/work,a/outcome", "")
		b.want(200, `"kind":"succeeded"`, "GET", "tasks/work,a/outcome", "")
		if took := time.Since(start); took > outcomeWait+4*time.Second {
			t.Errorf("the outcome arrived after %v", took)
		}
		b.want(422, "GET /tasks?prefix=ID", "GET", "tasks/a/outcome", "")
	})
}
