package cmdutil

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"
)

// WaitContext returns c's context, bounded by --wait. It suits a single request, such as opening a
// store. [PollContext] suits any number of calls to a client.
func WaitContext(c *cli.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.Context, c.Duration(FlagWait))
}

// PollContext returns a context that ends if a client's call to the store takes longer than --wait.
// A long-running command uses a new context for each poll, so that it can continue after a timeout.
func PollContext(ctx context.Context, c *cli.Context) (context.Context, context.CancelFunc) {
	return newWaitContext(ctx, c.Duration(FlagWait))
}

// ForContext returns c's context, bounded by --for if that is given.
func ForContext(c *cli.Context) (context.Context, context.CancelFunc) {
	if length := c.Duration("for"); length > 0 {
		return context.WithTimeout(c.Context, length)
	}
	return context.WithCancel(c.Context)
}

// IdleTimeout returns a context that is cancelled if progressed is not called for the duration
// wait. The caller must pass its final error to end, which releases the context and annotates the
// error if the timeout expired.
func IdleTimeout(parent context.Context, wait time.Duration) (ctx context.Context, progressed func(), end func(error) error) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(wait, func() { cancel(context.DeadlineExceeded) })
	return ctx, func() { timer.Reset(wait) }, func(err error) error {
		timer.Stop()
		timedOut := ctx.Err() != nil && parent.Err() == nil
		cancel(nil)
		if err != nil && timedOut && !IsType[*UnreachableError](err) {
			return fmt.Errorf("%w; the backend did not respond within %v (%w)", err, wait, context.DeadlineExceeded)
		}
		return err
	}
}

// Polling limits for --follow. The pause between polls is PollCostFactor times the duration of the
// last poll, limited to the range from MinPollInterval to MaxPollInterval.
const (
	MinPollInterval = 500 * time.Millisecond
	MaxPollInterval = 30 * time.Second
	PollCostFactor  = 20
)
