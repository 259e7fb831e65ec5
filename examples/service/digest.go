package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// DigestArgs is the payload of a user's digest job.
type DigestArgs struct {
	User string `json:"user"`
}

// eventsPerEmail is the page size of a digest.
const eventsPerEmail = 50

func digestID(user string) string { return "digest/" + user }

// digestJob returns the job that sends a user's digest at 08:00 in the user's time zone.
func digestJob(user, zone string) core.Job {
	job := Digest.Job(digestID(user), DigestArgs{User: user})
	job.Schedule = core.Cron("0 8 * * *", zone)
	job.Retry = core.Retry{Max: 5, Delay: time.Minute}
	job.Recover = core.RecoverRerun
	job.Timeout = 5 * time.Minute
	return job
}

// digest emails the events since the last successful digest, even if that was days ago. It saves a
// checkpoint after each page, so a retry continues with the next page.
func (svc *service) digest(ctx context.Context, run core.Run, args DigestArgs) error {
	query := EventQuery{User: args.User, Since: run.LastSuccess, Until: run.Fire, Limit: eventsPerEmail}
	if !run.Checkpoint.IsZero() {
		if err := run.Checkpoint.Decode(&query.AfterID); err != nil {
			return core.Permanent(err)
		}
	}
	for {
		events, err := svc.db.Events(ctx, query)
		if err != nil || len(events) == 0 {
			return err
		}
		if err := svc.enqueuePage(ctx, args.User, events); err != nil {
			return err
		}
		query.AfterID = events[len(events)-1].ID
		if err := run.SaveCheckpoint(ctx, core.JSON(query.AfterID)); err != nil {
			return err
		}
	}
}

// enqueuePage enqueues one email of a digest. The task's ID prevents a second email if the pod
// crashes before it saves the checkpoint.
func (svc *service) enqueuePage(ctx context.Context, user string, events []Event) error {
	lines := make([]string, len(events))
	for i, e := range events {
		lines[i] = e.Text
	}
	id := fmt.Sprintf("%s/%d-%d", digestID(user), events[0].ID, events[len(events)-1].ID)
	_, err := Email.Enqueue(ctx, svc.scheduler, Message{To: user, Text: strings.Join(lines, "\n")}, mailTask(id, time.Time{}))
	return err
}
