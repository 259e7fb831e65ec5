package migrate

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Host provides one store, and the features that a transfer does not implement itself.
type Host interface {
	// Client returns the client of the store.
	Client() *storeio.Client

	// Authorize returns an error unless ctx may administer the store.
	Authorize(ctx context.Context) error

	// Connect makes the client's clock follow the store's time, and returns the store's epoch.
	Connect(ctx context.Context) (epoch string, err error)

	// Space reports how full the store is.
	Space(ctx context.Context) (Space, error)

	// Audit adds an entry about the whole store to its audit log.
	Audit(ctx context.Context, did, detail string) error

	// RefreshCalendar copies the dates of a stored calendar into the jobs that use it.
	RefreshCalendar(ctx context.Context, name string) error

	// ValidToken reports whether a record holds a token that is valid at the given time.
	ValidToken(token *storetype.Record, now time.Time) bool
}
