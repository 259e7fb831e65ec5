package bench

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/belfry-io/belfry/core"
)

// Tasks that are numbered from firstUngrouped have no group in any grouping.
const firstUngrouped = maxLoadTasks

// A grouping assigns tasks to concurrency groups by number, in round-robin order. The zero value
// assigns no groups.
type grouping struct {
	name    string
	count   int
	limit   int
	ordered bool // requires a limit of 1
}

// groupOf returns the group of task n, or "" if it has none.
func (g grouping) groupOf(n int) string {
	switch {
	case g.count == 0 || n >= firstUngrouped:
		return ""
	case g.count == 1:
		return g.name
	}
	return g.name + "-" + strconv.Itoa(n%g.count)
}

// assign sets the group options of task n.
func (g grouping) assign(task *core.Task, n int) {
	task.Group = g.groupOf(n)
	if task.Group == "" {
		return
	}
	task.GroupLimit = g.limit
	task.Ordered = g.ordered
}

// usable returns how many of the workers can be busy at once within the groups' limits.
func (g grouping) usable(workers int) int {
	if g.count == 0 {
		return workers
	}
	return min(workers, g.count*g.limit)
}

// check returns an error if the executions exceeded a group's limit or broke its order. The records
// must be sorted by start time.
func (g grouping) check(records []record) error {
	running, started := map[string][]record{}, map[string]int{}
	for _, x := range records {
		n := int(x.job)
		group := g.groupOf(n)
		if group == "" {
			continue
		}
		running[group] = slices.DeleteFunc(running[group], func(earlier record) bool { return earlier.end <= x.start })
		running[group] = append(running[group], x)
		if len(running[group]) > g.limit {
			return fmt.Errorf("group %s exceeded its limit of %d when task %d started", group, g.limit, n)
		}
		if next := n%g.count + started[group]*g.count; g.ordered && n != next {
			return fmt.Errorf("group %s ran out of order: task %d started before task %d", group, n, next)
		}
		started[group]++
	}
	return nil
}
