package clusterwatch

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	minReuse    = 700 * time.Millisecond
	reuseFactor = 10
)

// ReuseTime returns for how long a reading is reused, given the time that it took.
func ReuseTime(took time.Duration) time.Duration { return max(minReuse, reuseFactor*took) }

// A Reader is a [health.Source] for one scope, which shares its reading of the queues with other scopes.
type Reader struct {
	*core.Scheduler

	queues *queueCache
	access core.Access
	check  health.Check
	store  storeCheck
}

// NewReader returns a reader without a scope. If check is nil, only the store's space and members are checked.
func NewReader(s *core.Scheduler, check health.Check) *Reader {
	return &Reader{Scheduler: s, queues: newQueueCache(s), access: core.Access{{Role: core.RoleViewer}}, check: check}
}

// Scoped returns a reader for another access. The contexts of its calls must carry that access too.
func (r *Reader) Scoped(access core.Access) *Reader {
	return &Reader{Scheduler: r.Scheduler, queues: r.queues, access: access, check: r.check}
}

// Queues returns a recent status of the queues in the scope. The caller must not modify their lists.
func (r *Reader) Queues(ctx context.Context) ([]core.QueueStatus, error) {
	return r.queues.get(ctx, r.access)
}

// Complete adds all facts that a survey lacks to cluster. Its calls must not overlap.
func (r *Reader) Complete(ctx context.Context, cluster *health.Cluster) error {
	if err := cluster.Read(ctx, r); err != nil {
		return err
	}
	r.checkStore(ctx, cluster)
	return nil
}

// A storeCheck holds the facts that are too costly to read for every survey.
type storeCheck struct {
	read   time.Time
	report health.StoreReport
	tokens []core.Token // without their names, which only an admin may see
}

// checkStore adds a recent storeCheck to cluster. If a read fails, it keeps the previous result, so that
// the dashboard still loads.
func (r *Reader) checkStore(ctx context.Context, cluster *health.Cluster) {
	if time.Since(r.store.read) >= health.StoreCheckInterval {
		r.store.read = time.Now()
		if report, err := health.ReadStore(ctx, r, r.findings); err == nil {
			r.store.report = report
		}
		r.readTokens(ctx)
	}
	cluster.Store, cluster.Tokens = r.store.report, r.store.tokens
}

func (r *Reader) findings(ctx context.Context) ([]core.Finding, error) {
	if r.check != nil {
		return r.check(ctx)
	}
	found, err := health.CheckOf(r.Store())(ctx)
	return slices.DeleteFunc(found, func(finding core.Finding) bool { return finding.Topic == "" }), err
}

func (r *Reader) readTokens(ctx context.Context) {
	if !r.access.AllowsAll(core.RoleViewer) {
		return
	}
	tokens, err := r.Tokens(core.WithAccess(ctx, core.Access{{Role: core.RoleAdmin}}))
	if err != nil {
		return
	}
	for i := range tokens {
		tokens[i].Name = ""
	}
	r.store.tokens = tokens
}

// Responds reports whether the store answers a small read within a second, even if ctx has ended.
// It tells a long operation from an outage.
func Responds(ctx context.Context, s *core.Scheduler) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, err := s.Pods(ctx)
	return err == nil
}
