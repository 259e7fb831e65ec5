package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// MaxCheckpoint is the maximum size of a checkpoint in bytes. See [Run.SaveCheckpoint].
const MaxCheckpoint = step.MaxCheckpoint // 1 KiB

// SaveCheckpoint stores the handler's progress, such as the last row that it has processed. The
// next attempt and all later runs of the job receive the value in [Run.Checkpoint], until a handler
// saves another value. An empty payload clears the checkpoint. SaveCheckpoint returns when the
// store has committed the value.
//
// SaveCheckpoint returns [ErrFenced] if this attempt has ended or was taken over, or if a newer
// attempt has saved a checkpoint. The handler should then stop. SaveCheckpoint returns [ErrInvalid]
// if the payload is larger than [MaxCheckpoint].
//
// A job has one checkpoint. Concurrent runs of a job, including the runs of [jobtype.Job.EveryPod], share
// it.
//
// For a Run that a test has constructed, SaveCheckpoint only validates the payload.
//
// The checkpoint and [Run.LastSuccess] are not exported to job files, and do not survive the job's deletion.
func (r Run) SaveCheckpoint(ctx context.Context, p Payload) error {
	var c validate.Errors
	c.Add(jobdef.ContentOf(&p).Check())
	if len(c) == 0 && p.Len() > MaxCheckpoint {
		c.Field("checkpoint", fmt.Sprintf("the value has %d bytes", p.Len()),
			fmt.Sprintf("use at most %d, and store larger data elsewhere", MaxCheckpoint))
	}
	req := &request.Request{
		Verb:   "save a checkpoint of",
		Id:     r.Job,
		Events: []step.Event{{Type: step.EventCheckpoint, Saved: &step.Checkpoint{Token: r.Token, Data: p.Bytes()}}},
	}
	switch {
	case len(c) > 0:
		return req.Wrap(c[0])
	case r.scheduler == nil:
		return nil
	}
	again := *req
	err := r.scheduler.requests.Do(ctx, req)
	if errors.Is(err, ErrFenced) && req.State.Token < r.Token {
		// The record is older than the claim. A read can miss a claim that another pod wrote for
		// this pod, as it does for an every_pod job.
		ctxtime.Sleep(ctx, maxStaleness)
		return r.scheduler.requests.Do(ctx, &again)
	}
	return err
}

// maxStaleness is the age of the oldest commit that a read may miss (see [Store]).
const maxStaleness = time.Second
