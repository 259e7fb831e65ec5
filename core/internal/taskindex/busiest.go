package taskindex

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/belfry-io/belfry/core/internal/lane"
)

// A GroupSearch selects the groups for [Index.BusiestGroups].
type GroupSearch struct {
	Queues  []string // in which a group is looked up by its name
	Matches func(queue, group string) bool
	Limit   int

	Named     []string // groups to return in addition to Limit, even if they have no tasks
	NamedOnly bool
	Hints     []string // groups to look up if the index is too large to be walked
}

// A Group is the backlog of a concurrency group.
type Group struct {
	Name    string
	Lanes   []Backlog // the largest first
	Waiting int
	Partial bool // the group may have more lanes
}

// A Ranking is the result of a GroupSearch.
type Ranking struct {
	Groups  []Group // the most waiting tasks first
	More    bool    // the limit has left out some groups
	Sampled bool    // small groups may be missing
}

// A ranker is the state of one GroupSearch.
type ranker struct {
	*Index

	search   *GroupSearch
	lines    map[lane.Line]lineContents
	complete bool            // lines holds every line that has tasks
	lookedUp map[string]bool // by group, whether the lookup has found all its lines
}

// BusiestGroups returns the groups with the most waiting tasks.
func (x *Index) BusiestGroups(ctx context.Context, search *GroupSearch) (Ranking, error) {
	r := &ranker{Index: x, search: search, lines: map[lane.Line]lineContents{}, lookedUp: map[string]bool{}}
	if !search.NamedOnly {
		if err := r.discover(ctx); err != nil {
			return Ranking{}, err
		}
	}
	if err := r.lookUp(ctx, slices.Concat(search.Named, search.Hints)); err != nil {
		return Ranking{}, err
	}

	// A sample ranks groups of similar sizes by chance, so more of them are measured than returned.
	candidates := r.first(2*search.Limit, r.rank())
	if err := r.measure(ctx, linesOf(candidates)); err != nil {
		return Ranking{}, err
	}
	maps.DeleteFunc(r.lines, func(_ lane.Line, contents lineContents) bool { return !contents.measured })
	if err := r.lookUp(ctx, namesOf(r.first(search.Limit, r.rank()))); err != nil {
		return Ranking{}, err
	}

	all := r.rank()
	groups := r.first(search.Limit, all)
	return Ranking{Groups: groups, More: len(groups) < len(all), Sampled: !r.complete && !search.NamedOnly}, nil
}

// rank returns the named groups, and the matching groups that have waiting or blocking tasks.
func (r *ranker) rank() []Group {
	lanes := map[string][]Backlog{}
	for _, name := range r.search.Named {
		lanes[name] = nil
	}
	for _, contents := range r.lines {
		for _, b := range contents.lanes {
			if r.search.Matches(b.Head.Queue, b.Head.Group) && (b.Waiting > 0 || b.Blocked()) {
				lanes[b.Head.Group] = append(lanes[b.Head.Group], *b)
			}
		}
	}

	groups := make([]Group, 0, len(lanes))
	for name, list := range lanes {
		slices.SortFunc(list, func(a, b Backlog) int {
			return cmp.Or(cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(a.Head.Key, b.Head.Key))
		})
		group := Group{Name: name, Lanes: list, Partial: !r.complete && !r.lookedUp[name]}
		for i := range list {
			group.Waiting += list[i].Waiting
		}
		groups = append(groups, group)
	}
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Or(cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(a.Name, b.Name)) })
	return groups
}

// first returns the first n groups, and the named ones among the others.
func (r *ranker) first(n int, ranked []Group) (groups []Group) {
	for i, group := range ranked {
		if i < n || slices.Contains(r.search.Named, group.Name) {
			groups = append(groups, group)
		}
	}
	return groups
}

func namesOf(groups []Group) (names []string) {
	for _, group := range groups {
		names = append(names, group.Name)
	}
	return names
}

func linesOf(groups []Group) (lines []lane.Line) {
	for _, group := range groups {
		for i := range group.Lanes {
			lines = append(lines, group.Lanes[i].line)
		}
	}
	return lines
}

// measure counts those of the lines that have not been measured yet.
func (r *ranker) measure(ctx context.Context, lines []lane.Line) error {
	slices.Sort(lines)
	lines = slices.DeleteFunc(slices.Compact(lines), func(line lane.Line) bool { return r.lines[line].measured })
	results, err := readEach(ctx, r.Index, lines, (*Index).measureLine)
	for i, lanes := range results {
		r.lines[lines[i]] = lineContents{lanes: lanes, measured: true}
	}
	return err
}

// concurrentReads is how many reads of one search share the time of a round trip.
const concurrentReads = 8

// readEach calls read for each item concurrently, and returns the results in the order of the items.
func readEach[T, R any](ctx context.Context, x *Index, items []T, read func(*Index, context.Context, T) (R, error)) ([]R, error) {
	results := make([]R, len(items))
	failures := make([]error, concurrentReads)
	var readers sync.WaitGroup
	for reader := range concurrentReads {
		own := *x // a count can change the Index
		readers.Go(func() {
			for i := reader; i < len(items) && failures[reader] == nil; i += concurrentReads {
				results[i], failures[reader] = read(&own, ctx, items[i])
			}
		})
	}
	readers.Wait()
	return results, cmp.Or(failures...)
}
