package web

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// A healthSource is a [health.Source] that shares one reading of the queues between all requests.
type healthSource struct {
	*core.Scheduler

	cache *snapshotCache
}

func (s healthSource) Queues(ctx context.Context) ([]core.QueueStatus, error) {
	return s.cache.queues.get(ctx, s.cache.access)
}

// A storeCheck holds the facts that are too costly to read for every snapshot.
type storeCheck struct {
	read   time.Time
	report health.StoreReport
	tokens []core.Token // without their names, which only an admin may see
}

// checkStore adds a recent storeCheck to cluster. If a read fails, it keeps the previous result, so that
// the dashboard still loads.
func (f *snapshotCache) checkStore(ctx context.Context, cluster *health.Cluster) {
	if time.Since(f.store.read) >= health.StoreCheckInterval {
		f.store.read = time.Now()
		if report, err := health.ReadStore(ctx, f.s, f.findings); err == nil {
			f.store.report = report
		}
		f.readTokens(ctx)
	}
	cluster.Store, cluster.Tokens = f.store.report, f.store.tokens
}

// findings calls [Options.Check]. Without it, only the store's space and members are checked.
func (f *snapshotCache) findings(ctx context.Context) ([]core.Finding, error) {
	if f.check != nil {
		return f.check(ctx)
	}
	found, err := health.CheckOf(f.s.Store())(ctx)
	return slices.DeleteFunc(found, func(finding core.Finding) bool { return finding.Topic == "" }), err
}

func (f *snapshotCache) readTokens(ctx context.Context) {
	if !f.access.AllowsAll(core.RoleViewer) {
		return
	}
	tokens, err := f.s.Tokens(core.WithAccess(ctx, everything(true)))
	if err != nil {
		return
	}
	for i := range tokens {
		tokens[i].Name = ""
	}
	f.store.tokens = tokens
}
