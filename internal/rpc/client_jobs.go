package rpc

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"

	"github.com/belfry-io/belfry/core"
)

// Edit is like [core.Scheduler.Edit].
func (c *Client) Edit(ctx context.Context, id string, change func(*core.Job) error) error {
	for range maxEditAttempts {
		old, err := get[core.Job](ctx, c, "Definition", id)
		if err != nil {
			return err
		}
		job := old
		job.Labels = maps.Clone(old.Labels)
		if err := change(&job); err != nil {
			return fmt.Errorf("edit job %q: %w", id, err)
		}
		if err := c.call(ctx, "Replace", nil, Stored{old}, job); !errors.Is(err, core.ErrConflict) {
			return err
		}
	}
	return fmt.Errorf("edit job %q: %w: other clients keep changing the job; try again", id, core.ErrConflict)
}

const maxEditAttempts = 100

// maxPutBytes is the size of the definitions above which PutAll starts another request.
const maxPutBytes = 8 << 20

// roughSize estimates the bytes of a definition in a request.
func roughSize(job *core.Job) int {
	size := 1<<10 + job.Payload.Len() + len(job.Description)
	for _, p := range job.Params {
		size += 1<<10 + len(p.Default) + 100*len(p.Choices)
	}
	return size
}

// PutAll is like [core.Scheduler.PutAll].
func (c *Client) PutAll(ctx context.Context, jobs []core.Job, o core.PutOptions) iter.Seq2[core.PutResult, error] {
	method := "PutAll"
	if o.DryRun {
		method = "PreviewPut" // needs only the viewer role
	}
	return func(yield func(core.PutResult, error) bool) {
		for first := true; first || len(jobs) > 0; first = false { // a call without jobs still creates the calendars
			n := 0
			for size := 0; n < len(jobs) && size < maxPutBytes; n++ {
				size += roughSize(&jobs[n])
			}
			for r, err := range stream[core.PutResult](ctx, c, method, jobs[:n], o) {
				if !yield(r, err) || err != nil {
					return
				}
			}
			jobs = jobs[n:]
		}
	}
}
