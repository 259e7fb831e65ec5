package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/census"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	surveyEntries  = 1000 // due-index entries that a survey reads before the present, and after it
	surveyUpcoming = 200  // jobs that a survey includes only because they are due next
	surveyOverdue  = clock.Micros(core.OverdueAfter / time.Microsecond)
)

// Survey returns an overview of the cluster for a dashboard, an alert or a health check. It reads a
// bounded number of records, however many jobs and tasks the store has.
//
// The first survey that finds more than [MaxSurvey] jobs asks the pods to keep a [Census].
func (c *Client) Survey(ctx context.Context, q SurveyQuery) (*Survey, error) {
	v := &surveyor{admin: c, query: q, access: authz.Of(ctx)}
	v.Scoped = !v.access.AllowsAll(admintype.RoleViewer)
	if err := v.run(ctx); err != nil {
		return nil, fmt.Errorf("survey the jobs: %w", err)
	}
	return &v.Survey, nil
}

// A surveyor builds one Survey.
type surveyor struct {
	Survey

	admin   *Client
	query   SurveyQuery
	now     clock.Micros
	access  authz.Access
	names   map[string]string // pod names, by session
	census  *census.Census
	stopped records.Maintenance
	queued  []string // queues that tasks have used
	ordered map[lane.ID]orderedLane
	old     []step.LaneEntry
}

func (v *surveyor) run(ctx context.Context) (err error) {
	v.Now, err = v.admin.Now(ctx)
	if err != nil {
		return err
	}
	v.now = clock.FromTime(v.Now)
	peers, err := fleet.ListPeers(ctx, v.admin.store)
	if err != nil {
		return err
	}
	v.Pods = v.admin.Internals().Pods(peers)
	for _, peer := range peers {
		v.addActivity(peer)
	}
	v.names, err = v.admin.requests.PodNames(ctx)
	if err != nil {
		return err
	}

	maintenance, move, err := records.ReadMaintenance(ctx, v.admin.client)
	maintenance.DropEnded(v.now)
	v.PastHolds = format.ConvertAll(maintenance.Past, func(p admintype.HoldPeriod) admintype.HoldPeriod { return p })
	v.Overrides = authz.VisibleOverrides(maintenance.Overrides, v.access)
	v.stopped = maintenance
	if len(maintenance.Holds)+len(maintenance.Cordons) > 0 {
		v.Maintenance = new(publicMaintenance(maintenance, v.access))
	}
	v.Migration = meta.MigrationOf(move)
	if err != nil || move.Gone() {
		return err
	}

	recs, err := v.admin.store.Get(ctx, core.GetQuery{Keys: []string{keyspace.CensusKey, keyspace.ProblemsKey}, Spec: true})
	if err != nil {
		return err
	}
	v.addOpenProblems(&recs[1])
	return v.readJobs(ctx, &recs[0])
}

// readJobs adds all jobs of a small store, or the census and the notable jobs of a large store.
func (v *surveyor) readJobs(ctx context.Context, censusRecord *core.Record) (err error) {
	v.census, err = census.Decode(censusRecord)
	if err != nil {
		return err
	}

	current := v.hasCurrentCensus() && !v.Scoped // the counts of the census include other scopes
	if v.query.CensusOnly {
		if current {
			v.setCensus()
		}
		return nil
	}

	v.queued, err = v.admin.requests.RegisteredQueues(ctx)
	if err != nil {
		return err
	}
	if v.query.TasksOnly {
		v.census = cmp.Or(v.census, &census.Census{})
		_, _, err := v.readOverdue(ctx)
		return err
	}
	if !current {
		all, err := v.scan(ctx)
		if err != nil {
			return err
		}
		if all {
			_, _, err := v.readOverdue(ctx)
			return err
		}
	}
	err = v.readNotable(ctx)
	if err == nil && v.Scoped {
		v.Census = &Census{Jobs: len(v.Jobs), Counting: v.Census.Counting, Truncated: v.Census.Truncated}
	}
	return err
}

