package clusterwatch

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/health"
)

// MaxQueueReuse is the longest time for which a reading of the queues is reused.
const MaxQueueReuse = 2 * time.Second

// A Reader is a [health.Source] for one scope, which shares its reading of the queues with other scopes.
type Reader struct {
	*admin.Client

	queues *Cache[[]core.QueueStatus] // of all scopes
	access admin.Access
	check  health.Check
	store  storeCheck
}

// NewReader returns a reader without a scope. If check is nil, only the store's space and members are checked.
func NewReader(s *admin.Client, check health.Check) *Reader {
	access := admin.Access{{Role: admintype.RoleViewer}}
	read := func(ctx context.Context) ([]core.QueueStatus, error) { return s.Queues(admin.WithAccess(ctx, access)) }
	reuse := func(took time.Duration) time.Duration { return min(ReuseTime(took), MaxQueueReuse) }
	return &Reader{Client: s, queues: NewCache(read, reuse), access: access, check: check}
}

// Scoped returns a reader for another access. The contexts of its calls must carry that access too.
func (r *Reader) Scoped(access admin.Access) *Reader {
	return &Reader{Client: r.Client, queues: r.queues, access: access, check: r.check}
}

// Queues returns a recent status of the queues in the scope. The caller must not modify their lists.
func (r *Reader) Queues(ctx context.Context) ([]core.QueueStatus, error) {
	all, err := r.queues.Get(ctx)
	hidden := func(q core.QueueStatus) bool { return !r.access.AllowsQueue(admintype.RoleViewer, q.Name) }
	return slices.DeleteFunc(slices.Clone(all), hidden), err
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
	known  bool              // report has been read
	tokens []admintype.Token // without their names, which only an admin may see
}

// checkStore adds a recent storeCheck to cluster. If a read fails, it keeps the previous result, so that
// the dashboard still loads.
func (r *Reader) checkStore(ctx context.Context, cluster *health.Cluster) {
	if time.Since(r.store.read) >= health.StoreCheckInterval {
		r.store.read = time.Now()
		if report, err := health.ReadStore(ctx, r, r.findings); err == nil {
			r.store.report, r.store.known = report, true
		}
		r.readTokens(ctx)
	}
	cluster.Store, cluster.Tokens = r.store.report, r.store.tokens
	cluster.StoreUnread = !r.store.known
}

func (r *Reader) findings(ctx context.Context) ([]core.Finding, error) {
	if r.check != nil {
		return r.check(ctx)
	}
	found, err := health.CheckOf(r.Store())(ctx)
	return slices.DeleteFunc(found, func(finding core.Finding) bool { return finding.Topic == "" }), err
}

func (r *Reader) readTokens(ctx context.Context) {
	if !r.access.AllowsAll(admintype.RoleViewer) {
		return
	}
	tokens, err := r.Tokens(admin.WithAccess(ctx, admin.Access{{Role: admintype.RoleAdmin}}))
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
