package web

import (
	"cmp"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core"
)

// A groupList holds the concurrency groups that jobs use, sorted by name.
type groupList struct {
	Groups []groupRow `json:"groups"`

	Census *censusResponse `json:"census,omitempty"`
}

// A groupRow describes a concurrency group, as derived from its jobs' definitions.
type groupRow struct {
	Name  string `json:"name"`
	Limit int    `json:"limit"` // lowest group limit among the group's jobs
	Jobs  int    `json:"jobs"`

	Rate core.Rate `json:"rate,omitzero"` // lowest rate limit among the group's jobs
}

func (q *request) group() (any, error) { return q.api.s.Group(q.Context(), q.name()) }

func (q *request) groups() (any, error) {
	x, err := q.snapshot()
	if err != nil {
		return nil, err
	}
	counts := map[string]core.GroupCount{}
	for i := range x.Jobs {
		if j := &x.Jobs[i]; j.Group != "" {
			c := counts[j.Group]
			c.Add(&j.Job)
			counts[j.Group] = c
		}
	}
	list := &groupList{Groups: []groupRow{}, Census: x.censusNote()}
	if x.Survey.Census != nil {
		maps.Copy(counts, x.Survey.Census.Groups)
		if len(x.Survey.Census.Groups) >= maxCensusNames {
			list.Census.Truncated = append(list.Census.Truncated, "groups")
		}
	}
	for name, c := range counts {
		list.Groups = append(list.Groups, groupRow{Name: name, Limit: c.Limit, Jobs: c.Jobs, Rate: c.Rate})
	}
	slices.SortFunc(list.Groups, func(a, b groupRow) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}
