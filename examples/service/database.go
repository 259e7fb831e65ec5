package main

import (
	"context"
	"time"
)

// A Database holds the application's own data. belfry stores none of it.
type Database interface {
	// Events returns the matching events in order of ID.
	Events(ctx context.Context, q EventQuery) ([]Event, error)

	// Purge deletes old events.
	Purge(ctx context.Context, before time.Time) error
}

// An Event is one line of a digest. Later events have higher IDs.
type Event struct {
	ID   int64
	Text string
}

// An EventQuery selects a user's events that happened after Since and no later than Until.
type EventQuery struct {
	User         string
	Since, Until time.Time
	AfterID      int64
	Limit        int
}

// demoDatabase replaces a real database. Every user has one event at each full hour of the last week.
type demoDatabase struct{}

// Events implements Database.
func (demoDatabase) Events(_ context.Context, q EventQuery) ([]Event, error) {
	var events []Event
	for at := q.Until.Truncate(time.Hour).AddDate(0, 0, -7); !at.After(q.Until) && len(events) < q.Limit; at = at.Add(time.Hour) {
		if at.After(q.Since) && at.Unix() > q.AfterID {
			events = append(events, Event{ID: at.Unix(), Text: at.Format(time.RFC3339)})
		}
	}
	return events, nil
}

// Purge implements Database.
func (demoDatabase) Purge(context.Context, time.Time) error { return nil }
