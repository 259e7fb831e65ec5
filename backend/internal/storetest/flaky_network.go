package storetest

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

var errCut = errors.New("the network is cut")

// A flakyNetwork lies between one process and its store.
type flakyNetwork struct {
	cut atomic.Bool

	mu     sync.Mutex
	random *rand.Rand
	closed bool
	late   sync.WaitGroup // writes that arrive after their sender has given up
}

func newFlakyNetwork(seed uint64) *flakyNetwork {
	return &flakyNetwork{random: rand.New(rand.NewPCG(seed, 0))} //nolint:gosec // a seeded test
}

func (n *flakyNetwork) connect(store core.Store) core.Store {
	const writes = faultstore.Apply | faultstore.SessionWrites
	arriveLate := func(c *faultstore.Call) {
		n.applyLater(context.WithoutCancel(c.Ctx), store, slices.Clone(c.Ops))
	}
	return faultstore.Wrap(faultstore.Bare(store),
		faultstore.Rule{Methods: faultstore.Requests | faultstore.Notify, While: &n.cut, Refuse: errCut},
		faultstore.Rule{Methods: faultstore.Notify, If: n.oneIn(10), LoseRequest: true},
		faultstore.Rule{Methods: faultstore.Apply, If: n.oneIn(30), Before: arriveLate, LoseRequest: true},
		faultstore.Rule{Methods: writes, If: n.oneIn(30), LoseRequest: true},
		faultstore.Rule{Methods: writes, If: n.oneIn(30), LoseReply: true},
		faultstore.Rule{Methods: faultstore.Requests, If: n.oneIn(100), Delay: lockTTL / 2},
		faultstore.Rule{Methods: faultstore.Requests, If: n.oneIn(100), ReplyDelay: 3 * lockTTL / 2},
	)
}

func (n *flakyNetwork) oneIn(calls int) func(*faultstore.Call) bool {
	return func(*faultstore.Call) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.random.IntN(calls) == 0
	}
}

func (n *flakyNetwork) applyLater(ctx context.Context, store core.Store, ops []core.Op) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return
	}
	delay := upTo(n.random, 2*time.Second)
	n.late.Go(func() {
		ctxtime.Sleep(ctx, delay)
		_, _ = store.Apply(ctx, ops) // nobody waits for the reply
	})
}

// close cuts the network for good, and waits for the writes that are still on their way.
func (n *flakyNetwork) close() {
	n.cut.Store(true)
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.late.Wait()
}
