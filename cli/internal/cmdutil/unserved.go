package cmdutil

import (
	"context"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// An UnservedCheck finds the jobs and tasks that a command has stored but that no live pod can run.
type UnservedCheck struct {
	pods []core.Pod // nil if there is nothing to compare with
	now  time.Time
}

// NewUnservedCheck reads the pods. The check finds nothing if no pod is alive, because work is often
// stored before the first pod starts. It also finds nothing if a read fails or times out, which
// leaves ctx usable, because the work has already been stored.
func NewUnservedCheck(ctx context.Context, c *cli.Context, s client.Client) *UnservedCheck {
	ctx, cancel := PollContext(ctx, c)
	defer cancel()
	now, err := s.Now(ctx)
	if err != nil {
		return &UnservedCheck{}
	}
	pods, err := s.Pods(ctx)
	if err != nil || !slices.ContainsFunc(pods, func(p core.Pod) bool { return now.Sub(p.Beat) <= health.Silence }) {
		return &UnservedCheck{}
	}
	return &UnservedCheck{pods: pods, now: now}
}

// Reason returns the reason that no live pod can run job, with its remedy, or "".
func (u *UnservedCheck) Reason(job *core.Job) string {
	if u.pods == nil {
		return ""
	}
	return health.UnservedJob(u.pods, job, u.now).String()
}
