package core

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// A census is the decoded record. Its result changes rarely and is stored as the record's Spec. Its
// progress is stored as the State.
type census struct {
	censusProgress
	censusResult

	rec Record // without Spec and State
}

type censusProgress struct {
	Format  int          `json:"f"`
	Holder  string       `json:"holder,omitempty"` // session of the pod that maintains the census
	Saved   clock.Micros `json:"saved"`
	After   string       `json:"after,omitempty"` // key of the last record that the current pass has counted
	Pass    tally        `json:"pass"`
	Changes int          `json:"changes,omitempty"` // jobs that have changed since the current pass began
	Hurry   bool         `json:"hurry,omitempty"`   // the result of the previous pass is probably far off
}

type censusResult struct {
	Done  *tally             `json:"done,omitempty"` // result of the last complete pass
	Lists [listKinds]jobList `json:"lists"`
}

// A listKind identifies a sort of notable jobs.
type listKind int

const (
	listFailing listKind = iota
	listPaused
	listUnusual
	listUpstream
	listKinds
)

func (k listKind) String() string { return [...]string{"failing", "paused", "unusual", "upstream"}[k] }

// A jobList holds the IDs of some notable jobs. It may name jobs that are no longer notable.
type jobList struct {
	IDs []string `json:"ids,omitempty"` // sorted

	// Refused is when the list last had no room for a job, rounded to the start of a pass. It is 0
	// if the list is complete.
	Refused clock.Micros `json:"refused,omitempty"`
}

// Limits that keep a census within the size of a record.
const (
	maxListed       = 1000
	maxTallyClasses = 50
	maxTallyNames   = 50
)

// A tally holds the counts of one pass over all jobs.
type tally struct {
	Began     clock.Micros          `json:"began"`
	Jobs      int                   `json:"jobs"`
	Classes   []JobCount            `json:"classes,omitempty"`
	Queues    []string              `json:"queues,omitempty"` // including the queues of tasks
	Groups    map[string]GroupCount `json:"groups,omitempty"`
	Calendars map[string]int        `json:"calendars,omitempty"`
}

// noteQueue records the queue of a job or a task.
func (t *tally) noteQueue(queue string) {
	if len(t.Queues) < maxTallyNames && queue != "" && !strings.HasPrefix(queue, keyspace.TaskMark) && !slices.Contains(t.Queues, queue) {
		t.Queues = append(t.Queues, queue)
	}
}

// add counts a job that is neither deleted nor a task.
func (t *tally) add(sp *jobdef.Spec, st *step.State) {
	t.Jobs++
	i := classIndex(t.Classes, sp)
	if i < 0 {
		class := JobCount{Queue: sp.QueueName(), Handler: sp.HandlerName(), EveryPod: sp.EveryPod}
		if len(t.Classes) >= maxTallyClasses || len(sp.EveryPod) > validate.MaxName {
			class = JobCount{}
		}
		if i = slices.IndexFunc(t.Classes, func(c JobCount) bool { return c.Handler == "" }); i < 0 || class.Handler != "" {
			i, t.Classes = len(t.Classes), append(t.Classes, class)
		}
	}
	*t.Classes[i].counterOf(sp, st)++
	if g, known := t.Groups[sp.Group]; sp.Group != "" && (known || len(t.Groups) < maxTallyNames) {
		g.add(&sp.Job)
		t.Groups = lazymap.Set(t.Groups, sp.Group, g)
	}
	for _, name := range sp.DaysOff {
		if n, known := t.Calendars[name]; known || len(t.Calendars) < maxTallyNames {
			t.Calendars = lazymap.Set(t.Calendars, name, n+1)
		}
	}
}

// classIndex returns the index of the class that has the job's queue, handler and pod selector, or
// -1.
func classIndex(classes []JobCount, sp *jobdef.Spec) int {
	handler, queue := sp.HandlerName(), sp.QueueName()
	for i := range classes {
		if c := &classes[i]; c.Handler == handler && c.Queue == queue && c.EveryPod == sp.EveryPod {
			return i
		}
	}
	return -1
}

// counterOf returns the counter for a job's state.
func (c *JobCount) counterOf(sp *jobdef.Spec, st *step.State) *int {
	switch {
	case st.Mode == step.ModePaused:
		return &c.Paused
	case isFailing(sp, st):
		return &c.Failing
	case sp.Manual():
		return &c.Manual
	case st.Idle() && sp.Problem == nil:
		return &c.Finished
	}
	return &c.Waiting
}

// isFailing reports whether the job has failed since its last success.
func isFailing(sp *jobdef.Spec, st *step.State) bool {
	for i := len(st.Recent) - 1; i >= 0 && st.Recent[i].Kind != step.Succeeded; i-- {
		if st.Recent[i].Kind.IsFailure() {
			return true
		}
	}
	return st.CurrentFailure(sp) != nil
}

