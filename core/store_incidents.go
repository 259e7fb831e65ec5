package core

import "context"

// An IncidentRewriter is a Store that can change its incident log, which [EraseTasks] needs.
//
// RewriteIncidents replaces the Data of the incidents that have the Key, Time and Slot of one of the
// entries, and changes nothing else. The engine passes at most 64 entries, and may repeat a call.
type IncidentRewriter interface {
	RewriteIncidents(ctx context.Context, entries []Entry) error
}
