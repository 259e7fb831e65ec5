package step

import (
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// BackfillsOf describes the backfills that are in progress.
func BackfillsOf(spec *jobdef.Spec, state *State) []jobtype.Fill {
	var backfills []jobtype.Fill
	for _, f := range state.Backfills {
		fill := jobtype.Fill{Next: f.Next.Time(), To: f.To.Time(), Count: f.Spec(spec).CountFires(f.Next, f.To)}
		if state.JoinCheck.Blocks(f) {
			fill.FullJoin = state.JoinCheck.Full
			fill.WaitsFor = state.JoinCheck.Missing
		}
		backfills = append(backfills, fill)
	}
	return backfills
}
