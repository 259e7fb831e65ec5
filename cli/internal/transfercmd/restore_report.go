package transfercmd

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/transfer"
)

// printRestored prints the gaps first, because a long list would push the summary off the screen.
func printRestored(w io.Writer, result *transfer.Restored) {
	if result.Gaps != nil {
		printSkipped(w, result.Gaps.Skipped)
		printRestarted(w, result.Gaps.Restarted)
	}
	added := result.Info
	added.Jobs -= result.Kept
	fmt.Fprintf(w, "restored %s\n", describe(&added))
	if result.Kept > 0 {
		fmt.Fprintf(w, "kept %s that the backend already had\n", output.Plural(result.Kept, "job"))
	}
	for what := range strings.Lines(result.Omitted) {
		fmt.Fprintf(w, "left out the %s; create it again if you still need it\n", output.Cell(strings.TrimSpace(what)))
	}
}

// printSkipped prints each range with an exclusive end, as "belfry job backfill" expects it.
func printSkipped(w io.Writer, ranges []admintype.SkippedRange) {
	if len(ranges) == 0 {
		return
	}
	fmt.Fprintln(w, "JOB\tSKIPPED\tFROM\tTO")
	total := 0
	for _, r := range ranges {
		from := r.First.UTC().Format(time.RFC3339Nano)
		to := r.Last.Add(time.Millisecond).UTC().Format(time.RFC3339Nano)
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", output.Cell(r.Job), r.Count, from, to)
		total += r.Count
	}
	fmt.Fprintf(w, "skipped %s that may have run since the backup\n", output.Plural(total, "fire time"))
	fmt.Fprintln(w, "to run those of a fixed schedule: belfry job backfill JOB --from FROM --to TO")
	fmt.Fprintln(w, "to run a task or any other job:   belfry job run JOB")
}

func printRestarted(w io.Writer, ids []string) {
	if len(ids) == 0 {
		return
	}
	for _, id := range ids {
		fmt.Fprintf(w, "%s has already fired in this backend, so it lacks the backup's history, checkpoint and waiting runs\n", output.Cell(id))
	}
	fmt.Fprintln(w, "pods with --standby would have avoided that, but a second restore would run the restored tasks again")
}
