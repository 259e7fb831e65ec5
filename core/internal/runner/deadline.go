package runner

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/errs"
)

// A deadlineContext is the context of an attempt with a time limit. Unlike the result of
// [context.WithDeadline], it has no timer of its own, and it ends with [context.Canceled], on which
// existing handlers rely.
type deadlineContext struct {
	context.Context //nolint:containedctx // the parent

	cancel   context.CancelCauseFunc // cancels the parent
	deadline time.Time
}

func (c *deadlineContext) Deadline() (time.Time, bool) { return c.deadline, true }

func (c *deadlineContext) Err() error {
	c.cancelIfExpired()
	return c.Context.Err()
}

// cancelIfExpired ends the context once its deadline has passed. A socket or a derived context with
// the same deadline can expire before the event loop stops the run.
func (c *deadlineContext) cancelIfExpired() {
	if time.Until(c.deadline) <= 0 { //nolint:forbidigo // sockets compare a deadline with the local clock
		c.cancel(errs.ErrTimeout)
	}
}
