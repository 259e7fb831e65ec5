package transfer

import (
	"context"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// Migrate moves everything from one store to another, while the pods of both
// stores keep running. Each fire time is claimed in only one of the stores. A job moves when none
// of its runs is in progress, so Migrate waits for long runs and for held locks. If all pods
// of the source have crashed, set [admintype.MigrateOptions.AssumeDead]. Holds and cordons move too, and the plan's
// warnings name them.
//
// Migrate first checks both stores. If a check fails, it changes nothing and returns the plan
// together with an error that wraps [core.ErrRefused].
//
// Migrate can be interrupted at any point and called again. To reverse a finished or unfinished
// migration, call it with the stores swapped. Afterwards, writes to the old store return
// [core.ErrMigrated].
//
// If the target runs out of space, Migrate returns [core.ErrFull], and the jobs that have not arrived
// stay in the source. Reversing that migration needs no free space in the full store.
func Migrate(ctx context.Context, from, to core.Store, o core.MigrateOptions) (*admintype.MigrationPlan, error) {
	source, err := client(from)
	if err != nil {
		return nil, err
	}
	target, err := client(to)
	if err != nil {
		return nil, err
	}
	return source.Internals().Transfer.MigrateTo(ctx, target.Internals().Transfer, o)
}

// Abandon makes the store work on its own. Use it if the other store of a migration is
// lost, if a restore cannot be completed, or to end [core.Options.Standby].
//
// A store that was receiving jobs continues with the jobs that it has. A source takes back the jobs
// that it has handed over, as they were at that moment, and skips the fire times that have passed
// since. Tasks, retries and other runs that were waiting at that moment run again, unless they must
// start at most once. While an unfinished migration is being reversed, its original source also
// takes back its jobs. Stop the pods of the other store first, or those jobs will run in both
// stores.
//
// Tokens that were revoked only in the other store are valid again, so check [TokenWarning].
//
// Abandon returns the number of jobs that it took back. It returns [core.ErrNotFound] if the
// store is in normal operation. It can be repeated after an interruption.
func Abandon(ctx context.Context, store core.Store) (jobs int, err error) {
	s, err := client(store)
	if err != nil {
		return 0, err
	}
	return s.Internals().Transfer.Abandon(ctx)
}
