package web

import (
	"cmp"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/termtext"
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

func (q *request) taskGroups() (any, error) {
	limit, err := q.limit(20, 200)
	if err != nil {
		return nil, err
	}
	query := admin.GroupQuery{Name: q.query.Get("name"), Prefix: q.query.Get("prefix"), Queue: q.query.Get("queue"), Limit: limit}
	list, err := q.api.s.Groups(q.Context(), query)
	for i := range list.Groups {
		if task := list.Groups[i].Blocking; task != nil {
			task.Error = termtext.Plain(task.Error)
		}
	}
	return list, err
}

func (q *request) groups() (any, error) {
	x := q.seen
	counts := map[string]admintype.GroupCount{}
	for i := range x.Jobs {
		if j := &x.Jobs[i]; j.Group != "" {
			c := counts[j.Group]
			admin.AddToGroup(&c, &j.Job)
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
