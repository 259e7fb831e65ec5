package web

// overallNotes is the description of the whole OpenAPI document.
const overallNotes = `Send any GET request with Accept: text/event-stream to receive updates as server-sent events. A "state" event
contains the full response. A "change" event contains only the top-level members that changed.

With more than 10,000 jobs, a response that is incomplete or has older counts has the member "census", with these
members:

- "jobs" is the number of jobs.
- "counted" is when the count began. It is absent until the first count has finished, and all counts are lower
  bounds until then.
- "counting" is false if no pod keeps the counts up to date.
- "truncated" names what the response does not cover completely: failing, paused, overdue, running, unusual,
  upstream, groups or calendars.
- "stopped_early" is true if a search has not read all jobs. Send the cursor in "after" to continue.
- "lower_bounds" is true if "total" and "states" count only the jobs that this request has read.`

// routeNotes explains the parameters and members that a route's summary and schemas leave open. A
// key is a method and a path, and a value is Markdown.
//
//nolint:gochecknoglobals // constant table
var routeNotes = map[string]string{
	"GET /jobs": `
"q" takes space-separated filters: part of an ID or description, is:STATE, queue:NAME, handler:NAME, label:KEY and
label:KEY=VALUE. With more than 10,000 jobs, a request reads at most 5,000 of them. A filter for a notable
state, such as is:failing, still covers all jobs, and a search returns the IDs that start with the word first.`,

	"GET /jobs/{id}": `
The ID can also be a task's. These members describe the job's status:

- "upstream" lists the jobs that trigger it, and "downstream" lists its finished runs whose downstream runs are
  not queued yet. With more than 10,000 jobs, "upstream" can be a minute old.
- "skips" lists the skipped ranges that have not passed.
- "pod_failure" reports an "every_pod" job that fails on at least one pod.
- "group_status" is the job's group, as GET /groups/{name} returns it.
- "health" has a failing job's number of consecutive failures in "times", and the first one's fire time in "since".
  With "at_least", there may have been earlier ones. "failure_streak" has the same members, also while the job is
  paused.
- "join" has the newest round's successes in "succeeded", and the other required jobs in "missing". "earlier" counts the
  successes that wait in earlier rounds.
- "unlinked" lists the required jobs that do not exist or do not link to this job, and "absent" lists those
  that do not exist.
- "after_completion" means that only one fire time is known. With "awaits_completion", "next" is absent until the
  active run ends.
- "ahead" and "off" have each time in the zone of the cron schedule that causes it. "zone" is empty if those zones
  differ.`,

	"PUT /jobs/{id}": `
A definition with an outdated revision, or a new one-off job whose time is older than its retention, is not
stored. The status is then 200, with the reason in "ignored". "warnings" reports a join or downstream job that
cannot work.`,

	"PATCH /jobs/{id}": `
A payload is replaced as a whole. The response has the same warnings as for PUT.`,

	"DELETE /jobs/{id}": `
The unfinished runs remain available under /runs/{run}. The route also deletes a task in any state.`,

	"POST /jobs/{id}/skips": `
During a run of an after-completion schedule, the request needs "until", and the response has a count of 0 with
that time in "fire".`,

	"POST /jobs/{id}/runs": `
"params" sets the values of the job's parameters. Another payload needs the editor role.`,

	"POST /jobs/{id}/rollback": `
"warnings" reports that a restored job starts its counts at zero.`,

	"GET /jobs/{id}/durations": `
The response has up to 60 buckets for the runs that ended at or after "since" and before "until", and "notes"
explains missing runs. If it has "earlier", send that value as "until" to continue.`,

	"GET /jobs/{id}/archived-runs": `
"error_spans" has one list of spans for the error of each run.`,

	"GET /recent-runs": `
Live runs have a "state" and come first, and finished runs have a "kind". "notes" describes what the list covers,
"partial" marks a cluster with more than 10,000 jobs, and "stopped_early" marks a page that has reached a limit of
the search.`,

	"GET /runs/{run}": `
"output_spans" and "error_spans" have the visible text of the output and the error. A line with a command for which
the dashboard has a page also has "parts", like "remedy_parts" in GET /overview.`,

	"GET /runs/{run}/output": `
"output" contains escape sequences, and "output_spans" has the visible text. A span is a run of text with one style.`,

	"POST /runs/{run}/cancel": `
For the first of a job's "irregular_failures", the request dismisses all of them.`,

	"GET /runs/{run}/log": `
"lines" has the visible text from "line" on, or the matches of "q". "styled" has the same lines as spans, with context
lines around each match. "log.redraws" is the number of lines above the last that the job has redrawn, so read
those again to follow a log. If the log is on another machine, the status is 404, and "elsewhere" has the command
that prints it there and up to 100 hosts. "certain" is true if the only host is known to have run the attempt, and
"missing" is true for a host that has this machine's name.`,

	"POST /tasks": `
If the handler and ID are already stored, the status is 200 with "duplicate", and the response describes the
stored task. A debounced task that replaces a waiting one gets 200 with "replaced". An Idempotency-Key gives a task
without an ID one that a repeated request gives it too. A task with "debounce" or "unique_while_unfinished" cannot
have that header.`,

	"POST /task-batches": `
The status is 200 even if some tasks fail. "results" has a job or an error for each task, and "failed" counts the
errors.`,

	"GET /tasks": `
"id_prefix" matches the start of a task's own ID, the part after HANDLER and the tilde. "prefix" matches the start of the job ID
and, unless it contains a tilde, of the own ID too. Without a state or a prefix, the list omits the errors of failed tasks.

"task_state" is the state by which the filter selects a task. The older member "state" is scheduled, paused, queued,
running, snoozed, retrying or the task's outcome. If "payload_bytes" is larger than "payload_preview", read the
whole payload from GET /jobs/{id}.`,

	"POST /task-changes": `
Repeat the request with the response's "after" in the body until that is empty, and add up "tasks". With "dry_run",
the requests only count.`,

	"PATCH /tasks/{id}": `
The status is 422 if the task is running, and 404 if it has finished.`,

	"DELETE /tasks/{id}": `
The status is 404 if the task has finished.`,

	"POST /tasks/{id}/retry": `
The status is 422 unless the task has failed, waits for a retry or is snoozed.`,

	"GET /queues": `
"drain_ms" estimates when a shrinking backlog ends, if that is predictable. "held" and "group_held" report holds, and
"problems" lists the due tasks that no pod can run.`,

	"GET /task-groups": `
The default limit is 20, and the maximum is 200. The response is not cached, so poll it at most every few
seconds.`,

	"GET /groups": `
Groups that only tasks use are omitted. With more than 10,000 jobs, the jobs of up to 50 groups are counted.`,

	"PUT /groups/{name}/override": `
"warnings" reports a temporary value that stays in effect, and a value that allows more than the one that it
replaces.`,

	"DELETE /groups/{name}/override": `
Each setting is limit, rate or hold. The status is 404 if there is nothing to clear.`,

	"PUT /calendars/{name}": `
For a file, "include", "exclude", "zone" and "allow_empty" work like the flags of belfry calendar put, and "warnings"
lists the ignored parts. The request reads all jobs, and fails with the error "unfinished" if it runs out of time.`,

	"GET /maintenance": `
"then_limit" or "then_rate" is the value that follows a temporary override.`,

	"PUT /maintenance/hold": `
The request replaces the current hold, except for its "since". With "strict", the hold also stops the monitoring
jobs.`,

	"GET /pods": `
"held" and "held_strictly" list a pod's queues that are on hold, and "problems" lists faults such as an invalid job
file.`,

	"GET /overview": `
"needs" lists the problems. "at_least" marks a count of failures as a lower bound, and "fault" marks failed work or a
machine that is down, at any severity. If the dashboard has a page for a command in a remedy, "remedy_parts" has
the same advice as a list of parts. A part is a time, a plain text, or a text that links to a page, with the
optional arguments "job", "fire" and "query". With more than 10,000 jobs, the runs and fire times cover only the
notable jobs.`,

	"GET /me": `
"permitted" maps each kind of change, such as "run_job", to the scopes in which it is allowed: [] means nowhere, and
[{}] means everywhere.`,

	"POST /tokens": `
The response has warnings if a scope allows more or less than it seems to.`,

	"GET /schedules/preview": `
"zone" applies to cron expressions and times that have none.`,

	"GET /events": `
The stream reports the outcome of every fire time, and omits tasks. The server polls about once a second, so a
shorter run may produce only the event "ended". Runs that leave a job's history between two polls are summarized
in one event, which has a "count" and no "fire". With more than 10,000 jobs, the stream sends the event "partial", and
then reports only the notable jobs.`,
}
