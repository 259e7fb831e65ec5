package metrics

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/collector"
	"github.com/belfry-io/belfry/internal/health"
)

// A snapshotCache shares one reading of the cluster between scrapes that are close together.
type snapshotCache struct {
	reader   *clusterwatch.Reader
	readLock chan struct{} // guards the fields below

	last    *collector.Snapshot
	expires time.Time
}

func (c *snapshotCache) get(ctx context.Context) (*collector.Snapshot, error) {
	select {
	case c.readLock <- struct{}{}:
		defer func() { <-c.readLock }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	began := time.Now()
	if began.Before(c.expires) {
		return c.last, nil
	}

	survey, err := c.reader.Survey(ctx, core.SurveyQuery{})
	if err != nil {
		return nil, err
	}
	cluster := health.NewCluster(survey)
	if err := c.reader.Complete(ctx, cluster); err != nil {
		return nil, err
	}
	c.last = &collector.Snapshot{Cluster: cluster, Found: cluster.Problems(), Healths: cluster.JobHealths(), Began: began}
	c.expires = time.Now().Add(clusterwatch.ReuseTime(time.Since(began)))
	return c.last, nil
}
