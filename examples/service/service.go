package main

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Each Kind binds a handler name to its payload type.
const (
	Email    core.Kind[Message]      = "email"
	Reminder core.Kind[Message]      = "reminder"
	Digest   core.Kind[DigestArgs]   = "digest"
	Campaign core.Kind[CampaignArgs] = "campaign"
)

// A service holds the dependencies of the handlers and the HTTP routes.
type service struct {
	scheduler *core.Scheduler
	mailer    Mailer
	db        Database
	accounts  *sql.DB // optional; see signup.go
}

// register adds the handlers and declares the service's own jobs. If you remove a job from the list,
// the next deploy deletes the job. Tasks and the users' digests are not affected.
func (svc *service) register(ctx context.Context) error {
	s := svc.scheduler
	Email.Handle(s, svc.send)
	Reminder.Handle(s, svc.send)
	Digest.Handle(s, svc.digest)
	Campaign.Handle(s, svc.watchCampaign)
	s.Handle("purge-events", svc.purgeEvents)
	s.Handle("check-failed-tasks", svc.checkFailedTasks)

	jobs := []core.Job{
		{ID: "purge-events", Schedule: core.Cron("30 3 * * *", "UTC"), Timeout: 10 * time.Minute},
		{ID: "check-failed-tasks", Schedule: core.Every(time.Hour), Timeout: time.Minute},
	}
	if svc.accounts != nil {
		s.Handle("relay-outbox", svc.relayOutbox)
		jobs = append(jobs, core.Job{ID: "relay-outbox", Schedule: core.Every(time.Second), Timeout: time.Minute})
	}
	_, err := s.Sync(ctx, "service", jobs, nil)
	return err
}

func (svc *service) purgeEvents(ctx context.Context, run core.Run) error {
	return svc.db.Purge(ctx, run.Fire.AddDate(0, 0, -90))
}

// checkFailedTasks fails while any task has failed, so that the dashboard shows a failing job.
func (svc *service) checkFailedTasks(ctx context.Context, _ core.Run) error {
	n, err := svc.scheduler.CountFailedTasks(ctx, 1000)
	if err == nil && n > 0 {
		return fmt.Errorf("at least %d tasks have failed; retry or delete them", n)
	}
	return err
}
