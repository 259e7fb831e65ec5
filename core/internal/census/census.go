// Package census counts the jobs of a large store in the background, and lists the notable ones (R32).
package census

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A Census is the decoded census record (R32). Its result changes rarely and is stored as the
// record's Spec. Its progress is stored as the State.
type Census struct {
	censusProgress
	censusResult

	rec storetype.Record // without Spec and State
}

type censusProgress struct {
	Format  int          `json:"f"`
	Holder  string       `json:"holder,omitempty"` // session of the pod that maintains the census
	Saved   clock.Micros `json:"saved"`
	After   string       `json:"after,omitempty"` // key of the last record that the current pass has counted
	Pass    Tally        `json:"pass"`
	Changes int          `json:"changes,omitempty"` // jobs that have changed since the current pass began
	Hurry   bool         `json:"hurry,omitempty"`   // the result of the previous pass is probably far off
}

type censusResult struct {
	Done  *Tally             `json:"done,omitempty"` // result of the last complete pass
	Lists [listKinds]jobList `json:"lists"`
}

// A ListKind identifies a sort of notable jobs.
type ListKind int

// The kinds of notable jobs.
const (
	ListFailing ListKind = iota
	ListPaused
	listUnusual
	listUpstream
	listKinds
)

func (k ListKind) String() string { return [...]string{"failing", "paused", "unusual", "upstream"}[k] }

// A jobList holds the IDs of some notable jobs. It may name jobs that are no longer notable.
type jobList struct {
	IDs []string `json:"ids,omitempty"` // sorted

	// Refused is when the list last had no room for a job, rounded to the start of a pass. It is 0
	// if the list is complete.
	Refused clock.Micros `json:"refused,omitempty"`
}

// Limits that keep a census within the size of a record.
const (
	MaxListed       = 1000
	maxTallyClasses = 50
	maxTallyNames   = 50
)

// A Tally holds the counts of one pass over all jobs.
type Tally struct {
	Began     clock.Micros                    `json:"began"`
	Jobs      int                             `json:"jobs"`
	Classes   []admintype.JobCount            `json:"classes,omitempty"`
	Queues    []string                        `json:"queues,omitempty"` // including the queues of tasks
	Groups    map[string]admintype.GroupCount `json:"groups,omitempty"`
	Calendars map[string]int                  `json:"calendars,omitempty"`
}

// noteQueue records the queue of a job or a task.
func (t *Tally) noteQueue(queue string) {
	isUserQueue := queue != "" && !strings.HasPrefix(queue, keyspace.TaskMark)
	if isUserQueue && len(t.Queues) < maxTallyNames && !slices.Contains(t.Queues, queue) {
		t.Queues = append(t.Queues, queue)
	}
}

// add counts a job that is neither deleted nor a task.
func (t *Tally) add(spec *jobdef.Spec, state *step.State) {
	t.Jobs++
	i := ClassIndex(t.Classes, spec)
	if i < 0 {
		class := admintype.JobCount{Queue: spec.QueueName(), Handler: spec.HandlerName(), EveryPod: spec.EveryPod}
		if len(t.Classes) >= maxTallyClasses || len(spec.EveryPod) > validate.MaxName {
			class = admintype.JobCount{} // the shared class for all further jobs
		}
		i = slices.IndexFunc(t.Classes, func(c admintype.JobCount) bool { return c.Handler == "" })
		if i < 0 || class.Handler != "" {
			i = len(t.Classes)
			t.Classes = append(t.Classes, class)
		}
	}
	*CounterOf(&t.Classes[i], spec, state)++

	group, known := t.Groups[spec.Group]
	hasRoom := known || len(t.Groups) < maxTallyNames
	if spec.Group != "" && hasRoom {
		AddToGroup(&group, &spec.Job)
		t.Groups = lazymap.Set(t.Groups, spec.Group, group)
	}
	for _, name := range spec.DaysOff {
		if n, known := t.Calendars[name]; known || len(t.Calendars) < maxTallyNames {
			t.Calendars = lazymap.Set(t.Calendars, name, n+1)
		}
	}
}

// ClassIndex returns the index of the class that has the job's queue, handler and pod selector, or
// -1.
func ClassIndex(classes []admintype.JobCount, spec *jobdef.Spec) int {
	handler := spec.HandlerName()
	queue := spec.QueueName()
	for i := range classes {
		if c := &classes[i]; c.Handler == handler && c.Queue == queue && c.EveryPod == spec.EveryPod {
			return i
		}
	}
	return -1
}

// isFailing reports whether the job's regular work has failed since its last success.
func isFailing(spec *jobdef.Spec, state *step.State) bool {
	return state.CurrentFailure(spec) != nil || state.FailureStreak(spec).Count > 0
}

// isUnusual reports whether the job needs a closer look for a reason other than a failure or a
// pause.
func isUnusual(spec *jobdef.Spec, state *step.State) bool {
	if state.Mode == step.ModeDeleted {
		return len(state.Runs) > 0
	}
	if spec.Problem != nil || spec.RemovedAt != 0 || state.CurrentIrregularFailure() != nil {
		return true
	}
	hasBacklog := len(state.Backfills)+len(state.Rollouts)+len(state.Join.LatestRound(spec)) > 0 || state.HasOutbox()
	if hasBacklog || state.Check() != nil {
		return true
	}
	waitsOrRetries := func(r step.Run) bool { return r.Claim == "" || r.Attempt > 1 }
	overlapped := func(o step.RecentOutcome) bool {
		return o.Kind == jobtype.SkippedOverlap || o.Kind == jobtype.Cancelled && spec.Overlap == jobtype.OverlapReplace
	}
	return slices.ContainsFunc(state.Runs, waitsOrRetries) || slices.ContainsFunc(state.Recent, overlapped)
}