// hasCurrentCensus reports whether a pod maintains the census or has saved it recently. An
// abandoned census may describe deleted jobs.
func (v *surveyor) hasCurrentCensus() bool {
	if v.census == nil {
		return false
	}
	return v.counting() || v.now-v.census.Saved <= clock.Minute
}

func (v *surveyor) counting() bool {
	return slices.ContainsFunc(v.Pods, func(p core.Pod) bool { return p.Session == v.census.Holder })
}

// scan reads up to MaxSurvey jobs, and reports whether those were all jobs. Otherwise it passes its
// partial count to startCensus.
func (v *surveyor) scan(ctx context.Context) (all bool, err error) {
	seesAllJobs := !v.Scoped
	defer func() { v.admin.fewJobs.Store(all && seesAllJobs) }()
	fresh := &census.Census{Pass: census.Tally{Began: v.now}}
	// A sample is useless if the last scan found few jobs, or if it would count other scopes.
	needsSample := seesAllJobs && !v.admin.fewJobs.Load()
	sampleWasLarge := false
	seals := 0 // records of migrated jobs, which take as long to scan as jobs

	for page, err := range authz.VisiblePages(ctx, v.admin.store, v.access, authz.Range{SkipTasks: true}) {
		if err != nil {
			return false, err
		}
		for i := range page {
			state, spec, _ := fresh.Count(&page[i])
			if spec != nil {
				v.add(page[i].Version, spec, &state)
			} else if meta.IsSealed(page[i].State) {
				seals++
			}
		}
		if needsSample && fresh.Pass.Jobs >= storeio.PageSize {
			sampleWasLarge, err = v.sampleIsLarge(ctx, fresh.Pass.Queues)
			if err != nil {
				return false, err
			}
			needsSample = false
		}
		fresh.After = page[len(page)-1].Key
		if sampleWasLarge || fresh.Pass.Jobs+seals > MaxSurvey {
			v.Jobs = nil
			if !seesAllJobs { // the counts of one scope cannot start the census of the whole store
				fresh = &census.Census{Pass: census.Tally{Began: v.now}}
			}
			return false, v.startCensus(ctx, fresh)
		}
	}
	v.census = fresh
	return true, nil
}

// sampleIsLarge reports whether one stripe of the due index shows that the given queues hold
// several times MaxSurvey jobs. A scan of MaxSurvey jobs would then be wasted.
func (v *surveyor) sampleIsLarge(ctx context.Context, queues []string) (bool, error) {
	stripes, err := v.admin.client.StripeCount(ctx)
	if err != nil {
		return false, err
	}
	needed := max(3*MaxSurvey/stripes, storeio.PageSize)
	for _, queue := range queues {
		recs, err := v.admin.store.Due(ctx, core.DueQuery{
			Queue:   queue,
			Stripes: []int{0},
			From:    clock.Micros(1).Time(),
			To:      clock.MaxInstant.Time(),
			Limit:   min(needed+storeio.PageSize, core.MaxPage),
		})
		if err != nil {
			return false, err
		}
		for i := range recs {
			state, err := step.DecodeState(recs[i].State)
			if err == nil && state.Mode != step.ModeDeleted && !strings.Contains(recs[i].Key, keyspace.TaskMark) {
				needed--
			}
		}
		if needed <= 0 {
			return true, nil
		}
	}
	return false, nil
}

// startCensus stores the partial count c for a pod to continue, unless there is a census. A failed
// write is not an error, because a survey must also work with a store that is full or read-only. A
// read-only command finishes the count itself instead.
func (v *surveyor) startCensus(ctx context.Context, c *census.Census) error {
	stripes, err := v.admin.client.StripeCount(ctx)
	if err != nil || v.census != nil {
		return err
	}
	v.census = c
	if storetype.IsReadOnly(ctx) {
		return v.finishCensus(ctx)
	}
	op := c.Op(v.now, stripes, true)
	op.Announce = true
	_, _ = v.admin.client.Apply(ctx, &op)
	return nil
}

