package core

import "context"

// A Store holds versioned records and indexes them by due time. Store is the only interface that a
// backend must implement. A store knows nothing about jobs, schedules or retries; the engine makes
// all decisions and saves them with compare-and-set writes.
//
// The backend contract consists of the rules below and the comments on the methods and their types.
// Package backendtest has a case for every testable rule, and a backend is complete when it passes
// all of them.
//
// Keys are 1 to 512 bytes of UTF-8 and contain no NUL or newline. All other bytes are allowed in a
// key, and a backend must not treat any of them specially.
//
// Times are in UTC and are truncated to microseconds.
//
// Every write gives its key a version greater than any version that the key has ever had, even
// across deletion, re-creation, restart and failover. A simple counter could repeat a version if a
// failover loses acknowledged writes. If your store can lose writes in this way, compute the
// version as max(old version + 1, store time in microseconds).
//
// Every method returns promptly once its context is done, with an error that wraps the context's
// error. The exception is an Apply call that has already sent operations: it reports ErrUncertain
// in the result of each operation that it sent.
//
// After Close, every method returns [ErrClosed].
//
// A store sends each write only once. Automatic retries in client libraries must be disabled for
// Apply, because only the engine may resend a write.
//
// Get, Due, List, Log and Sessions may return stale data. However, a read must reflect every commit
// that is more than one second old. A read must also reflect every commit that this client has
// already observed. [Task.Ordered] and [jobtype.Job.EveryPod] rely on one more property: once a read has shown
// a commit, later reads reflect all commits and session changes that were acknowledged before that commit
// was sent. A store has it if it reads from a primary, or from a replica that applies commits in order.
//
// A page of results holds at most q.Limit items, and its total size is capped at about 4 MiB. Only
// an empty page marks the end of the results; a partly filled page does not.
//
// All methods are safe for concurrent use by multiple goroutines and multiple processes.
type Store interface {
	Locker

	// Apply applies a batch of up to 1,000 operations on distinct keys. Each operation is atomic,
	// but the batch is neither atomic nor ordered. A rejected operation does not affect the other
	// operations.
	//
	// On success, Apply returns one result per operation, in the order of the operations. If Apply
	// returns an error for the whole batch, none of the operations will ever take effect. A batch
	// that contains the same key twice is rejected as a whole with [ErrInvalid].
	//
	// Apply rejects the batch with [ErrEpoch] if this client can tell from earlier responses that
	// the store was emptied, restored or rolled back.
	//
	// After Apply returns, the caller may reuse an operation's memory, unless the operation's
	// result is [ErrUncertain].
	//
	// An empty batch is treated like any other: Apply either fails with [ErrEpoch] or sets the Now,
	// Epoch and Server fields of its response.
	Apply(ctx context.Context, ops []Op) (Applied, error)

	// Get returns one record per key, in the order of the keys. A record that does not exist has
	// Version 0.
	Get(ctx context.Context, q GetQuery) ([]Record, error)

	// Due returns the records that match q, ordered by due time and then by key, with their Spec
	// fields left empty. The cost of the query must not depend on the number of records outside the
	// requested range.
	Due(ctx context.Context, q DueQuery) ([]Record, error)

	// List returns the matching records in bytewise key order. If a matching record exists for the
	// whole duration of the call, the result includes it.
	List(ctx context.Context, q ListQuery) ([]Record, error)

	// Log returns the history of the record named by q.Key, starting with the newest entry. If
	// q.Key is empty, Log reads the incident log instead (see [storetype.Entry.Incident]).
	Log(ctx context.Context, q LogQuery) ([]Entry, error)

	// Watch calls fn for each change made by an Op whose Announce field is true. All calls to fn
	// come from the same goroutine. Watch returns nil when ctx is done. Notifications are only
	// hints: changes may be coalesced or missed, and missed changes are not replayed. Watch
	// reconnects automatically.
	//
	// Pods pass waiting tasks to each other by announcing the deletion of records that do not exist.
	// If a store does not report those, an idle pod needs a few seconds to help a full one.
	Watch(ctx context.Context, fn func(Change)) error

	// Close releases the resources that were acquired when the store was opened. Closing a store
	// does not end any session.
	Close() error
}

// A Checker is a Store that can check its server for settings that would violate the Store
// contract. The Check method reports every problem. In contrast, opening a store fails only for the
// worst settings: those that are certain to cause the loss of the pods' claims on runs.
type Checker interface {
	Check(ctx context.Context) ([]Finding, error)
}

// A DueCounter is a Store that can count entries of the due index without reading them. With it,
// [Scheduler.Queues] counts a backlog of any size.
//
// CountDue returns the number of records that Due would return for q over all pages. The engine
// passes all stripes, no AfterKey and no Limit. The cost must not grow in proportion to the result.
// A store that cannot count at present returns an error that matches [errors.ErrUnsupported].
type DueCounter interface {
	CountDue(ctx context.Context, q DueQuery) (int, error)
}

// An Adopter is a Store that can start a new epoch (a generation of the data). A new epoch lets an
// operator resume work after the store was emptied or rolled back. After one client calls Adopt,
// the other clients switch to the new epoch automatically. Each of those clients may receive one
// more [ErrEpoch] before it switches.
type Adopter interface {
	Adopt(ctx context.Context) (epoch string, err error)
}

// A Finding is a problem or a notable fact about a server's configuration.
type Finding struct {
	Severe  bool         // whether claims can be lost
	Setting string       // for example, "maxmemory-policy"
	Problem string       // for example, "allkeys-lru lets the server delete jobs"
	Remedy  string       // for example, "CONFIG SET maxmemory-policy noeviction"
	Topic   FindingTopic `json:",omitempty"`
}
