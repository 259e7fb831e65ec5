package core

import (
	"context"
	"time"
)

// A transferHost provides one store, and the features that a transfer does not implement itself.
type transferHost interface {
	// Client returns the client of the store.
	Client() *storeCalls

	// Authorize returns an error unless ctx may administer the store.
	Authorize(ctx context.Context) error

	// Connect makes the client's clock follow the store's time, and returns the store's epoch.
	Connect(ctx context.Context) (epoch string, err error)

	// Space reports how full the store is.
	Space(ctx context.Context) (Space, error)

	// Audit adds an entry about the whole store to its audit log.
	Audit(ctx context.Context, did, detail string) error

	// RefreshCalendar copies the dates of a stored calendar into the jobs that use it.
	RefreshCalendar(ctx context.Context, calendar *Record) error

	// ValidToken reports whether a record holds a token that is valid at the given time.
	ValidToken(token *Record, now time.Time) bool
}
