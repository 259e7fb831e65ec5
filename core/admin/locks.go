package admin

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// LockInfo describes a held lock.
type LockInfo struct {
	Name    string    `json:"name"`
	Pod     string    `json:"pod,omitempty"`
	Session string    `json:"session"` // empty if the holder is not a pod
	Token   uint64    `json:"token"`
	Since   time.Time `json:"since"`
}

// Locks returns the locks that are currently held, sorted by name. A lock whose holder is dead
// counts as free and is omitted.
func (c *Client) Locks(ctx context.Context) ([]LockInfo, error) {
	liveness, err := c.requests.Liveness(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the sessions to find the lock holders: %w", err)
	}
	now, err := c.Now(ctx)
	if err != nil {
		return nil, err
	}
	var locks []LockInfo
	for recs, err := range storeio.ListPages(ctx, c.store.List, core.ListQuery{Prefix: keyspace.LockPrefix, Limit: storeio.PageSize}) {
		if err != nil {
			return nil, fmt.Errorf("cannot list the locks: %w", err)
		}
		for i := range recs {
			lock, err := records.DecodeLock(recs[i].State)
			if err != nil {
				return nil, fmt.Errorf("cannot read lock record %s: %w", recs[i].Key, err)
			}
			name := strings.TrimPrefix(recs[i].Key, keyspace.LockPrefix)
			session := step.ClaimOwner(lock.Claim)
			free := lock.Claim == "" || liveness(session) == step.Dead
			if lock.Lease != 0 {
				session = ""
				free = !lock.LeaseMayLast(clock.FromTime(now))
			}
			if free || !authz.Of(ctx).AllowsName(admintype.RoleViewer, name) {
				continue
			}
			locks = append(locks, LockInfo{
				Name:    name,
				Pod:     lock.Pod,
				Session: session,
				Token:   lock.Token,
				Since:   lock.Since.Time(),
			})
		}
	}
	return locks, nil
}
