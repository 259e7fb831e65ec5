package web

import (
	"fmt"

	"github.com/belfry-io/belfry/core"
)

// changeTasks serves one page of a bulk change. The Scheduler checks the higher role that a deletion
// needs.
func (q *request) changeTasks(change core.TaskChange) (any, error) {
	changes, err := q.api.s.ChangeTasks(q.Context(), change)
	q.dry, q.task = change.DryRun, describeChange(&change)
	return &changes, err
}

// describeChange names a bulk change in the server's log.
func describeChange(c *core.TaskChange) string {
	return fmt.Sprintf("(%v tasks: queue %q, handler %q, ID prefix %q, group %q, state %q)", c.Action, c.Queue, c.Handler, c.IDPrefix, c.Group, c.State)
}
