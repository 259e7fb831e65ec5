package explain

import (
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// JoinWords describes when a job with required jobs runs, for example "after orders and customers
// have succeeded within 6h of each other".
func JoinWords(job *core.Job) string {
	if len(job.Requires) == 1 {
		return "after " + job.Requires[0] + " has succeeded"
	}
	words := "after " + ListWords(job.Requires) + " have succeeded"
	if job.RequiresWithin != 0 {
		words += " within " + timetext.Short(job.RequiresWithin) + " of each other"
	}
	return words
}

// BackfillWait describes a backfill's wait for a full join, starting with "for".
func BackfillWait(fill jobtype.Fill) string {
	return "for " + fill.WaitsFor + ", because the join " + fill.FullJoin + " is full; backfill " + fill.WaitsFor +
		" for the same times, or pause " + fill.FullJoin + " to continue without its runs"
}
