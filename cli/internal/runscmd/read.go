package runscmd

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// A runsPage is the result of one query.
type runsPage struct {
	now   time.Time
	lines []runLine         // live runs, then outcomes, newest first; never nil
	more  bool              // whether the limit cut off further outcomes
	ended map[string]uint64 // number of finished fire times for each job that was read

	incomplete string   // describes the jobs that were read, if those were not all
	missing    []string // reasons why archived outcomes may be missing
}

// warnIncomplete prints a note about an incomplete page, unless why is empty.
func warnIncomplete(env *cmdutil.Env, why string) {
	if why != "" {
		env.PrintError([]string{"runs"}, errors.New("the list is incomplete: "+why+
			"; for a complete list, give a JOB, a --prefix that matches at most 10,000 jobs, or --all"))
	}
}

// read executes the query once.
func (q *runQuery) read(ctx context.Context, s client.Client) (*runsPage, error) {
	now, err := s.Now(ctx)
	if err != nil {
		return nil, err
	}
	g := &collector{
		query:        q,
		outcomes:     map[string]*core.Outcome{},
		cutHistories: map[string]time.Time{},
		found:        runsPage{now: now, lines: []runLine{}, ended: map[string]uint64{}},
	}
	err = g.all(ctx, s)
	if q.archive != nil && (err == nil || errors.Is(err, core.ErrNotFound)) {
		g.archived(ctx, s)
		if len(g.outcomes) > 0 {
			err = nil // the job may have been deleted
		}
	}
	if err != nil {
		return nil, err
	}
	return g.done(), nil
}

// A collector accumulates the results of a query.
type collector struct {
	query    *runQuery
	live     []core.RunStatus
	outcomes map[string]*core.Outcome // keyed by trigger, which has at most one outcome
	found    runsPage

	cutHistories map[string]time.Time // the oldest outcome in the store, for jobs that had earlier ones
}

func (g *collector) all(ctx context.Context, s client.Client) error {
	q := g.query
	if q.job != "" {
		job, err := s.Inspect(ctx, q.job)
		if err != nil {
			return cmdutil.WithNotFoundHint(err)
		}
		g.take(&job)
		if q.onlyIncidents() {
			return g.incidents(ctx, s, true)
		}
		return nil
	}
	chosen := q.filtersJobs()
	if chosen || !q.onlyIncidents() {
		if err := g.readJobs(ctx, s); err != nil {
			return err
		}
	}
	if q.live {
		return nil
	}
	return g.incidents(ctx, s, chosen)
}

// onlyIncidents reports whether the query selects only unsuccessful outcomes, which are all in the
// incident log.
func (q *runQuery) onlyIncidents() bool {
	return len(q.outcomes) > 0 && !slices.Contains(q.outcomes, core.Succeeded)
}

// take adds a job's live runs and recent outcomes to the result.
func (g *collector) take(job *core.JobStatus) {
	g.found.ended[job.ID] = job.Counts.Fires - job.Counts.Pending
	g.noteCutHistory(job)
	if g.query.wantsLive() {
		g.live = append(g.live, job.Pending...)
	}
	for i := range job.Recent {
		// When listing many jobs, take unsuccessful outcomes from the incident log, which has their
		// full text and microsecond end times. The abbreviated copy in the job's history would sort
		// differently.
		if o := &job.Recent[i]; g.query.job != "" || o.Kind == core.Succeeded {
			g.add(o)
		}
	}
}

func (g *collector) add(o *core.Outcome) {
	if g.query.selects(o) {
		g.outcomes[o.Trigger.String()] = o
	}
	if n := g.query.limit; n > 0 && len(g.outcomes) > 8*n+1000 { // bound memory use regardless of the number of jobs
		for _, o := range g.newest()[n+1:] {
			delete(g.outcomes, o.Trigger.String())
		}
	}
}

// incidents adds outcomes from the incident log. The log is ordered by end time, so reading stops
// once the limit is exceeded.
func (g *collector) incidents(ctx context.Context, s client.Client, chosen bool) error { //nolint:revive // chosen restricts the result to the jobs that were read
	q := g.query
	requested := core.OutcomeQuery{Kinds: q.outcomes, Since: q.since, Until: q.end()}
	n := 0
	var last time.Time
	for o, err := range s.EffectiveOutcomes(ctx, requested) {
		if err != nil {
			return err
		}
		if q.limit > 0 && n > q.limit && o.Ended.Before(last) {
			return nil
		}
		if _, known := g.found.ended[o.Job]; chosen && !known || !strings.HasPrefix(o.Job, q.jobs.Prefix) || !q.selects(&o) {
			continue
		}
		g.add(&o)
		n, last = n+1, o.Ended
	}
	return nil
}

// end returns the time before which all selected outcomes have ended, or zero if there is none.
func (q *runQuery) end() time.Time {
	if b := q.before.ended; !b.IsZero() && (q.until.IsZero() || b.Before(q.until)) {
		return b.Add(time.Microsecond) // other outcomes may have ended in the same microsecond
	}
	return q.until
}

func (g *collector) newest() []*core.Outcome {
	all := slices.Collect(maps.Values(g.outcomes))
	slices.SortFunc(all, func(a, b *core.Outcome) int { return cursorOf(b).compare(cursorOf(a)) })
	return all
}

func (g *collector) done() *runsPage {
	f := &g.found
	incomplete := f.incomplete != "" || len(f.missing) > 0
	slices.SortFunc(g.live, func(a, b core.RunStatus) int {
		return cmp.Or(b.Fire.Compare(a.Fire), cmp.Compare(a.Job, b.Job))
	})
	for i := range g.live {
		f.lines = append(f.lines, runLine{RunStatus: &g.live[i], incomplete: incomplete})
	}
	all := g.newest()
	if n := g.query.limit; n > 0 && len(all) > n {
		all, f.more = all[:n], true
	}
	for _, o := range all {
		f.lines = append(f.lines, runLine{Outcome: o, incomplete: incomplete})
	}
	return f
}
