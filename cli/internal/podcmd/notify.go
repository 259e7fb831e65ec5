package podcmd

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/notifycmd"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/notify"
)

// readNotify reads the receivers in --notify-file.
func (plan *podPlan) readNotify(env *cmdutil.Env, c *cli.Context) (err error) {
	if !c.IsSet(notifycmd.FlagFile) {
		return nil
	}
	if !slices.Contains(plan.options.Queues, core.DefaultQueue) {
		return cmdutil.Usagef("--%s: to send notifications, this pod must run jobs from the queue %q; add that queue to --queues", notifycmd.FlagFile, core.DefaultQueue)
	}
	plan.notify, plan.notifyVariables, err = notifycmd.ReadReceivers(env, c)
	plan.problems.set(problemNotify, err)
	return nil
}

// registerNotifier registers the handler that sends notifications. An error means that the
// receivers file is invalid.
func (plan *podPlan) registerNotifier(store core.Store, s *core.Scheduler) error {
	if plan.notify == nil {
		return nil
	}
	plan.notify.Logger = plan.options.Logger
	n, err := notify.New(store, s, plan.notify)
	if err != nil {
		return err
	}
	s.Handle(notify.JobID, n.Run)
	return nil
}

// ensureNotifyJob periodically creates the notification job if it is missing, for example after the
// store was emptied. It returns when ctx ends. To silence notifications, pause that job.
func (plan *podPlan) ensureNotifyJob(ctx context.Context, s *core.Scheduler) {
	if plan.notify == nil {
		return
	}
	const checkInterval, retryInterval = time.Minute, 2 * time.Second
	for wait := time.Duration(0); ctxtime.Sleep(ctx, wait); {
		wait = checkInterval
		if err := storeNotifyJob(ctx, s); err != nil && !errors.Is(err, core.ErrMigrated) && ctx.Err() == nil {
			plan.options.Logger.Warn("cannot create the notification job, so notifications may not be sent; retrying", slog.Any("error", err))
			wait = retryInterval
		}
	}
}

// storeNotifyJob creates the notification job. In an existing job, it replaces only the former default
// retry policy, with which one failing receiver slows the checks.
func storeNotifyJob(ctx context.Context, s *core.Scheduler) error {
	if err := s.Create(ctx, notify.Job()); !errors.Is(err, core.ErrExists) {
		return err
	}
	outdated := core.Retry{Max: 5, Delay: 10 * time.Second, Cap: time.Minute}
	stored, err := s.Job(ctx, notify.JobID)
	if err != nil || stored.Retry != outdated {
		return err
	}
	return s.Edit(ctx, notify.JobID, func(j *core.Job) error {
		j.Retry = notify.Job().Retry
		return nil
	})
}
