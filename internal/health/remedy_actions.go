package health

import (
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// Each function in this file declares one action of a [Remedy]: first its phrase for a terminal, and
// then its phrase for the dashboard. A new action also needs an example for TestActions.
//
// No action links to a form, because the dashboard removes such links for a viewer. A command that the
// dashboard has no page for needs no action. As plain words, it appears there for the user to copy.

// Actions that begin with a verb.

// ResumeJob is the action that ends the pause of a job or a task.
func ResumeJob(id string) Remedy {
	return action("run "+command("job resume", id), jobLink("resume "+id, id))
}

// StartHere is like runJob, for a text that the dashboard shows on the job's own page.
func StartHere(id string) Remedy {
	return action("start it with "+command("job run", id), plain(`start it with "Run now"`))
}

func runJob(id string) Remedy {
	return action("run "+command("job run", id), jobLink("run "+id, id))
}

func deleteJob(id string) Remedy {
	return action("run "+command("job delete", id), jobLink("delete "+id, id))
}

func backfillJob(id string, times fireRange) Remedy {
	end := times.last.Add(time.Millisecond)
	terminal := "run " + command("job backfill", id, "--from", explain.Instant(times.first), "--to", explain.Instant(end), "--yes")
	if times.first.Equal(times.last) {
		return action(terminal, runLink("run "+id+" again", id, times.first), plain(" for "), localTime(times.first))
	}
	return action(terminal, runLink("backfill "+id, id, times.first), plain(" from "), localTime(times.first), plain(" through "), localTime(times.last))
}

const successField = `field "Run after a success"`

// addSuccessLink repeats the existing links in its command, because the flag replaces the list.
func addSuccessLink(upstream *core.Job, id string) Remedy {
	args := []string{upstream.ID}
	for _, link := range upstream.OnSuccess {
		args = append(args, "--on-success", link)
	}
	return action("run "+command("job update", append(args, "--on-success", id)...),
		plain("add "+id+" to the "+successField+" of "), jobLink(upstream.ID, upstream.ID))
}

func retryTask(id string) Remedy {
	return action("run "+command("task retry", id), jobLink("retry "+id, id))
}

func deleteTask(id string) Remedy {
	return action("run "+command("task delete", id), jobLink("delete "+id, id))
}

// retryFailedTasks must follow [taskList]. handler may be empty.
func retryFailedTasks(handler string) Remedy {
	return action("run "+command("task retry --state failed", optional("--handler", handler)...), plain(`use "Retry all" there`))
}

func cordonFailingPod(name string) Remedy {
	return action("run "+command("maintenance cordon", name, "--reason", "failing"), pageLink("cordon "+name, "maintenance"))
}

func uncordonPod(name string) Remedy {
	return action("run "+command("maintenance uncordon", name), pageLink("uncordon "+name, "maintenance"))
}

// revokeToken must follow [withTokenCreate].
func revokeToken(name string) Remedy {
	return action("run "+command("token revoke", name), plain("revoke "+name))
}

// Actions that complete a sentence by saying how or where.

func withWhyOfEach() Remedy {
	return action("with "+command("why JOB"), plain("on the page of each job"))
}

func withWhy(id string) Remedy {
	return action("with "+command("why", id), plain("on the page of "), jobLink(id, id))
}

func withJobLogs(id string) Remedy {
	return action("with "+command("job logs", id), plain("on the page of "), jobLink(id, id))
}

func withCancelAll(id string) Remedy {
	return action("with "+command("job cancel", id, "--all"), plain("on the page of "), jobLink(id, id))
}

func withCancelRun(id string, fire time.Time) Remedy {
	return action("with "+command("job cancel", id, "--run", explain.Instant(fire)), plain("on "), runLink("its page", id, fire))
}

func afterJobDelete(id string) Remedy {
	return action("after "+command("job delete", id), plain("after deleting "), jobLink(id, id))
}

func withLabel(id, label string) Remedy {
	return action("with "+command("job update", id, "--label", label), plain("to "+label+", by editing "), jobLink(id, id))
}

func withTimeWindow(id string) Remedy {
	return action("with "+command("job update", id, "--requires-within", "DURATION"), plain("by editing "), jobLink(id, id))
}

func withSuccessLinkTo(id string) Remedy {
	return action("with --on-success "+explain.ShellQuote(id), plain("with "+id+" in its "+successField))
}

func withSuccessLink() Remedy {
	return action("with --on-success", plain("in its "+successField))
}

func withFailedRuns() Remedy {
	return action("with "+command("runs --failed --all"), plain("on the "), searchLink("Jobs page", "jobs", map[string]string{"q": "is:failing"}))
}

func withTaskCancel(id string) Remedy {
	return action("with "+command("task cancel", id), plain("on the page of "), jobLink(id, id))
}

func withTaskDelete(id string) Remedy {
	return action("with "+command("task delete", id), plain("on the page of "), jobLink(id, id))
}

func withCancelTasks(queue, handler string) Remedy {
	return action("with "+command("task cancel", "--queue", queue, "--handler", handler),
		plain("in "), searchLink("their list", "tasks", map[string]string{"state": "ready", "queue": queue, "handler": handler}))
}

func withQueueRate(queue string) Remedy {
	return action("with "+command("queues set", queue, "--rate"),
		plain("on the "), searchLink("Tasks page", "tasks", map[string]string{"state": "ready", "queue": queue}))
}

func withGroupRelease(group string) Remedy {
	return action("with "+command("groups clear", group, "--hold"),
		plain("on the "), searchLink("Tasks page", "tasks", map[string]string{"state": "waiting", "group": group}))
}

// withHoldEnd ends the hold of the whole fleet if queue is empty.
func withHoldEnd(queue string) Remedy {
	return action("with "+command("maintenance resume", optional("--queue", queue)...), plain("on the "), pageLink("Maintenance page", "maintenance"))
}

func withCalendarPut(name string) Remedy {
	return action("with "+command("calendar put", name, "FILE"), plain("on the "), pageLink("Calendars page", "calendars"))
}

func withTokenCreate() Remedy {
	return action("with "+command("token create"), plain("on the "), pageLink("Tokens page", "tokens"))
}

// Actions that are nouns.

func errorOf(id string) Remedy {
	return action("the error that "+command("why", id)+" shows", jobLink("the error", id))
}

func errorOfRun(id string, fire time.Time) Remedy {
	return action("the error that "+command("why", id, explain.Instant(fire))+" shows", runLink("the error", id, fire))
}

func whyOfEach() Remedy {
	return action(command("why JOB"), plain("its page"))
}

// taskList covers all handlers if handler is empty.
func taskList(state, handler string) Remedy {
	return action(command("task list --state "+state, optional("--handler", handler)...),
		searchLink("the list of "+state+" tasks", "tasks", map[string]string{"state": state, "handler": handler}))
}

func maintenanceStatus() Remedy {
	return action(command("maintenance status"), plain("the "), pageLink("Maintenance page", "maintenance"))
}
