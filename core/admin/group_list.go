package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/taskindex"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// Limits of a list of groups.
const (
	defaultGroups = 20
	maxGroups     = 200
)

// A GroupQuery selects groups for [Client.Groups]. Empty fields match all groups.
type GroupQuery struct {
	Name   string // one group, which is listed even if it has no tasks
	Prefix string // start of the name
	Queue  string // consider only the tasks that wait in this queue
	Limit  int    // number of groups; the default is 20, and the maximum is 200
}

// A GroupRanking is the result of [Client.Groups].
type GroupRanking struct {
	Groups []GroupBacklog `json:"groups"`         // the most waiting tasks first
	More   bool           `json:"more,omitempty"` // the limit has left out some groups

	// Sampled is true if so many groups have tasks that a sample has chosen those to count. Groups
	// with a small share of the tasks can then be missing, but [GroupQuery.Name] finds them.
	Sampled bool `json:"sampled,omitempty"`
}

// Groups returns the concurrency groups with the most waiting tasks. Up to q.Limit groups with an
// [core.Override] are listed in addition, even if they have no tasks. Under a limited [Access], Groups
// returns only the groups whose names start with a prefix of the scope.
//
// The cost does not grow with the number of tasks, but a call without q.Name can read tens of
// thousands of index entries. Call it at most every few seconds.
func (c *Client) Groups(ctx context.Context, q GroupQuery) (GroupRanking, error) {
	q.Limit = cmp.Or(q.Limit, defaultGroups)
	list, err := c.listGroups(ctx, &q)
	if err != nil {
		return GroupRanking{}, fmt.Errorf("list the groups: %w", err)
	}
	return list, nil
}

func (c *Client) listGroups(ctx context.Context, q *GroupQuery) (GroupRanking, error) {
	if err := q.check(ctx); err != nil {
		return GroupRanking{}, err
	}
	maintenance, move, err := records.ReadMaintenance(ctx, c.client)
	if err == nil && move.Gone() {
		err = move.MigratedError()
	}
	if err != nil {
		return GroupRanking{}, err
	}
	index, now, err := c.requests.OpenIndex(ctx)
	if err != nil {
		return GroupRanking{}, err
	}
	maintenance.DropEnded(now)
	overrides := authz.VisibleOverrides(maintenance.Overrides, authz.Of(ctx))

	named := q.namedGroups(overrides)
	search, err := c.groupSearch(ctx, q, named[:min(len(named), q.Limit)])
	if err != nil {
		return GroupRanking{}, err
	}
	ranking, err := index.BusiestGroups(ctx, search)
	if err != nil {
		return GroupRanking{}, err
	}
	groups, err := c.describeGroups(ctx, ranking.Groups, overrides)
	return GroupRanking{Groups: groups, More: ranking.More || len(named) > q.Limit, Sampled: ranking.Sampled}, err
}

func (q *GroupQuery) check(ctx context.Context) error {
	if q.Name != "" && !authz.Of(ctx).AllowsName(admintype.RoleViewer, q.Name) {
		return authz.Forbidden(ctx, admintype.RoleViewer, "the group %q", q.Name)
	}
	var c validate.Errors
	c.Within("limit", q.Limit, 1, maxGroups)
	if q.Name != "" {
		c.IDOf("name", q.Name, validate.MaxName, validate.IDPunctuation)
	}
	if q.Queue != "" {
		c.Name("queue", q.Queue, validate.MaxName)
	}
	return errors.Join(c...)
}

func (q *GroupQuery) matchesName(group string) bool {
	return group != "" && strings.HasPrefix(group, q.Prefix) && (q.Name == "" || q.Name == group)
}

// namedGroups returns the groups that are listed even without tasks.
func (q *GroupQuery) namedGroups(overrides []core.Override) []string {
	names := append(format.ConvertAll(overrides, func(o core.Override) string { return o.Group }), q.Name)
	return slices.Compact(slices.DeleteFunc(names, func(name string) bool { return !q.matchesName(name) }))
}

func (c *Client) groupSearch(ctx context.Context, q *GroupQuery, named []string) (search *taskindex.GroupSearch, err error) {
	access := authz.Of(ctx)
	seesGroups := access.Some(admintype.RoleViewer, func(g *authz.Grant) bool { return g.Unlimited() || len(g.Prefixes) > 0 })
	search = &taskindex.GroupSearch{
		Queues:    []string{q.Queue},
		Limit:     q.Limit,
		Named:     named,
		NamedOnly: q.Name != "" || !seesGroups,
		Matches: func(queue, group string) bool {
			return q.matchesName(group) && (q.Queue == "" || q.Queue == queue) && access.SeesGroupIn(queue, group)
		},
	}
	if q.Queue == "" {
		search.Queues, _, err = c.requests.QueueNames(ctx)
	}
	if err == nil && !search.NamedOnly {
		search.Hints, err = c.groupsWithPrefixes(ctx, access.Prefixes(q.Prefix, nil), q.Limit)
	}
	return search, err
}

// groupsWithPrefixes returns names that a sample of all groups could miss: each prefix itself, and up
// to limit groups with that prefix that have recently asked for a slot.
func (c *Client) groupsWithPrefixes(ctx context.Context, prefixes []string, limit int) (names []string, err error) {
	for _, prefix := range prefixes {
		if prefix == "" || len(prefix) > validate.MaxName {
			continue
		}
		recs, err := storeio.ListFirst(ctx, c.store, core.ListQuery{Prefix: keyspace.GroupPrefix + prefix}, limit)
		if err != nil {
			return nil, err
		}
		names = append(names, prefix)
		for i := range recs {
			names = append(names, strings.TrimPrefix(recs[i].Key, keyspace.GroupPrefix))
		}
	}
	return names, nil
}
