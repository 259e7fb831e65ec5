package request

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// Env returns the name of the responding server and the environment for a client's state
// transition. The environment has the store's time and no capacity to claim runs.
func (c *Client) Env(ctx context.Context) (server string, env step.Env, err error) {
	stamp, err := c.client.Ping(ctx)
	if err != nil {
		return "", step.Env{}, err
	}
	env, err = c.envAt(ctx, stamp)
	return stamp.Server, env, err
}

// RecentEnv is like [Client.Env], but needs no call of the store after a recent response.
func (c *Client) RecentEnv(ctx context.Context) (server string, env step.Env, err error) {
	stamp := c.client.RecentStamp()
	if epoch := c.Epoch(); stamp == nil || epoch != "" && epoch != stamp.Epoch {
		return c.Env(ctx)
	}
	env, err = c.envAt(ctx, stamp)
	return stamp.Server, env, err
}

// envAt returns a client's environment for the server and epoch in stamp.
func (c *Client) envAt(ctx context.Context, stamp *storeio.Stamp) (step.Env, error) {
	if !stamp.HasClock && c.Pod.Load() == nil {
		if err := c.podClocks.Poll(ctx, c.store, c.clock); err != nil {
			return step.Env{}, err
		}
	}
	settings, err := c.client.SettingsWithin(ctx, storeio.MoveRecheck)
	if err != nil {
		return step.Env{}, err
	}
	t := c.clock.StoreTime()
	return step.Env{
		Now:       t,
		Since:     t, // a client cannot know how long the store was unreachable
		TTL:       clock.FromDuration(step.MaxSessionTTL),
		Epoch:     stamp.Epoch,
		Alive:     func(string) step.Liveness { return step.Unknown },
		Held:      func(string) bool { return false },
		NextClaim: func() string { return "" },
		Actor:     authz.ActorOf(ctx),
		Move:      settings.Move,
	}, nil
}

// Liveness reads the sessions and returns a function that reports their liveness. An unknown
// session counts as alive, because a client never declares a pod dead.
func (c *Client) Liveness(ctx context.Context) (func(string) step.Liveness, error) {
	all, err := c.store.Sessions(ctx)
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
