package web

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// maxSearched limits how many jobs one request for a page of jobs reads from the store.
const maxSearched = 5000

// A search for a word has two phases. It first lists the IDs that start with the word, and then all
// other IDs. A search for a notable state first lists the jobs of the snapshot, and then any others. A
// cursor is the phase followed by the last ID that was read. No ID contains a comma.
const (
	phaseMark   = ","
	phasePrefix = phaseMark + "p"
	phaseRest   = phaseMark + "r"
	phaseOthers = phaseMark + "o"
)

// A search reads one page of a large cluster's jobs from the store.
type search struct {
	x      *snapshot
	filter *filter
	limit  int

	list jobList
	read int
}

// searchJobs serves one page of jobs in a large cluster.
func (q *request) searchJobs(x *snapshot, f *filter, limit int, after string) (*jobList, error) {
	notable := len(f.states) > 0 && !slices.Contains(f.states, health.StateWaiting) && !slices.Contains(f.states, health.StateFinished)
	if notable {
		var err error
		if x, err = q.snapshot(); err != nil {
			return nil, err
		}
	}
	if notable && !strings.HasPrefix(after, phaseMark) {
		list := x.withCensus(x.page(f, limit, after), f)
		if x.Survey.Census == nil || list.After != "" || !slices.ContainsFunc(f.states, func(s string) bool { return !x.holdsAll(s) }) {
			return list, nil
		}
		if after = phaseOthers; len(list.Jobs) > 0 {
			list.After = after
			return list, nil
		}
	}
	s := &search{x: x, filter: f, limit: limit, list: jobList{Jobs: []jobRow{}, States: map[string]int{}}}
	if err := s.run(q, after); err != nil {
		return nil, err
	}
	list := x.withCensus(&s.list, f)
	list.Census.StoppedEarly = list.After != "" && len(list.Jobs) < limit
	return list, nil
}

// withCensus replaces the counts of a list with those of the census, unless the filter selects by
// more than the state.
func (x *snapshot) withCensus(list *jobList, f *filter) *jobList {
	if list.Census = x.censusNote(); list.Census == nil {
		return list
	}
	if list.Census.LowerBounds = len(f.parts)+len(f.queues)+len(f.handlers)+len(f.labels) > 0; list.Census.LowerBounds {
		return list
	}
	list.States, list.Total = x.CountStates(x.health), 0
	for state, n := range list.States {
		if f.hasState(state) {
			list.Total += n
		}
	}
	return list
}

func (s *search) run(q *request, cursor string) error {
	if cursor == "" && s.filter.word != "" {
		cursor = phasePrefix
	}
	if after, ok := strings.CutPrefix(cursor, phasePrefix); ok {
		if err := s.scan(q, phasePrefix, core.JobQuery{Prefix: s.filter.word, After: after}); err != nil || s.list.After != "" {
			return err
		}
		if cursor = phaseRest; len(s.list.Jobs) > 0 { // the matches do not wait for the slower phase
			s.list.After = cursor
			return nil
		}
	}
	if after, ok := strings.CutPrefix(cursor, phaseOthers); ok {
		return s.scan(q, phaseOthers, core.JobQuery{After: after})
	}
	if after, ok := strings.CutPrefix(cursor, phaseRest); ok {
		return s.scan(q, phaseRest, core.JobQuery{After: after})
	}
	return s.scan(q, "", core.JobQuery{After: cursor})
}

// scan adds the matching jobs to the page. It sets the cursor if it stops before the last job.
func (s *search) scan(q *request, phase string, from core.JobQuery) error {
	from.SkipTasks = true
	last := from.After
	for j, err := range q.api.s.Jobs(q.Context(), from) {
		if err != nil {
			return err
		}
		if s.read == maxSearched || len(s.list.Jobs) == s.limit {
			s.list.After = phase + last
			break
		}
		s.read, last = s.read+1, j.ID
		if !s.filter.matches(&j) || phase == phaseRest && strings.HasPrefix(j.ID, s.filter.word) {
			continue
		}
		if _, listed := s.x.find(j.ID); listed && phase == phaseOthers {
			continue
		}
		l := s.x.Health(&j)
		if s.list.States[l.State]++; s.filter.hasState(l.State) {
			s.list.Total, s.list.Jobs = s.list.Total+1, append(s.list.Jobs, rowOf(&j, &l))
		}
	}
	return nil
}
