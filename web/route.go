package web

import (
	"net/http"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/operation"
)

// A route is one API endpoint. Both the request router and the OpenAPI document are built from the
// routes.
type route struct {
	method, path string
	handle       func(*request) (any, error)
	in, out      any      // zero values of the request and response body types; nil if there is no body
	query        []string // query parameters, and the headers that isHeader recognizes
	summary      string
	operation    operation.Operation // determines the required role; the zero value denies everyone
	public       bool                // the route needs no credentials, changes no job and is not logged
	cacheable    bool                // the response depends only on the URL and on request.seen, which is set before handle is called
	selective    bool                // input limits what the route changes, so it rejects unknown parameters
	quick        bool                // in a large cluster, the route needs no survey and is not cacheable
}

// These are the path patterns that several routes share.
const (
	pathJob = "/jobs/{id}"
	pathRun = "/runs/{run}"
	pathCal = "/calendars/{name}"

	pathTasks = "/tasks"
	pathTask  = pathTasks + "/{id}"

	pathTaskBatches = "/task-batches"
	pathTaskChanges = "/task-changes"

	pathTokens = "/tokens"
	pathHold   = "/maintenance/hold"
	pathCordon = "/pods/{name}/cordon"

	pathGroupOverride = "/groups/{name}/override"
	pathQueueOverride = "/queues/{name}/override"
)

// aboutTasks reports whether the route concerns only tasks.
func (r *route) aboutTasks() bool {
	return strings.HasPrefix(r.path, pathTasks) || r.path == pathTaskBatches || r.path == pathTaskChanges
}

