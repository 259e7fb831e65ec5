package pod_test

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

var errUnreachable = errors.New("no route to host")

// connect returns a connection to the cluster's store that applies the rules.
func connect(c *clustertest.Cluster, rules ...faultstore.Rule) core.Store {
	return faultstore.Wrap(c.Store.Connect(), rules...)
}

// refuse makes the methods fail while down is set.
func refuse(methods faultstore.Method, down *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: methods, While: down, Refuse: errUnreachable}
}

// disconnect cuts a pod off from its records and its sessions while cut is set.
func disconnect(cut *atomic.Bool) faultstore.Rule {
	return refuse(faultstore.Requests&^(faultstore.List|faultstore.Log), cut)
}

// refuseWrites rejects writes of records while down is set, but not probes and heartbeats. A Redis
// Cluster behaves in this way when one of its primaries is down.
func refuseWrites(down *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Apply, While: down, If: faultstore.HasOps, Refuse: errUnreachable}
}

// refuseReads rejects reads of the records with a key prefix while down is set.
func refuseReads(prefix string, down *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Get, While: down, If: faultstore.KeyPrefix(prefix), Refuse: errUnreachable}
}

// slowWrites adds a delay to each batch, half of it before the commit and half after.
func slowWrites(takes time.Duration) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Apply, Delay: takes / 2, ReplyDelay: takes / 2}
}

// noWatch never subscribes, so the pod learns neither of changes nor of gaps in the notifications.
// The Store contract allows this.
var noWatch = faultstore.Rule{Methods: faultstore.Watch, Before: func(call *faultstore.Call) { <-call.Ctx.Done() }}

// readCounts counts a pod's reads.
type readCounts struct {
	keys    atomic.Int64 // that Get was asked for
	dues    atomic.Int64 // calls of Due
	pages   atomic.Int64 // calls of Due that returned entries
	entries atomic.Int64 // that Due returned
}

// countReads wraps a store. It hides [core.DueCounter], so that the limits of the tests also hold
// for a store that has to read entries in order to count them.
func countReads(store core.Store) (core.Store, *readCounts) {
	n := new(readCounts)
	return faultstore.Wrap(faultstore.Bare(store),
		faultstore.Rule{Methods: faultstore.Get, Before: func(call *faultstore.Call) { n.keys.Add(int64(len(call.Keys))) }},
		faultstore.Rule{Methods: faultstore.Due, Count: &n.dues, After: func(call *faultstore.Call) {
			n.pages.Add(int64(min(len(call.Records), 1)))
			n.entries.Add(int64(len(call.Records)))
		}}), n
}