// isUnusual reports whether the job needs a closer look for a reason other than a failure or a pause.
func isUnusual(sp *jobdef.Spec, st *step.State) bool {
	if st.Mode == step.ModeDeleted {
		return len(st.Runs) > 0
	}
	return sp.Problem != nil || sp.RemovedAt != 0 || len(st.Backfills)+len(st.Rollouts) > 0 || st.HasOutbox() || st.Check() != nil ||
		slices.ContainsFunc(st.Runs, func(r step.Run) bool { return r.Claim == "" || r.Attempt > 1 }) ||
		slices.ContainsFunc(st.Recent, func(o step.RecentOutcome) bool { return o.Kind == step.SkippedOverlap })
}

// classify adds a job to the lists to which it belongs, and removes it from the others. sp is nil
// if the job does not exist. classify reports whether it changed the result.
func (c *census) classify(id string, sp *jobdef.Spec, st *step.State) (changed bool) {
	var member [listKinds]bool
	if sp != nil && !sp.IsTask() {
		live := st.Mode != step.ModeDeleted
		member[listFailing] = st.Mode == step.ModeEnabled && isFailing(sp, st)
		member[listPaused] = st.Mode == step.ModePaused
		member[listUnusual] = isUnusual(sp, st)
		member[listUpstream] = live && sp.HasDownstream()
	}
	for k := range c.Lists {
		l := &c.Lists[k]
		switch i, listed := slices.BinarySearch(l.IDs, id); {
		case listed == member[k]:
			continue
		case listed:
			l.IDs = slices.Delete(l.IDs, i, i+1)
			c.Hurry = c.Hurry || l.Refused != 0 && len(l.IDs) == maxListed/2 // many of the unlisted jobs have probably changed too
		case len(l.IDs) < maxListed:
			l.IDs = slices.Insert(l.IDs, i, id)
		case l.Refused == c.Pass.Began:
			continue
		default:
			c.Hurry, l.Refused = c.Hurry || l.Refused == 0, c.Pass.Began
		}
		changed = true
	}
	return changed
}

// count adds a record to the current pass, and returns the job. It returns a nil spec for a task.
func (c *census) count(rec *Record) (st step.State, sp *jobdef.Spec, changed bool) {
	c.Pass.noteQueue(rec.Queue)
	if strings.Contains(rec.Key, keyspace.TaskMark) {
		return step.State{}, nil, false
	}
	if st, sp = step.DecodeRecord(rec); sp == nil || sp.IsTask() {
		return step.State{}, nil, false
	}
	if st.Mode != step.ModeDeleted {
		c.Pass.add(sp, &st)
	}
	changed = c.classify(sp.ID, sp, &st)
	return st, sp, changed
}

// finishPass makes the current pass the result, and begins the next pass at now.
func (c *census) finishPass(now clock.Micros) {
	done := c.Pass
	for k := range c.Lists {
		if c.Lists[k].Refused < done.Began {
			c.Lists[k].Refused = 0
		}
	}
	c.Done, c.Pass, c.After = &done, tally{Began: max(now, done.Began+1)}, ""
	c.Hurry, c.Changes = c.manyChanges(), 0
}

// manyChanges reports whether more than 1% of the jobs have changed during the current pass.
func (c *census) manyChanges() bool { return c.Done != nil && c.Changes > c.Done.Jobs/100 }

// decodeCensus returns nil if the record does not exist. A corrupt record counts as empty, because
// the next pass rebuilds it.
func decodeCensus(rec *Record) (*census, error) {
	if rec.Version == 0 {
		return nil, nil //nolint:nilnil // documented above
	}
	c := &census{}
	err := json.Unmarshal(rec.State, &c.censusProgress)
	if c.Format > format.Version {
		return nil, fmt.Errorf("cannot read the census of jobs: %w", ErrFormat)
	}
	if err != nil || json.Unmarshal(rec.Spec, &c.censusResult) != nil {
		*c = census{}
	}
	c.rec = *rec
	c.rec.Spec, c.rec.State = nil, nil
	return c, nil
}

// op returns the operation that stores the census. It includes the result only if withResult is
// true.
func (c *census) op(now clock.Micros, stripes int, withResult bool) Op { //nolint:revive // the flag selects an optional part
	c.Format, c.Saved = format.Version, now
	c.rec.Key, c.rec.Stripe = keyspace.CensusKey, StripeOf(keyspace.CensusKey, stripes)
	op := Op{Old: c.rec, New: Record{State: format.MarshalPlain(&c.censusProgress)}}
	if withResult {
		op.New.Spec = format.MarshalPlain(&c.censusResult)
	}
	return op
}
