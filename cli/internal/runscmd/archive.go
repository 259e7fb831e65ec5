package runscmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/rpc"
)

// fullIncidentLog is the length from which the incident log may have lost entries.
const fullIncidentLog = 9_900

// archived adds the archived outcomes that the store no longer has. If the archive cannot be read,
// the page gets a note, so that the store's history is still shown.
func (g *collector) archived(ctx context.Context, s client.Client) {
	q := g.query
	if q.onlyIncidents() && q.job == "" && g.incidentLogCoversPage(ctx, s) {
		return
	}
	requested := archive.OutcomeQuery{Job: q.job, AllJobs: q.job == "", Since: q.since, Until: q.end()}
	missing, err := q.archive.Missing(ctx, requested)
	if err == nil {
		err = g.addArchived(ctx, requested)
	}
	switch {
	case errors.Is(err, archive.ErrNoArchive):
		missing = g.notesWithoutArchive(ctx, s)
	case errors.Is(err, core.ErrInvalid) && q.job == "":
		missing = append(missing, "the server is too old to read the archive for all jobs; give a JOB")
	case err != nil:
		missing = append(missing, err.Error())
	case len(missing) == 0:
		missing = g.notesOnUnarchived()
	}
	slices.Sort(missing)
	g.found.missing = slices.Compact(missing)
}

func (g *collector) addArchived(ctx context.Context, requested archive.OutcomeQuery) error {
	q := g.query
	var selected, passedOver int
	var last time.Time
	for o, err := range q.archive.Outcomes(ctx, requested) {
		if err != nil || q.limit > 0 && selected > q.limit && o.Ended.Before(last) {
			return err
		}
		if oldest, cut := g.cutHistories[o.Job]; cut && !o.Ended.Before(oldest) {
			delete(g.cutHistories, o.Job) // the archive reaches the history in the store
		}
		if !g.selectsArchived(&o) {
			passedOver++
			if q.job == "" && passedOver > rpc.MaxPassedOver {
				return rpc.ScanCutError(o.Ended)
			}
			continue
		}
		selected++
		last = o.Ended
		// The store decides about a skip of a future fire time, which may have been undone.
		if g.outcomes[o.Trigger.String()] == nil && (!o.OnRequest() || o.Fire.Before(g.found.now)) {
			g.add(&o)
		}
	}
	return nil
}

// selectsArchived applies the filters that the store has applied to its own outcomes.
func (g *collector) selectsArchived(o *core.Outcome) bool {
	q := g.query
	if q.job != "" {
		return q.selects(o)
	}
	_, known := g.found.ended[o.Job]
	isTask := strings.Contains(o.Job, jobfield.TaskMark)
	if q.filtersJobs() && !known || isTask && o.Kind == core.Succeeded {
		return false
	}
	return strings.HasPrefix(o.Job, q.jobs.Prefix) && q.selects(o)
}

// noteCutHistory remembers a job whose history in the store begins after the start of the query.
func (g *collector) noteCutHistory(job *core.JobStatus) {
	var kept uint64
	var oldest time.Time
	for i := range job.Recent {
		o := &job.Recent[i]
		if o.Job != job.ID { // a run with its own payload
			continue
		}
		kept += uint64(max(o.Count, 1))
		oldest = explain.Earliest(oldest, o.Ended)
	}
	cut := kept < job.Counts.Fires-job.Counts.Pending && oldest.After(g.query.since)
	if cut && len(g.cutHistories) < admin.MaxSurvey {
		g.cutHistories[job.ID] = oldest
	}
}

// cutWithinPage returns a phrase that names the jobs whose history in the store begins within the
// page, or "" if there are none.
func (g *collector) cutWithinPage() string {
	var pageEnd time.Time
	if all := g.newest(); g.query.limit > 0 && len(all) > g.query.limit {
		pageEnd = all[g.query.limit-1].Ended
	}
	var jobs []string
	for job, oldest := range g.cutHistories {
		if oldest.After(pageEnd) {
			jobs = append(jobs, job)
		}
	}
	if len(jobs) == 0 {
		return ""
	}
	first := slices.Min(jobs)
	phrase := fmt.Sprintf("the store has no outcomes of %s before %s", first, explain.UTC(g.cutHistories[first]))
	if len(jobs) > 1 {
		phrase += fmt.Sprintf(" (%d jobs are affected)", len(jobs))
	}
	return phrase
}

func (g *collector) notesWithoutArchive(ctx context.Context, s client.Client) []string {
	const remedy = "; to keep all outcomes, start the pods with --archive"
	if g.query.onlyIncidents() {
		if !incidentLogIsFull(ctx, s) || g.incidentLogCoversPage(ctx, s) {
			return nil
		}
		return []string{"the store keeps only the latest 10,000 unsuccessful outcomes" + remedy}
	}
	if cut := g.cutWithinPage(); cut != "" {
		return []string{cut + remedy}
	}
	return nil
}

// notesOnUnarchived reports the jobs whose archived outcomes end before their history in the store
// begins.
func (g *collector) notesOnUnarchived() []string {
	if end := g.query.end(); !end.IsZero() {
		for job, oldest := range g.cutHistories {
			if !oldest.Before(end) { // the query has not read the archive at that time
				delete(g.cutHistories, job)
			}
		}
	}
	cut := g.cutWithinPage()
	if cut == "" {
		return nil
	}
	return []string{cut + ", and the archive ends earlier; try again in a few seconds, and check that every pod has --archive"}
}

// incidentLogCoversPage reports whether the incident log certainly has all unsuccessful outcomes of
// the page. The log loses its oldest entries first.
func (g *collector) incidentLogCoversPage(ctx context.Context, s client.Client) bool {
	q := g.query
	if q.limit > 0 && len(g.outcomes) > q.limit {
		return true
	}
	return !q.since.IsZero() && countIncidents(ctx, s, core.OutcomeQuery{Until: q.since, Brief: true, Limit: 1}) > 0
}

func incidentLogIsFull(ctx context.Context, s client.Client) bool {
	return countIncidents(ctx, s, core.OutcomeQuery{Brief: true, Limit: fullIncidentLog}) == fullIncidentLog
}

// countIncidents counts the incidents that it can read before an error.
func countIncidents(ctx context.Context, s client.Client, q core.OutcomeQuery) (n int) {
	for _, err := range s.Outcomes(ctx, q) {
		if err != nil {
			break
		}
		n++
	}
	return n
}

func warnMissing(env *cmdutil.Env, reasons []string) {
	for _, why := range reasons {
		env.PrintError([]string{"runs"}, errors.New("the list may be incomplete: "+why))
	}
}
