package clustertest

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// HighLatency delays each call of Apply, Get and Due by a whole round trip before it is sent.
func HighLatency(store core.Store, roundTrip time.Duration) core.Store {
	return faultstore.Wrap(store, faultstore.Rule{Methods: faultstore.Apply | faultstore.Get | faultstore.Due, Delay: roundTrip})
}

// Network delays requests, replies and change notifications like a network. Due takes two round
// trips, as on Redis and etcd.
func Network(store core.Store, oneWay time.Duration) core.Store {
	return faultstore.Wrap(store,
		faultstore.Rule{Methods: faultstore.Apply | faultstore.Get, Delay: oneWay, ReplyDelay: oneWay},
		faultstore.Rule{Methods: faultstore.Due, Delay: oneWay, ReplyDelay: 3 * oneWay},
		faultstore.Rule{Methods: faultstore.Notify, Delay: oneWay})
}

// Distant delays each call of Apply and Get by 10 ms, and then applies the rules. A write reaches
// the store even if its context ends during the delay.
func Distant(store core.Store, rules ...faultstore.Rule) core.Store {
	return faultstore.Wrap(store, slices.Concat([]faultstore.Rule{
		{Methods: faultstore.Apply | faultstore.Get, Delay: 10 * time.Millisecond},
		{Methods: faultstore.Apply, Before: func(c *faultstore.Call) { c.Ctx = context.WithoutCancel(c.Ctx) }},
	}, rules)...)
}

// LoseReplies returns a rule that applies writes, but loses their replies while lose is set.
func LoseReplies(lose *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Apply, While: lose, If: faultstore.HasOps, LoseReply: true}
}