// watchesTimer reports whether surveys should read a job because of its success-within label. A pass can
// take long, so they also read the jobs whose time has not passed, as far as half the list holds them.
func (c *Census) watchesTimer(spec *jobdef.Spec, state *step.State) bool {
	start := state.SuccessTimer(spec)
	if start == 0 {
		return false
	}
	ids := c.Lists[listUnusual].IDs
	others := len(ids)
	if _, listed := slices.BinarySearch(ids, spec.ID); listed {
		others--
	}
	limit, _ := timetext.Duration(spec.Labels[jobdef.LabelSuccessWithin]) // an invalid label is a problem too
	return others < MaxListed/2 || (max(c.Saved, c.Pass.Began)-start).Duration() > limit
}

// classify adds a job to the lists to which it belongs, and removes it from the others. spec is nil
// if the job does not exist. classify reports whether it changed the result.
func (c *Census) classify(id string, spec *jobdef.Spec, state *step.State) (changed bool) {
	var member [listKinds]bool
	if spec != nil && !spec.IsTask() {
		live := state.Mode != step.ModeDeleted
		member[ListFailing] = state.Mode == step.ModeEnabled && isFailing(spec, state)
		member[ListPaused] = state.Mode == step.ModePaused
		member[listUnusual] = isUnusual(spec, state) || c.watchesTimer(spec, state)
		member[listUpstream] = live && spec.HasDownstream()
	}

	for k := range c.Lists {
		l := &c.Lists[k]
		i, listed := slices.BinarySearch(l.IDs, id)
		switch {
		case listed == member[k]:
			continue
		case listed:
			l.IDs = slices.Delete(l.IDs, i, i+1)
			if l.Refused != 0 && len(l.IDs) == MaxListed/2 {
				c.Hurry = true // many of the unlisted jobs have probably changed too
			}
		case len(l.IDs) < MaxListed:
			l.IDs = slices.Insert(l.IDs, i, id)
		case l.Refused == c.Pass.Began:
			continue
		default:
			c.Hurry = c.Hurry || l.Refused == 0
			l.Refused = c.Pass.Began
		}
		changed = true
	}
	return changed
}

// Count adds a record to the current pass, and returns the job. It returns a nil spec for a task.
func (c *Census) Count(rec *storetype.Record) (state step.State, spec *jobdef.Spec, changed bool) {
	c.Pass.noteQueue(rec.Queue)
	if strings.Contains(rec.Key, keyspace.TaskMark) {
		return step.State{}, nil, false
	}
	state, spec = step.DecodeRecord(rec)
	if spec == nil || spec.IsTask() {
		return step.State{}, nil, false
	}
	if state.Mode != step.ModeDeleted {
		c.Pass.add(spec, &state)
	}
	changed = c.classify(spec.ID, spec, &state)
	return state, spec, changed
}

// FinishPass makes the current pass the result, and begins the next pass at now.
func (c *Census) FinishPass(now clock.Micros) {
	done := c.Pass
	for k := range c.Lists {
		if c.Lists[k].Refused < done.Began {
			c.Lists[k].Refused = 0
		}
	}
	c.Done = &done
	c.Pass = Tally{Began: max(now, done.Began+1)}
	c.After = ""
	c.Hurry = c.manyChanges()
	c.Changes = 0
}

// manyChanges reports whether more than 1% of the jobs have changed during the current pass.
func (c *Census) manyChanges() bool { return c.Done != nil && c.Changes > c.Done.Jobs/100 }

// Decode returns nil if the record does not exist. A corrupt record counts as empty, because
// the next pass rebuilds it.
//
//nolint:musttag // a Rate encodes itself
func Decode(rec *storetype.Record) (*Census, error) {
	if rec.Version == 0 {
		return nil, nil //nolint:nilnil // documented above
	}
	c := &Census{}
	err := json.Unmarshal(rec.State, &c.censusProgress)
	if c.Format > format.Version {
		return nil, fmt.Errorf("cannot read the census of jobs: %w", errs.ErrFormat)
	}
	if err != nil || json.Unmarshal(rec.Spec, &c.censusResult) != nil {
		*c = Census{}
	}
	c.rec = *rec
	c.rec.Spec = nil
	c.rec.State = nil
	return c, nil
}

// Op returns the operation that stores the census. It includes the result only if withResult is
// true.
func (c *Census) Op(now clock.Micros, stripes int, withResult bool) storetype.Op { //nolint:revive // the flag selects an optional part
	c.Format = format.Version
	c.Saved = now
	c.rec.Key = keyspace.CensusKey
	c.rec.Stripe = keyspace.StripeOf(keyspace.CensusKey, stripes)
	op := storetype.Op{Old: c.rec, New: storetype.Record{State: format.MarshalPlain(&c.censusProgress)}}
	if withResult {
		op.New.Spec = format.MarshalPlain(&c.censusResult)
	}
	return op
}

// Threshold is the largest number of jobs for which a store needs no census.
const Threshold = 10_000
