package jobcmd

import (
	"io"
	"slices"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/joblinks"
)

// joinRows writes one row for each required job, followed by a hint and the warnings.
func joinRows(w io.Writer, s *core.JobStatus, found joblinks.Findings) {
	if s.Join == nil {
		return
	}
	for _, id := range s.Requires {
		state := "missing"
		if i := slices.IndexFunc(s.Join.Succeeded, func(u jobtype.UpstreamSuccess) bool { return u.Job == id }); i >= 0 {
			state = "succeeded for " + explain.UTC(s.Join.Succeeded[i].Nominal)
		}
		output.Row(w, "requires", id+": "+state)
	}
	if len(s.Join.Missing) > 0 {
		output.Row(w, "details", "belfry why "+explain.ShellQuote(s.ID)+" shows the state of each missing job")
	}
	for _, warning := range found.Warnings() {
		output.Row(w, "warning", warning)
	}
}