// finishCensus counts the jobs that the scan has not reached.
func (v *surveyor) finishCensus(ctx context.Context) error {
	rest := core.ListQuery{Prefix: keyspace.JobPrefix, After: v.census.After, Limit: core.MaxBatch}
	for page, err := range storeio.JobPages(ctx, v.admin.store, rest, true) {
		if err != nil {
			return err
		}
		for i := range page {
			v.census.Count(&page[i])
		}
	}
	v.census.FinishPass(v.now)
	return nil
}

// add appends a job to the survey, unless it is deleted.
func (v *surveyor) add(version uint64, spec *jobdef.Spec, state *step.State) {
	wantedIfDeleted := v.query.Deleted && len(state.Runs) > 0
	wanted := state.Mode != step.ModeDeleted || wantedIfDeleted
	if wanted && v.access.AllowsJob(admintype.RoleViewer, &spec.Job) {
		v.Jobs = append(v.Jobs, v.statusOf(version, spec, state))
	}
}

func (v *surveyor) statusOf(version uint64, spec *jobdef.Spec, state *step.State) core.JobStatus {
	return v.admin.Internals().Status(version, spec, state, v.names)
}

// setCensus sets Census to the stored counts.
func (v *surveyor) setCensus() {
	c := v.census
	counts := cmp.Or(c.Done, &c.Pass)
	v.Census = &Census{
		Jobs:      counts.Jobs,
		Counting:  v.counting(),
		Others:    counts.Classes,
		Groups:    counts.Groups,
		Calendars: counts.Calendars,
	}
	if c.Done != nil {
		v.Census.Counted = c.Done.Began.Time()
	}
	for k := range c.Lists {
		if c.Lists[k].Refused != 0 {
			v.Census.Truncated = append(v.Census.Truncated, census.ListKind(k).String())
		}
	}
}

// readNotable reads the notable jobs of a large store, and derives the counts of the others.
func (v *surveyor) readNotable(ctx context.Context) error {
	v.setCensus()
	counts := cmp.Or(v.census.Done, &v.census.Pass)
	keys, err := v.notableKeys(ctx)
	if err != nil {
		return err
	}

	listed := make([]admintype.JobCount, len(counts.Classes)) // parallel to Others
	mixed := slices.IndexFunc(counts.Classes, func(c admintype.JobCount) bool { return c.Handler == "" })
	for page := range slices.Chunk(keys, core.MaxBatch) {
		recs, err := v.admin.store.Get(ctx, core.GetQuery{Keys: page, Spec: true})
		if err != nil {
			return err
		}
		for i := range recs {
			state, spec := step.DecodeRecord(&recs[i])
			if spec == nil || spec.IsTask() {
				continue
			}
			v.add(recs[i].Version, spec, &state)
			k := census.ClassIndex(counts.Classes, spec)
			if k < 0 {
				k = mixed
			}
			if k >= 0 && state.Mode != step.ModeDeleted {
				*census.CounterOf(&listed[k], spec, &state)++
			}
		}
	}
	v.subtract(listed)
	return nil
}

// subtract removes the jobs that the survey holds from the counts of the others. If the survey
// holds all failing or paused jobs, the older counts of those are replaced with zero.
func (v *surveyor) subtract(listed []admintype.JobCount) {
	v.Census.Jobs = 0
	for i := range v.Jobs {
		if !v.Jobs[i].Deleted {
			v.Census.Jobs++
		}
	}
	for i := range v.Census.Others {
		c := &v.Census.Others[i]
		l := &listed[i]
		left := max(0, c.Total()-l.Total())
		v.Census.Jobs += left
		take := func(n int) int {
			n = max(0, min(n, left))
			left -= n
			return n
		}
		if v.census.Lists[census.ListFailing].Refused == 0 {
			c.Failing = 0
		}
		if v.census.Lists[census.ListPaused].Refused == 0 {
			c.Paused = 0
		}
		c.Failing = take(c.Failing - l.Failing)
		c.Paused = take(c.Paused - l.Paused)
		c.Finished = take(c.Finished - l.Finished)
		c.Manual = take(c.Manual - l.Manual)
		c.Waiting = left
	}
}