func routeTable() []route {
	const get, put, post, patch, del = http.MethodGet, http.MethodPut, http.MethodPost, http.MethodPatch, http.MethodDelete
	page := []string{"limit", "after"}
	outcomes := []string{"limit", "after", "since", "kind"}
	return append([]route{
		{method: get, path: "/overview", operation: operation.ReadCluster, cacheable: true, handle: (*request).overview, out: overviewResponse{}, summary: "Get an overview of alerts, running jobs, upcoming fire times and the current timeline"},
		{method: get, path: "/day", operation: operation.ReadJobs, cacheable: true, handle: (*request).day, out: dayResponse{}, query: []string{"from", "limit"}, summary: "Get the timeline for a 24-hour period"},
		{method: get, path: "/day/{at}", operation: operation.ReadJobs, cacheable: true, handle: (*request).bin, out: binResponse{}, summary: "List the jobs that are due in the ten minutes starting at the given time"},
		{method: get, path: "/jobs", operation: operation.ReadJobs, cacheable: true, quick: true, handle: (*request).jobs, out: jobList{}, query: append([]string{"q"}, page...), summary: "List jobs in ID order, with their state and latest outcomes"},
		{method: get, path: pathJob, operation: operation.ReadJobs, handle: (*request).job, out: jobResponse{}, summary: "Get a job and the ETag of its definition"},
		{method: put, path: pathJob, operation: operation.EditJobs, handle: (*request).put, in: core.Job{}, out: definitionResponse{}, query: []string{"If-Match", "If-None-Match"}, summary: "Create a job or replace its definition"},
		{method: patch, path: pathJob, operation: operation.EditJobs, handle: (*request).patch, in: core.Job{}, out: definitionResponse{}, query: []string{"If-Match"}, summary: "Update a job with a JSON merge patch (RFC 7396)"},
		{method: del, path: pathJob, operation: operation.DeleteJobs, handle: (*request).remove, query: []string{"If-Match"}, summary: "Delete a job and its history"},
		{method: put, path: pathJob + "/pause", operation: operation.PauseJob, selective: true, handle: withBody((*request).pause), in: pauseBody{}, summary: "Pause a job; an existing longer pause is kept"},
		{method: del, path: pathJob + "/pause", operation: operation.PauseJob, handle: (*request).resume, summary: "Resume a job"},
		{method: post, path: pathJob + "/skips", operation: operation.SkipFireTimes, selective: true, handle: withBody((*request).skip), in: skipBody{}, out: skipResponse{}, summary: "Skip a job's next fire time, or all fire times up to a given time"},
		{method: del, path: pathJob + "/skips", operation: operation.SkipFireTimes, selective: true, handle: (*request).unskip, out: unskipResponse{}, summary: "Cancel the skips of a job's future fire times"},
		{method: get, path: pathJob + "/runs", operation: operation.ReadRuns, handle: (*request).runs, out: runList{}, query: outcomes, summary: "List a job's outcomes, newest first"},
		// The body is not read before authorization, so Scheduler.RunWith checks the higher role that a payload needs.
		{method: post, path: pathJob + "/runs", operation: operation.RunJob, selective: true, handle: (*request).run, in: runBody{}, out: runResponse{}, query: []string{idempotencyHeader}, summary: "Run a job now, optionally with a different payload"},
		{method: post, path: pathJob + "/backfills", operation: operation.Backfill, selective: true, handle: withBody((*request).backfill), in: backfillBody{}, out: backfillResponse{}, summary: "Start or preview a backfill of past fire times"},
		{method: del, path: pathJob + "/backfills", operation: operation.Backfill, selective: true, handle: (*request).endBackfills, out: backfillEnd{}, summary: "Stop a job's backfills"},
		{method: get, path: pathJob + "/durations", operation: operation.ReadArchive, handle: (*request).durations, out: durationChart{}, query: []string{"since", "until"}, summary: "Summarize the durations of a job's runs over time, from the archive and the store"},
		{method: get, path: "/runs", operation: operation.ReadRuns, handle: (*request).runs, out: runList{}, query: outcomes, summary: "List the unsuccessful outcomes of all jobs, newest first"},
		{method: get, path: "/recent-runs", operation: operation.ReadRuns, handle: (*request).recentRuns, out: recentRunList{}, query: append([]string{"job", "kind", "manual", "q"}, page...), summary: "List or search the live and recent runs of all jobs, newest first"},
		{method: get, path: pathRun, operation: operation.ReadRuns, handle: (*request).why, out: explanation{}, summary: "Explain what happened to a fire time (JOB@TIME)"},
		{method: get, path: pathRun + "/output", operation: operation.ReadRuns, handle: (*request).output, out: runLog{}, summary: "Get the output of a running or finished run"},
		{method: post, path: pathRun + "/cancel", operation: operation.CancelRun, handle: (*request).cancel, in: cancelBody{}, summary: "Cancel a run"},
		{method: post, path: pathTasks, operation: operation.EnqueueTask, handle: (*request).enqueue, in: core.Task{}, out: enqueueResponse{}, query: []string{idempotencyHeader}, summary: "Enqueue a task, unless a task with the same handler and ID is stored"},
		{method: get, path: pathTasks, operation: operation.ReadTasks, handle: (*request).tasks, out: taskList{}, query: append([]string{"prefix", "queue", "handler", "id_prefix", "group", "state"}, page...), summary: "List the tasks in a state, or all tasks in the order of their job IDs"},
		{method: post, path: pathTaskBatches, operation: operation.EnqueueTask, handle: (*request).enqueueAll, in: batchBody{}, out: batchResponse{}, query: []string{idempotencyHeader}, summary: "Enqueue up to 1,000 tasks, with a result for each task"},
		{method: post, path: pathTaskChanges, operation: operation.ControlTask, selective: true, handle: withBody((*request).changeTasks), in: core.TaskChange{}, out: core.TaskChanges{}, summary: "Cancel, retry, delete or erase one page of the tasks that match a filter; the last two need the editor role"},
		{method: get, path: pathTask + "/outcome", operation: operation.ReadTasks, handle: (*request).taskOutcome, out: taskOutcomeResponse{}, summary: "Wait up to 10 seconds for the outcome of a task"},
		{method: get, path: "/queues", operation: operation.ReadTasks, handle: (*request).queues, out: queueList{}, summary: "List the queues with their numbers of tasks, rates and problems"},
		{method: get, path: "/failed-tasks", operation: operation.ReadTasks, handle: (*request).failedTasks, out: taskList{}, query: page, summary: "List failed tasks with their errors, starting with the task that expires first"},
		{method: patch, path: pathTask, operation: operation.ControlTask, handle: withBody((*request).rescheduleTask), in: rescheduleBody{}, out: rescheduleResponse{}, summary: "Change the start time of a waiting task"},
		{method: del, path: pathTask, operation: operation.ControlTask, handle: (*request).cancelTask, summary: "Cancel and delete an unfinished task"},
		{method: post, path: pathTask + "/retry", operation: operation.ControlTask, handle: (*request).retryTask, out: runResponse{}, summary: "Run a failed task again, or start a waiting retry now"},
		{method: get, path: "/pods", operation: operation.ReadCluster, cacheable: true, quick: true, handle: (*request).pods, out: podList{}, summary: "List pods, with the number of pods for each handler and queue"},
		{method: get, path: "/groups", operation: operation.ReadCluster, cacheable: true, handle: (*request).groups, out: groupList{}, summary: "List concurrency groups and their limits"},
		{method: get, path: "/groups/{name}", operation: operation.ReadCluster, handle: (*request).group, out: core.GroupStatus{}, summary: "Get a group's occupied slots, waiting runs and starts in the current rate limit window"},
		{method: get, path: "/task-groups", operation: operation.ReadTasks, handle: (*request).taskGroups, out: admin.GroupRanking{}, query: []string{"name", "prefix", "queue", "limit"}, summary: "List the groups with the most waiting tasks, and those with overrides"},
		{method: put, path: pathGroupOverride, operation: operation.OverrideGroup, selective: true, handle: withBody((*request).overrideGroup), in: groupOverrideBody{}, out: overrideResponse{}, summary: "Override a group's limit or rate, or hold the group; omitted settings are kept"},
		{method: del, path: pathGroupOverride, operation: operation.OverrideGroup, selective: true, handle: (*request).clearGroupOverride, query: []string{"setting"}, summary: "Clear all overrides of a group, or only its limit, rate or hold"},
		{method: put, path: pathQueueOverride, operation: operation.OverrideQueue, selective: true, handle: withBody((*request).overrideQueue), in: queueOverrideBody{}, out: overrideResponse{}, summary: "Set the rate at which a queue's tasks start"},
		{method: del, path: pathQueueOverride, operation: operation.OverrideQueue, handle: (*request).clearQueueOverride, summary: "Clear a queue's rate"},
		{method: get, path: "/calendars", operation: operation.ReadCalendars, handle: (*request).calendars, out: calendarList{}, summary: "List calendars and their next excluded dates"},
		{method: get, path: pathCal, operation: operation.ReadCalendars, handle: (*request).calendar, out: calendarResponse{}, summary: "Get a calendar and its ETag"},
		{method: put, path: pathCal, operation: operation.EditCalendars, selective: true, handle: (*request).putCalendar, in: calendarBody{}, out: calendarPut{}, query: []string{"dry_run", "include", "exclude", "zone", "allow_empty", "If-Match", "If-None-Match"}, summary: "Create or replace a calendar from JSON, an iCal file, a CSV file or a list with one date per line"},
		{method: del, path: pathCal, operation: operation.EditCalendars, handle: (*request).removeCalendar, query: []string{"If-Match"}, summary: "Delete a calendar that no job uses"},
		{method: get, path: "/audit", operation: operation.ReadAudit, handle: (*request).auditLog, out: auditList{}, query: append([]string{"job", "by", "since"}, page...), summary: "List the entries of the audit log, newest first"},
		{method: post, path: pathJob + "/rollback", operation: operation.EditJobs, selective: true, handle: withBody((*request).rollback), in: rollbackBody{}, out: rollbackResponse{}, summary: "Undo a job's latest edit or its deletion, or all edits since a given entry"},
		{method: get, path: pathTokens, operation: operation.ManageTokens, handle: (*request).tokens, out: tokenList{}, summary: "List the named tokens, without their secrets"},
		{method: post, path: pathTokens, operation: operation.ManageTokens, handle: withBody((*request).createToken), in: admintype.Token{}, out: tokenResponse{}, summary: "Create a named token and return its secret"},
		{method: del, path: pathTokens + "/{name}", operation: operation.ManageTokens, handle: (*request).revokeToken, summary: "Revoke a named token"},
		{method: get, path: "/maintenance", operation: operation.ReadCluster, handle: (*request).maintenance, out: maintenanceResponse{}, summary: "List the holds, cordons and overrides"},
		{method: put, path: pathHold, operation: operation.HoldStarts, selective: true, handle: withBody((*request).hold), in: admintype.Hold{}, out: maintenanceResponse{}, summary: "Hold new starts in the fleet or in one queue"},
		{method: del, path: pathHold, operation: operation.HoldStarts, selective: true, handle: (*request).endHold, query: []string{"queue"}, summary: "End the hold on the fleet or on one queue"},
		{method: put, path: pathCordon, operation: operation.CordonPod, handle: withBody((*request).cordon), in: cancelBody{}, summary: "Stop a pod from starting runs"},
		{method: del, path: pathCordon, operation: operation.CordonPod, handle: (*request).uncordon, summary: "Let a cordoned pod start runs again"},
		{method: get, path: "/schedules/preview", operation: operation.ReadJobs, handle: (*request).preview, out: previewResponse{}, query: []string{"text", "zone", "id", "from", "days_off"}, summary: "Describe a schedule and list its next fire times"},
		{method: get, path: "/events", operation: operation.ReadCluster, summary: "Stream cluster events as server-sent events", out: eventResponse{}},
		{method: get, path: "/me", operation: operation.ReadUser, handle: (*request).me, out: meResponse{}, summary: "Get the client's name, and the changes that its roles and scopes permit"},
		{method: put, path: "/session", handle: withBody((*request).login), in: signIn{}, summary: "Sign in by exchanging a token for a session cookie and a Belfry-Session-Key header; later requests need both", public: true},
		{method: del, path: "/session", handle: (*request).logout, summary: "Sign out by clearing the session cookie", public: true},
		{method: get, path: "/openapi.json", operation: operation.ReadOpenAPI, handle: (*request).openapi, summary: "Get this OpenAPI document"},
	}, archiveRoutes()...)
}
