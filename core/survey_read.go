package core

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/readonly"
)

const (
	surveyEntries  = 1000 // due-index entries that a survey reads before the present, and after it
	surveyUpcoming = 200  // jobs that a survey includes only because they are due next
	surveyOverdue  = clock.Micros(OverdueAfter / time.Microsecond)
)

// Survey returns an overview of the cluster for a dashboard, an alert or a health check. It reads a
// bounded number of records, however many jobs and tasks the store has.
//
// The first survey that finds more than [MaxSurvey] jobs asks the pods to keep a [Census].
func (s *Scheduler) Survey(ctx context.Context, q SurveyQuery) (*Survey, error) {
	v := &surveyor{scheduler: s, query: q, access: accessOf(ctx)}
	v.Scoped = !v.access.AllowsAll(RoleViewer)
	if err := v.run(ctx); err != nil {
		return nil, fmt.Errorf("survey the jobs: %w", err)
	}
	return &v.Survey, nil
}

// A surveyor builds one Survey.
type surveyor struct {
	Survey

	scheduler *Scheduler
	query     SurveyQuery
	now       clock.Micros
	access    Access
	names     map[string]string // pod names, by session
	census    *census
	stopped   records.Maintenance
	queued    []string // queues that tasks have used
	ordered   map[lane.ID]orderedLane
	old       []step.LaneEntry
}

func (v *surveyor) run(ctx context.Context) (err error) {
	v.Now, err = v.scheduler.Now(ctx)
	if err != nil {
		return err
	}
	v.now = clock.FromTime(v.Now)
	peers, err := fleet.ListPeers(ctx, v.scheduler.store)
	if err != nil {
		return err
	}
	v.Pods = publicPods(peers)
	for _, peer := range peers {
		v.addActivity(peer)
	}
	v.names, err = v.scheduler.podNames(ctx)
	if err != nil {
		return err
	}

	maintenance, move, err := records.ReadMaintenance(ctx, v.scheduler.client)
	maintenance.DropEnded(v.now)
	v.PastHolds = convertAll(maintenance.Past, func(p records.HoldPeriod) HoldPeriod { return HoldPeriod(p) })
	v.Overrides = visibleOverrides(maintenance.Overrides, v.access)
	v.stopped = maintenance
	if len(maintenance.Holds)+len(maintenance.Cordons) > 0 {
		v.Maintenance = new(publicMaintenance(maintenance, v.access))
	}
	v.Migration = migrationOf(move)
	if err != nil || move.Gone() {
		return err
	}

	recs, err := v.scheduler.store.Get(ctx, GetQuery{Keys: []string{keyspace.CensusKey, keyspace.ProblemsKey}, Spec: true})
	if err != nil {
		return err
	}
	v.addOpenProblems(&recs[1])
	return v.readJobs(ctx, &recs[0])
}

