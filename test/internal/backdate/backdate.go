// Package backdate writes jobs as if they had been written two hours ago.
//
// A new job normally has no fire times before the moment at which it is stored, so a slow write
// would shorten its schedule. A backdated job begins at its NotBefore time however long the write
// takes, and may already be overdue.
package backdate

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Client returns a client of the store whose clock is two hours slow. Do not run it as a pod.
func Client(store core.Store) (*core.Scheduler, error) {
	return core.New(pastStore{store}, &core.Options{Now: past})
}

func past() time.Time { return time.Now().Add(-2 * time.Hour) }

// A pastStore reports the same slow clock, because a client prefers the store's time to its own.
type pastStore struct{ core.Store }

// Apply calls the store and replaces the time in the response.
func (s pastStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := s.Store.Apply(ctx, ops)
	a.Now = past()
	return a, err
}
