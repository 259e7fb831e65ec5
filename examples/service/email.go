package main

import (
	"context"
	"errors"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Message is the payload of an email or a reminder.
type Message struct {
	To   string `json:"to"`
	Text string `json:"text"`
}

// mailTask returns the settings of a task that calls the mail provider. All of these tasks share the
// provider's rate limit, however many copies of the service run.
func mailTask(id string, at time.Time) core.Task {
	return core.Task{
		ID: id, At: at, Timeout: 30 * time.Second,
		Group: "mail", GroupRate: core.Rate{Starts: 100, Per: time.Minute},
	}
}

// send handles emails and reminders. A task runs at least once, so send passes an idempotency key to
// the provider.
func (svc *service) send(ctx context.Context, run core.Run, m Message) error {
	err := svc.mailer.Send(ctx, run.IdempotencyKey(), m)
	switch {
	case errors.Is(err, errBusy):
		return core.Snooze(time.Minute) // uses no retry
	case errors.Is(err, errRejected):
		return core.Permanent(err)
	}
	return err
}
