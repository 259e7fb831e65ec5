package core

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// Now returns the current time according to the backend's clock.
//
// If the backend has no clock, the result is the median of the pods' clocks. With an even number of
// pods, the earlier of the two middle values is used. If there is neither a backend clock nor a
// pod, the result is the local clock's time.
func (s *Scheduler) Now(ctx context.Context) (time.Time, error) {
	_, env, err := s.clientEnv(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot read the backend's clock: %w", err)
	}
	return env.Now.Time(), nil
}

// clientEnv returns the name of the responding server and the environment for a client's state
// transition. The environment has the store's time and no capacity to claim runs.
func (s *Scheduler) clientEnv(ctx context.Context) (server string, env step.Env, err error) {
	stamp, err := s.client.Ping(ctx)
	if err != nil {
		return "", step.Env{}, err
	}
	env, err = s.envAt(ctx, stamp)
	return stamp.Server, env, err
}

// envAt returns a client's environment for the server and epoch in stamp.
func (s *Scheduler) envAt(ctx context.Context, stamp *storeio.Stamp) (step.Env, error) {
	if !stamp.HasClock && s.pod.Load() == nil {
		if err := s.podClocks.Poll(ctx, s.store, s.clock); err != nil {
			return step.Env{}, err
		}
	}
	settings, err := s.client.SettingsWithin(ctx, storeio.MoveRecheck)
	if err != nil {
		return step.Env{}, err
	}
	t := s.clock.StoreTime()
	return step.Env{
		Now:       t,
		Since:     t, // a client cannot know how long the store was unreachable
		TTL:       clock.FromDuration(step.MaxSessionTTL),
		Epoch:     stamp.Epoch,
		Alive:     func(string) step.Liveness { return step.Unknown },
		Held:      func(string) bool { return false },
		NextClaim: func() string { return "" },
		Actor:     ActorOf(ctx),
		Move:      settings.Move,
	}, nil
}

// liveness reads the sessions and returns a function that reports their liveness. An unknown
// session counts as alive, because a client never declares a pod dead.
func (s *Scheduler) liveness(ctx context.Context) (func(string) step.Liveness, error) {
	all, err := s.store.Sessions(ctx)
	if err != nil {
		return nil, err
	}
	gone := map[string]bool{}
	for _, x := range all {
		gone[x.ID] = x.Ended
	}
	return func(id string) step.Liveness {
		if gone[id] {
			return step.Dead
		}
		return step.Alive
	}, nil
}
