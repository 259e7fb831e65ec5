package rpc

import (
	"context"
	"errors"
	"iter"

	"github.com/belfry-io/belfry/core"
)

// PreviewPut is a dry run of PutAll, whatever o specifies. It is a separate method so that the server
// can admit a viewer before it decodes the arguments.
func (l *Local) PreviewPut(ctx context.Context, jobs []core.Job, o core.PutOptions) iter.Seq2[core.PutResult, error] {
	o.DryRun = true
	return l.PutAll(ctx, jobs, o)
}

// putPage sends one request of [Client.PutAll]. If an older server lacks PreviewPut, a dry run uses
// PutAll, which needs the editor role.
func (c *Client) putPage(ctx context.Context, jobs []core.Job, o core.PutOptions) iter.Seq2[core.PutResult, error] {
	put := stream[core.PutResult](ctx, c, "PutAll", jobs, o)
	if !o.DryRun {
		return put
	}
	return func(yield func(core.PutResult, error) bool) {
		for r, err := range stream[core.PutResult](ctx, c, "PreviewPut", jobs, o) {
			if errors.Is(err, errors.ErrUnsupported) {
				put(yield)
				return
			}
			if !yield(r, err) {
				return
			}
		}
	}
}
