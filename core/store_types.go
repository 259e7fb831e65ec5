package core

import (
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Record is the value that a store holds under a key. See [storetype.Record].
type Record = storetype.Record

// An Op is a conditional write (compare-and-set) of one record. See [storetype.Op].
type Op = storetype.Op

// A Result is the result of one Op. See [storetype.Result].
type Result = storetype.Result

// Applied is the response to a call of Apply. See [storetype.Applied].
type Applied = storetype.Applied

// A GetQuery lists the records to read. See [storetype.GetQuery].
type GetQuery = storetype.GetQuery

// A DueQuery selects records from the given queue and stripes. See [storetype.DueQuery].
type DueQuery = storetype.DueQuery

// A ListQuery selects records by key. See [storetype.ListQuery].
type ListQuery = storetype.ListQuery

// An Entry is an item in a record's history. See [storetype.Entry].
type Entry = storetype.Entry

// A LogQuery selects history entries. See [storetype.LogQuery].
type LogQuery = storetype.LogQuery

// A Change notifies a watcher that a record has changed. See [storetype.Change].
type Change = storetype.Change

// A Session is a lease that shows that a pod is alive. See [storetype.Session].
type Session = storetype.Session

// A SpaceReporter is a Store that can report how full it is. See [storetype.SpaceReporter].
type SpaceReporter = storetype.SpaceReporter

// Space describes how full a store is. See [storetype.Space].
type Space = storetype.Space

// SpaceCost describes how much space records take in a store. See [storetype.SpaceCost].
type SpaceCost = storetype.SpaceCost

// A MigrationPlan is the result of the function Migrate of package transfer. See [admintype.MigrationPlan].
type MigrationPlan = admintype.MigrationPlan

// MigrateOptions configures the function Migrate of package transfer. See [admintype.MigrateOptions].
type MigrateOptions = admintype.MigrateOptions

// Limits of the Store contract.
const (
	MaxBatch   = storetype.MaxBatch   // 1,000 operations in one Apply, keys in one Get
	MaxKey     = storetype.MaxKey     // 512 bytes
	MaxSpec    = storetype.MaxSpec    // 1,048,576 bytes
	MaxState   = storetype.MaxState   // 65,536 bytes
	MaxEntry   = storetype.MaxEntry   // 32,768 bytes of one history entry
	MaxEntries = storetype.MaxEntries // 64 history entries in one Op
	MaxSlots   = storetype.MaxSlots   // 200 slots in the ring buffer of a record's history
	MaxPage    = storetype.MaxPage    // 10,000 items per page
)

// Limits of the Locker contract.
const (
	MaxSessionID = storetype.MaxSessionID // 64 letters and digits
	MaxInfo      = storetype.MaxInfo      // 16,384 bytes
)

// DefaultStripes is the number of stripes (shards of the due index) in a new store. The actual
// number is recorded in the store's metadata record. It is the same for all pods and never changes.
const DefaultStripes = keyspace.DefaultStripes // 64

// StripeOf returns the stripe (the shard of the due index) to which a key belongs. The result is in
// the range 0 to n-1. StripeOf computes the FNV-1a hash of the key, mixes the bits, and takes the
// result modulo n. Stored data depends on this algorithm, so it must never change.
func StripeOf(key string, n int) int { return keyspace.StripeOf(key, n) }
