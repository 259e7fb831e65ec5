package core

import (
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// TaskInFront returns the job ID of the [Task.Ordered] task that holds up the task with the given job
// ID. That is the first unfinished one with the same group, queue and priority. The result is "" if no
// such task is ahead, and can be "" until ten minutes before the given task's start time.
//
// TaskInFront reads only the start of a backlog, including all tasks that share the first start time.
// It returns [ErrForbidden] unless the [Access] of ctx may read both tasks.
func (s *Scheduler) TaskInFront(ctx context.Context, id string) (string, error) {
	front, err := s.findTaskInFront(ctx, id)
	if err != nil {
		return "", fmt.Errorf("find the task in front of %q: %w", id, err)
	}
	return front, nil
}

func (s *Scheduler) findTaskInFront(ctx context.Context, id string) (string, error) {
	if err := s.CheckVisible(ctx, id); err != nil {
		return "", err
	}
	index, _, err := s.openIndex(ctx)
	if err != nil {
		return "", err
	}
	key, err := index.InFrontOf(ctx, keyspace.JobPrefix+id)
	if err != nil || key == "" {
		return "", err
	}

	front := strings.TrimPrefix(key, keyspace.JobPrefix)
	visible, err := s.newVisibility(ctx).of(ctx, front)
	if err == nil && !visible {
		return "", forbidden(ctx, RoleViewer, "that task")
	}
	return front, err
}
