package storeio

import (
	"context"

	"github.com/belfry-io/belfry/core/storetype"
)

// A Store is the part of core.Store that the engine calls. Package core states the contract.
type Store interface { //nolint:interfacebloat // core.Store with its embedded Locker
	Apply(ctx context.Context, ops []storetype.Op) (storetype.Applied, error)
	Get(ctx context.Context, q storetype.GetQuery) ([]storetype.Record, error)
	Due(ctx context.Context, q storetype.DueQuery) ([]storetype.Record, error)
	List(ctx context.Context, q storetype.ListQuery) ([]storetype.Record, error)
	Log(ctx context.Context, q storetype.LogQuery) ([]storetype.Entry, error)
	Watch(ctx context.Context, fn func(storetype.Change)) error
	OpenSession(ctx context.Context, s storetype.Session) (storetype.Session, error)
	RenewSession(ctx context.Context, s storetype.Session) (storetype.Session, error)
	EndSession(ctx context.Context, id string, heartbeat uint64) error
	Sessions(ctx context.Context) ([]storetype.Session, error)
}

// A rejoiner is a core.Rejoiner.
type rejoiner interface{ Rejoin() }
