package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/joblinks"
)

// noteDownstream names the jobs that a manual run of the job id will start. The run has already been
// created, so a failed read only shortens the note. The dashboard's downstream.js has the same rules.
func noteDownstream(ctx context.Context, w io.Writer, s client.JobReader, id string) {
	upstream, err := s.Job(ctx, id)
	if err != nil {
		return
	}
	var lines []string
	for _, downstreamID := range joblinks.Downstream(&upstream.Job) {
		downstream, err := s.Job(ctx, downstreamID)
		if errors.Is(err, core.ErrNotFound) {
			continue
		}
		downstream.ID = downstreamID // the job may be outside the token's scope
		if condition := startCondition(&upstream.Job, &downstream); condition != "" {
			lines = append(lines, "  "+output.Cell(downstreamID+", "+condition))
		}
	}
	if len(lines) > 0 {
		fmt.Fprintln(w, "note: this run starts downstream jobs, which get their default values, not this run's parameters or payload:")
		fmt.Fprintln(w, strings.Join(lines, "\n"))
	}
}

// startCondition says when a run of upstream starts downstream. It returns "" if it never does.
func startCondition(upstream *core.Job, downstream *core.JobStatus) string {
	onEnd := slices.Contains(upstream.OnEnd, downstream.ID)
	onSuccess := slices.Contains(upstream.OnSuccess, downstream.ID)
	onFailure := slices.Contains(upstream.OnFailure, downstream.ID)
	isJoin := slices.Contains(downstream.Requires, upstream.ID)

	var condition string
	switch {
	case isJoin && !onSuccess && !onEnd:
		return ""
	case isJoin && len(downstream.Requires) > 1:
		condition = "if the run succeeds and completes the join of " + strings.Join(downstream.Requires, ", ")
	case isJoin, onSuccess && !onFailure && !onEnd:
		condition = "if the run succeeds"
	case onEnd:
		condition = "when the run ends"
	case onSuccess:
		condition = "if the run succeeds or fails"
	default:
		condition = "if the run fails"
	}
	if downstream.Paused != nil {
		condition += " (skipped while it is paused)"
	}
	return condition
}
