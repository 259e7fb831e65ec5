package collector

import (
	"context"
	"math"
	"time"

	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/health"
)

// A Snapshot is an immutable reading of the cluster.
type Snapshot struct {
	*health.Cluster

	Found   []health.Problem // the result of Problems
	Healths []health.Health  // the result of JobHealths
	Began   time.Time        // local time at which Now was read
}

// A source supplies the cluster-wide gauges.
type source struct {
	reader   *clusterwatch.Reader
	snapshot func(context.Context) (*Snapshot, error)
}

// Connect makes the collector report the cluster that snapshot reads, unless it is connected already.
func (m *Collector) Connect(reader *clusterwatch.Reader, snapshot func(context.Context) (*Snapshot, error)) {
	m.source.CompareAndSwap(nil, &source{reader, snapshot})
}

// censusAge returns the age of the job counts in seconds.
func (x *Snapshot) censusAge() float64 {
	switch {
	case x.Survey.Census == nil:
		return 0
	case x.Survey.Census.Counted.IsZero():
		return math.Inf(1)
	}
	return x.Now.Sub(x.Survey.Census.Counted).Seconds()
}
