package runscmd

import (
	"context"
	"errors"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// archived adds the job's archived outcomes that the store no longer has. If the archive cannot be
// read, the page gets a note, so that the store's history is still shown.
func (g *collector) archived(ctx context.Context) {
	q := g.query
	requested := archive.OutcomeQuery{Job: q.job, Since: q.since, Until: q.end()}
	missing, err := q.archive.Missing(ctx, requested)
	if err == nil {
		err = g.addArchived(ctx, requested)
	}
	if g.found.missing = missing; err != nil && !errors.Is(err, archive.ErrNoArchive) {
		g.found.missing = append(g.found.missing, err.Error())
	}
}

func (g *collector) addArchived(ctx context.Context, requested archive.OutcomeQuery) error {
	q, n := g.query, 0
	var last time.Time
	for o, err := range q.archive.Outcomes(ctx, requested) {
		if err != nil || q.limit > 0 && n > q.limit && o.Ended.Before(last) {
			return err
		}
		if q.selects(&o) {
			n, last = n+1, o.Ended
		}
		// The store decides about a skip of a future fire time, which may have been undone.
		if g.outcomes[o.Trigger.String()] == nil && (!o.OnRequest() || o.Fire.Before(g.found.now)) {
			g.add(&o)
		}
	}
	return nil
}

func warnMissing(env *cmdutil.Env, reasons []string) {
	for _, why := range reasons {
		env.PrintError([]string{"runs"}, errors.New("the list may be incomplete: "+why))
	}
}