// notableKeys returns the sorted keys of the jobs that may be notable.
func (v *surveyor) notableKeys(ctx context.Context) ([]string, error) {
	keys, moreOverdue, err := v.readOverdue(ctx)
	if err != nil {
		return nil, err
	}
	next, moreRunning, err := v.readUpcoming(ctx)
	if err != nil {
		return nil, err
	}
	failed, _, moreFailed, err := census.IncidentKeys(ctx, v.admin.store, v.census.Saved-step.IncidentOverlap)
	if err != nil {
		return nil, err
	}
	keys = slices.Concat(keys, next, failed)

	more := map[string]bool{
		"overdue":                   moreOverdue,
		"running":                   moreRunning,
		census.ListFailing.String(): moreFailed && len(failed) >= census.MaxListed/2,
	}
	ids := slices.Clone(v.query.Include)
	for k, l := range v.census.Lists {
		name := census.ListKind(k).String()
		ids = append(ids, l.IDs...)
		more[name] = more[name] || l.Refused != 0
	}
	for _, id := range ids {
		keys = append(keys, keyspace.JobPrefix+id)
	}
	maps.DeleteFunc(more, func(_ string, truncated bool) bool { return !truncated })
	v.Census.Truncated = slices.Sorted(maps.Keys(more))
	slices.Sort(keys)
	return slices.Compact(keys), nil
}

// queues returns the names of all known job queues.
func (v *surveyor) queues() []string {
	names := slices.Concat(v.queued, v.census.Pass.Queues)
	if v.census.Done != nil {
		names = append(names, v.census.Done.Queues...)
	}
	for i := range v.Pods {
		names = append(names, v.Pods[i].Queues...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readIndex reads the first entries of each queue in the range [from, to). The queues share a
// budget of surveyEntries. It also returns the time up to which the result is complete.
func (v *surveyor) readIndex(ctx context.Context, from, to clock.Micros) (entries []core.Record, complete clock.Micros, err error) {
	queues := v.queues()
	complete = to
	for _, queue := range queues {
		n := 0
		limit := max(surveyEntries/len(queues), surveyEntries/20)
		query := core.DueQuery{Queue: queue, From: from.Time(), To: to.Time(), Limit: limit}
		for page, err := range v.admin.client.IndexPages(ctx, query) {
			if err != nil {
				return nil, 0, err
			}
			page = page[:min(len(page), limit-n)]
			entries = append(entries, page...)
			n += len(page)
			if n == limit {
				complete = min(complete, clock.FromTime(page[len(page)-1].Due))
				break
			}
		}
	}
	slices.SortStableFunc(entries, func(a, b core.Record) int { return a.Due.Compare(b.Due) })
	return entries, complete, nil
}

// readUpcoming returns the keys of the jobs that are running or due next. A running job is due when
// its claim expires. readUpcoming also reports whether running jobs may be missing.
func (v *surveyor) readUpcoming(ctx context.Context) (jobs []string, more bool, err error) {
	entries, complete, err := v.readIndex(ctx, v.now-surveyOverdue, clock.MaxInstant)
	upcoming := 0
	running := 0
	reported := 0
	for i := range entries {
		state, err := step.DecodeState(entries[i].State)
		running += state.RunningHandlers(v.now)
		switch {
		case strings.Contains(entries[i].Key, keyspace.TaskMark):
			continue
		case err != nil || len(state.Runs) > 0: // notable, so it does not count towards surveyUpcoming
		case upcoming == surveyUpcoming || clock.FromTime(entries[i].Due) > complete:
			continue
		default:
			upcoming++
		}
		jobs = append(jobs, entries[i].Key)
	}
	for i := range v.Pods {
		reported += v.Pods[i].Running
	}
	latestClaimExpiry := v.now + clock.FromDuration(v.admin.Internals().SessionTTL)
	stoppedEarly := complete < latestClaimExpiry
	return jobs, stoppedEarly && running < reported, err
}
