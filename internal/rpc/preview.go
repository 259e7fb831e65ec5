package rpc

import (
	"context"
	"iter"

	"github.com/belfry-io/belfry/core"
)

// PreviewPut is a dry run of PutAll, whatever o specifies. It is a separate method so that the server
// can admit a viewer before it decodes the arguments.
func (l *Local) PreviewPut(ctx context.Context, jobs []core.Job, o core.PutOptions) iter.Seq2[core.PutResult, error] {
	o.DryRun = true
	return l.PutAll(ctx, jobs, o)
}
