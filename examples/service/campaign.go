package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

// CampaignArgs is the payload of the task that watches a campaign.
type CampaignArgs struct {
	ID    string `json:"id"`
	Owner string `json:"owner"`
	Total int    `json:"total"`
}

// Progress is the checkpoint of that task.
type Progress struct {
	Total   int `json:"total"`
	Pending int `json:"pending"`
	Failed  int `json:"failed"` // or cancelled
}

// longestCampaign keeps the sent emails stored for as long as they must be counted.
const longestCampaign = 7 * 24 * time.Hour

// campaignPrefix starts the task IDs of a campaign's emails. The length keeps "a" apart from "a/b".
func campaignPrefix(id string) string { return fmt.Sprintf("campaign/%d/%s/", len(id), id) }

// startCampaign enqueues the emails, and then their watcher. The IDs make it safe to repeat the call.
func (svc *service) startCampaign(ctx context.Context, id, owner string, emails []Message) (core.Enqueued, error) {
	bulk := Email.With(mailTask("", time.Time{}))
	_, err := bulk.EnqueueAll(ctx, svc.scheduler, emails, func(i int) core.Task {
		return core.Task{ID: campaignPrefix(id) + strconv.Itoa(i), Priority: -1, Retention: longestCampaign} // other emails go first
	})
	if err != nil {
		return core.Enqueued{}, err
	}
	return Campaign.Enqueue(ctx, svc.scheduler, CampaignArgs{ID: id, Owner: owner, Total: len(emails)}, core.Task{ID: id})
}

// watchCampaign publishes the progress until no email is pending, and then notifies the owner.
func (svc *service) watchCampaign(ctx context.Context, run core.Run, args CampaignArgs) error {
	progress, sent := Progress{Total: args.Total}, 0
	for email, err := range svc.scheduler.Jobs(ctx, core.JobQuery{Prefix: Email.TaskID(campaignPrefix(args.ID))}) {
		switch {
		case err != nil:
			return err
		case !email.Done():
			progress.Pending++
		case email.Counts.Succeeded > 0:
			sent++
		}
	}
	progress.Failed = progress.Total - progress.Pending - sent
	if err := run.SaveCheckpoint(ctx, core.JSON(progress)); err != nil {
		return err
	}
	if progress.Pending > 0 {
		return core.Snooze(30 * time.Second) // frees the worker, unlike WaitTask
	}
	text := fmt.Sprintf("Campaign %s has ended: %d of %d emails failed", args.ID, progress.Failed, progress.Total)
	_, err := Email.Enqueue(ctx, svc.scheduler, Message{To: args.Owner, Text: text}, mailTask("report/"+args.ID, time.Time{}))
	return err
}

// campaignStatus reads only the watcher, however large the campaign is.
func (svc *service) campaignStatus(ctx context.Context, id string) (map[string]any, error) {
	watcher, err := svc.scheduler.Job(ctx, Campaign.TaskID(id))
	return map[string]any{"done": watcher.Done(), "progress": watcher.Checkpoint}, err
}
