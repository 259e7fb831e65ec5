package core

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// censusKey is the key of the record that summarizes a store with more than MaxSurvey jobs (R32).
// The record does not exist in a smaller store.
const censusKey = "census"

// A census is the decoded record. Its result changes rarely and is stored as the record's Spec. Its
// progress is stored as the State.
type census struct {
	censusProgress
	censusResult

	rec Record // without Spec and State
}

type censusProgress struct {
	Format  int    `json:"f"`
	Holder  string `json:"holder,omitempty"` // session of the pod that maintains the census
	Saved   micros `json:"saved"`
	After   string `json:"after,omitempty"` // key of the last record that the current pass has counted
	Pass    tally  `json:"pass"`
	Changes int    `json:"changes,omitempty"` // jobs that have changed since the current pass began
	Hurry   bool   `json:"hurry,omitempty"`   // the result of the previous pass is probably far off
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
	Refused micros `json:"refused,omitempty"`
}

// Limits that keep a census within the size of a record.
const (
	maxListed       = 1000
	maxTallyClasses = 50
	maxTallyNames   = 50
)

// A tally holds the counts of one pass over all jobs.
type tally struct {
	Began     micros                `json:"began"`
	Jobs      int                   `json:"jobs"`
	Classes   []JobCount            `json:"classes,omitempty"`
	Queues    []string              `json:"queues,omitempty"` // including the queues of tasks
	Groups    map[string]GroupCount `json:"groups,omitempty"`
	Calendars map[string]int        `json:"calendars,omitempty"`
}

// noteQueue records the queue of a job or a task.
func (t *tally) noteQueue(queue string) {
	if len(t.Queues) < maxTallyNames && queue != "" && !strings.HasPrefix(queue, taskMark) && !slices.Contains(t.Queues, queue) {
		t.Queues = append(t.Queues, queue)
	}
}

// add counts a job that is neither deleted nor a task.
func (t *tally) add(sp *spec, st *state) {
	t.Jobs++
	i := classIndex(t.Classes, sp)
	if i < 0 {
		class := JobCount{Queue: sp.queue(), Handler: sp.handler(), EveryPod: sp.EveryPod}
		if len(t.Classes) >= maxTallyClasses || len(sp.EveryPod) > maxName {
			class = JobCount{}
		}
		if i = slices.IndexFunc(t.Classes, func(c JobCount) bool { return c.Handler == "" }); i < 0 || class.Handler != "" {
			i, t.Classes = len(t.Classes), append(t.Classes, class)
		}
	}
	*t.Classes[i].counterOf(sp, st)++
	if g, known := t.Groups[sp.Group]; sp.Group != "" && (known || len(t.Groups) < maxTallyNames) {
		g.Add(&sp.Job)
		t.Groups = withEntry(t.Groups, sp.Group, g)
	}
	for _, name := range sp.DaysOff {
		if n, known := t.Calendars[name]; known || len(t.Calendars) < maxTallyNames {
			t.Calendars = withEntry(t.Calendars, name, n+1)
		}
	}
}

// withEntry sets an entry of m, and creates the map if it is nil.
func withEntry[K comparable, V any](m map[K]V, key K, v V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	m[key] = v
	return m
}

// classIndex returns the index of the class that has the job's queue, handler and pod selector, or
// -1.
func classIndex(classes []JobCount, sp *spec) int {
	handler, queue := sp.handler(), sp.queue()
	for i := range classes {
		if c := &classes[i]; c.Handler == handler && c.Queue == queue && c.EveryPod == sp.EveryPod {
			return i
		}
	}
	return -1
}

// counterOf returns the counter for a job's state.
func (c *JobCount) counterOf(sp *spec, st *state) *int {
	switch {
	case st.Mode == modePaused:
		return &c.Paused
	case st.failing(sp):
		return &c.Failing
	case sp.manual():
		return &c.Manual
	case st.idle() && sp.problem == nil:
		return &c.Finished
	}
	return &c.Waiting
}

// failing reports whether the job has failed since its last success.
func (st *state) failing(sp *spec) bool {
	for i := len(st.Recent) - 1; i >= 0 && st.Recent[i].Kind != Succeeded; i-- {
		if st.Recent[i].Kind.isFailure() {
			return true
		}
	}
	return st.Failure != nil && podFailureOf(sp, st) != nil
}

// unusual reports whether the job needs a closer look for a reason other than a failure or a pause.
func (st *state) unusual(sp *spec) bool {
	if st.Mode == modeDeleted {
		return len(st.Runs) > 0
	}
	return sp.problem != nil || sp.RemovedAt != 0 || len(st.Backfills)+len(st.Rollouts) > 0 || st.hasOutbox() || st.check() != nil ||
		slices.ContainsFunc(st.Runs, func(r run) bool { return r.Claim == "" || r.Attempt > 1 }) ||
		slices.ContainsFunc(st.Recent, func(o recentOutcome) bool { return o.Kind == SkippedOverlap })
}

// classify adds a job to the lists to which it belongs, and removes it from the others. sp is nil
// if the job does not exist. classify reports whether it changed the result.
func (c *census) classify(id string, sp *spec, st *state) (changed bool) {
	var member [listKinds]bool
	if sp != nil && !sp.IsTask() {
		live := st.Mode != modeDeleted
		member[listFailing] = st.Mode == modeEnabled && st.failing(sp)
		member[listPaused] = st.Mode == modePaused
		member[listUnusual] = st.unusual(sp)
		member[listUpstream] = live && sp.hasDownstream()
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
func (c *census) count(rec *Record) (st state, sp *spec, changed bool) {
	c.Pass.noteQueue(rec.Queue)
	if strings.Contains(rec.Key, taskMark) {
		return state{}, nil, false
	}
	if st, sp = decodeRecord(rec); sp == nil || sp.IsTask() {
		return state{}, nil, false
	}
	if st.Mode != modeDeleted {
		c.Pass.add(sp, &st)
	}
	changed = c.classify(sp.ID, sp, &st)
	return st, sp, changed
}

// finishPass makes the current pass the result, and begins the next pass at now.
func (c *census) finishPass(now micros) {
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
	if c.Format > formatVersion {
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
func (c *census) op(now micros, stripes int, withResult bool) Op { //nolint:revive // the flag selects an optional part
	c.Format, c.Saved = formatVersion, now
	c.rec.Key, c.rec.Stripe = censusKey, StripeOf(censusKey, stripes)
	op := Op{Old: c.rec, New: Record{State: marshalPlain(&c.censusProgress)}}
	if withResult {
		op.New.Spec = marshalPlain(&c.censusResult)
	}
	return op
}