// readJobs adds all jobs of a small store, or the census and the notable jobs of a large store.
func (v *surveyor) readJobs(ctx context.Context, censusRecord *Record) (err error) {
	v.census, err = decodeCensus(censusRecord)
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

	v.queued, err = v.scheduler.registeredQueues(ctx)
	if err != nil {
		return err
	}
	if v.query.TasksOnly {
		v.census = cmp.Or(v.census, &census{})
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
	return slices.ContainsFunc(v.Pods, func(p Pod) bool { return p.Session == v.census.Holder })
}

// scan reads up to MaxSurvey jobs, and reports whether those were all jobs. Otherwise it passes its
// partial count to startCensus.
func (v *surveyor) scan(ctx context.Context) (all bool, err error) {
	seesAllJobs := !v.Scoped
	defer func() { v.scheduler.fewJobs.Store(all && seesAllJobs) }()
	fresh := &census{Pass: tally{Began: v.now}}
	// A sample is useless if the last scan found few jobs, or if it would count other scopes.
	needsSample := seesAllJobs && !v.scheduler.fewJobs.Load()
	sampleWasLarge := false
	seals := 0 // records of migrated jobs, which take as long to scan as jobs

	for page, err := range visiblePages(ctx, v.scheduler.store, v.access, JobQuery{SkipTasks: true}) {
		if err != nil {
			return false, err
		}
		for i := range page {
			state, spec, _ := fresh.count(&page[i])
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
				fresh = &census{Pass: tally{Began: v.now}}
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
	stripes, err := v.scheduler.client.StripeCount(ctx)
	if err != nil {
		return false, err
	}
	needed := max(3*MaxSurvey/stripes, storeio.PageSize)
	for _, queue := range queues {
		recs, err := v.scheduler.store.Due(ctx, DueQuery{
			Queue:   queue,
			Stripes: []int{0},
			From:    clock.Micros(1).Time(),
			To:      clock.MaxInstant.Time(),
			Limit:   min(needed+storeio.PageSize, MaxPage),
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
func (v *surveyor) startCensus(ctx context.Context, c *census) error {
	stripes, err := v.scheduler.client.StripeCount(ctx)
	if err != nil || v.census != nil {
		return err
	}
	v.census = c
	if readonly.Is(ctx) {
		return v.finishCensus(ctx)
	}
	op := c.op(v.now, stripes, true)
	op.Announce = true
	_, _ = v.scheduler.client.Apply(ctx, &op)
	return nil
}

// finishCensus counts the jobs that the scan has not reached.
func (v *surveyor) finishCensus(ctx context.Context) error {
	rest := ListQuery{Prefix: keyspace.JobPrefix, After: v.census.After, Limit: MaxBatch}
	for page, err := range jobPages(ctx, v.scheduler.store, rest, true) {
		if err != nil {
			return err
		}
		for i := range page {
			v.census.count(&page[i])
		}
	}
	v.census.finishPass(v.now)
	return nil
}

// add appends a job to the survey, unless it is deleted.
func (v *surveyor) add(version uint64, spec *jobdef.Spec, state *step.State) {
	wantedIfDeleted := v.query.Deleted && len(state.Runs) > 0
	wanted := state.Mode != step.ModeDeleted || wantedIfDeleted
	if wanted && v.access.allowsJob(RoleViewer, &spec.Job) {
		v.Jobs = append(v.Jobs, v.statusOf(version, spec, state))
	}
}

func (v *surveyor) statusOf(version uint64, spec *jobdef.Spec, state *step.State) JobStatus {
	status := statusOf(version, spec, state, v.scheduler.clock.StoreTime())
	status.setPodNames(v.names)
	return status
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
			v.Census.Truncated = append(v.Census.Truncated, listKind(k).String())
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

	listed := make([]JobCount, len(counts.Classes)) // parallel to Others
	mixed := slices.IndexFunc(counts.Classes, func(c JobCount) bool { return c.Handler == "" })
	for page := range slices.Chunk(keys, MaxBatch) {
		recs, err := v.scheduler.store.Get(ctx, GetQuery{Keys: page, Spec: true})
		if err != nil {
			return err
		}
		for i := range recs {
			state, spec := step.DecodeRecord(&recs[i])
			if spec == nil || spec.IsTask() {
				continue
			}
			v.add(recs[i].Version, spec, &state)
			k := classIndex(counts.Classes, spec)
			if k < 0 {
				k = mixed
			}
			if k >= 0 && state.Mode != step.ModeDeleted {
				*listed[k].counterOf(spec, &state)++
			}
		}
	}
	v.subtract(listed)
	return nil
}

// subtract removes the jobs that the survey holds from the counts of the others. If the survey
// holds all failing or paused jobs, the older counts of those are replaced with zero.
func (v *surveyor) subtract(listed []JobCount) {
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
		if v.census.Lists[listFailing].Refused == 0 {
			c.Failing = 0
		}
		if v.census.Lists[listPaused].Refused == 0 {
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
	failed, _, moreFailed, err := incidentKeys(ctx, v.scheduler.store, v.census.Saved-step.IncidentOverlap)
	if err != nil {
		return nil, err
	}
	keys = slices.Concat(keys, next, failed)

	more := map[string]bool{
		"overdue":            moreOverdue,
		"running":            moreRunning,
		listFailing.String(): moreFailed && len(failed) >= maxListed/2,
	}
	ids := slices.Clone(v.query.Include)
	for k, l := range v.census.Lists {
		name := listKind(k).String()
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
func (v *surveyor) readIndex(ctx context.Context, from, to clock.Micros) (entries []Record, complete clock.Micros, err error) {
	queues := v.queues()
	complete = to
	for _, queue := range queues {
		n := 0
		limit := max(surveyEntries/len(queues), surveyEntries/20)
		query := DueQuery{Queue: queue, From: from.Time(), To: to.Time(), Limit: limit}
		for page, err := range v.scheduler.client.IndexPages(ctx, query) {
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
	slices.SortStableFunc(entries, func(a, b Record) int { return a.Due.Compare(b.Due) })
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
	latestClaimExpiry := v.now + clock.FromDuration(v.scheduler.opts.SessionTTL)
	stoppedEarly := complete < latestClaimExpiry
	return jobs, stoppedEarly && running < reported, err
}

// incidentKeys returns the keys of the jobs with an incident since the given time, and the time of
// the newest incident. It reads at most maxListed incidents, and reports whether there may be more.
func incidentKeys(ctx context.Context, store Store, since clock.Micros) (keys []string, newest clock.Micros, more bool, err error) {
	read := 0
	log := func(ctx context.Context, q LogQuery) ([]Entry, error) {
		if read == 0 {
			q.Limit = maxListed / 20 // most of the time there is no new incident
		}
		return store.Log(ctx, q)
	}
	seen := map[string]bool{}
	for entries, err := range storeio.LogPages(ctx, log, LogQuery{Limit: maxListed / 2}) {
		if err != nil {
			return keys, newest, false, err
		}
		for i := range entries {
			e := &entries[i]
			newest = max(newest, clock.FromTime(e.Time))
			if clock.FromTime(e.Time) < since {
				return keys, newest, false, nil
			}
			if !seen[e.Key] && !strings.Contains(e.Key, keyspace.TaskMark) {
				keys = append(keys, e.Key)
				seen[e.Key] = true
			}
		}
		read += len(entries)
		if read >= maxListed {
			return keys, newest, true, nil
		}
	}
	return keys, newest, false, nil
}
