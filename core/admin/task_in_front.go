package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// TaskInFront returns the job ID of the [core.Task.Ordered] task that holds up the task with the given job
// ID. That is the first unfinished one with the same group, queue and priority. The result is "" if no
// such task is ahead, and can be "" until ten minutes before the given task's start time.
//
// TaskInFront reads only the start of a backlog, including all tasks that share the first start time.
// It returns [core.ErrForbidden] unless the [Access] of ctx may read both tasks.
func (c *Client) TaskInFront(ctx context.Context, id string) (string, error) {
	front, err := c.findTaskInFront(ctx, id)
	if err != nil {
		return "", fmt.Errorf("find the task in front of %q: %w", id, err)
	}
	return front, nil
}

func (c *Client) findTaskInFront(ctx context.Context, id string) (string, error) {
	if err := c.CheckVisible(ctx, id); err != nil {
		return "", err
	}
	index, _, err := c.requests.OpenIndex(ctx)
	if err != nil {
		return "", err
	}
	key, err := index.InFrontOf(ctx, keyspace.JobPrefix+id)
	if err != nil || key == "" {
		return "", err
	}

	front := strings.TrimPrefix(key, keyspace.JobPrefix)
	visible, err := authz.NewVisibility(ctx, c.client).Of(ctx, front)
	if err == nil && !visible {
		return "", authz.Forbidden(ctx, admintype.RoleViewer, "that task")
	}
	return front, err
}
