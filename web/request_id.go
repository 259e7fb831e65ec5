package web

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/explain"
)

// inPath encodes a job ID for a Location header, with unescaped commas.
func inPath(id string) string { return strings.ReplaceAll(explain.PathSegment(id), "%2C", ",") }

// fromPath is the inverse of inPath for an unescaped segment.
func fromPath(segment string) string {
	return strings.NewReplacer("~", "/", ",", jobfield.TaskMark).Replace(segment)
}

// id returns the job ID from the path.
func (q *request) id() string {
	if q.resolvedID == "" {
		segment := q.PathValue("id")
		q.resolvedID = q.resolve(segment, fromPath(segment), func(id string) core.Trigger { return core.Trigger{Job: id} }).Job
	}
	return q.resolvedID
}

// trigger returns the run in the path, which has the form JOB@TIME. Without a time, the text refers
// to the job's latest run. See [explain.ResolveRun] for the IDs that end with a time.
func (q *request) trigger() core.Trigger {
	if q.resolved == nil {
		segment := q.PathValue("run")
		decoded := fromPath(segment)
		if run, ok := explain.ParseTrigger(segment); ok {
			decoded = fromPath(run.Job) + strings.TrimPrefix(segment, run.Job)
		}
		q.resolved = new(q.resolve(segment, decoded, func(text string) core.Trigger { return explain.ResolveRun(q.Context(), q.api.s, text) }))
	}
	return *q.resolved
}

// resolve parses either a path segment itself or its result of fromPath. The two differ in the
// meaning of "~": the segment "mail~1" can name that task or the job "mail/1".
func (q *request) resolve(segment, decoded string, parse func(string) core.Trigger) core.Trigger {
	switch {
	case segment == decoded, strings.Contains(segment, ","):
		return parse(decoded)
	case strings.Contains(segment, "/"): // inPath leaves no slash
		return parse(segment)
	case q.hasRoute(pathTask):
		return parse(segment)
	case q.mayCreateJob():
		return parse(decoded)
	}
	task, job := parse(segment), parse(decoded)
	if q.meansTask(task.Job, job.Job) {
		return task
	}
	return job
}

// hasRoute reports whether the pattern of the request's route contains path.
func (q *request) hasRoute(path string) bool { return strings.Contains(q.Pattern, path) }

// mayCreateJob reports whether the request is valid for a job that does not exist. It must then not
// overwrite a task instead.
func (q *request) mayCreateJob() bool {
	puts := q.Method == http.MethodPut && strings.HasSuffix(q.Pattern, pathJob)
	return puts && q.Header.Get("If-Match") == "" || q.hasRoute(pathJob+"/rollback")
}

// meansTask chooses between the two IDs that a segment can name. An existing job has precedence,
// and an ID outside the client's scope never does. The route's own read reports any error of the
// store.
func (q *request) meansTask(task, job string) bool {
	_, taskErr := q.api.s.Inspect(q.Context(), task)
	if taskErr != nil && !errors.Is(taskErr, core.ErrNotFound) {
		return false
	}
	archived := slices.ContainsFunc(archiveRoutes(), func(r route) bool { return q.hasRoute(r.path) })
	byPrefix := !slices.ContainsFunc(q.user.access, func(g admintype.Grant) bool { return len(g.Prefixes) == 0 })
	if taskErr != nil && !archived && !byPrefix {
		return false // the usual request for a job needs no second read
	}

	switch _, err := q.api.s.Inspect(q.Context(), job); {
	case errors.Is(err, core.ErrForbidden):
		return taskErr == nil || byPrefix // a missing task in the scope gets status 404 and not 403
	case errors.Is(err, core.ErrNotFound) && !errors.Is(err, core.ErrMigrating):
		if q.Method == http.MethodDelete && strings.HasSuffix(q.Pattern, pathJob) {
			return false // the repeated deletion of a job must not delete a task
		}
		return taskErr == nil || archived && !q.inArchive(job) && q.inArchive(task)
	}
	return false
}

// inArchive reports whether the archive has an outcome of a job that the client may see.
func (q *request) inArchive(id string) bool {
	if q.api.opts.Archive == nil || q.api.s.CheckVisible(q.Context(), id) != nil {
		return false
	}
	for _, err := range q.api.opts.Archive.Outcomes(q.Context(), archive.OutcomeQuery{Job: id}) {
		return err == nil
	}
	return false
}
