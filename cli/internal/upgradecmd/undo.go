package upgradecmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

// undo returns the store to level 1, and warns of the jobs and tasks that need newer pods at any level.
func undo(ctx context.Context, s client.Client, warnings io.Writer) error {
	if err := s.UndoUpgrade(ctx); err != nil {
		return err
	}
	var (
		older core.Pod // version 0.4.0 lists no features
		tasks []string
	)
	for job, err := range s.Jobs(ctx, core.JobQuery{}) {
		if err != nil {
			return fmt.Errorf("the upgrade was undone, but the jobs that need newer pods cannot be listed; repeat the command: %w", err)
		}
		switch missing := older.MissingFeatures(&job.Job); {
		case len(missing) == 0, job.Done():
		case job.IsTask():
			tasks = append(tasks, job.ID)
		default:
			fmt.Fprintf(warnings, "warning: pods of version 0.4.0 and earlier will not run job %s, which needs the feature %s; change the job, or keep a newer pod for it\n",
				output.Cell(job.ID), strings.Join(missing, " and "))
		}
	}
	if len(tasks) > 0 {
		fmt.Fprintf(warnings, "warning: pods of version 0.4.0 and earlier will not run %s with newer features: %s; let them finish first, or keep a newer pod for them\n",
			output.Plural(len(tasks), "task"), output.Abbreviate(tasks))
	}
	return nil
}
