package core

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/migrate"
)

// Values of [Migration.Role].
const (
	MigrationStandby = "standby" // the store waits for a migration or a restore; see [Options.Standby]
	MigrationTarget  = "target"  // jobs are moving into the store
	MigrationSource  = "source"  // jobs are moving or have moved out of the store
	MigrationRestore = "restore" // a backup is being restored into the store
)

// A Migration describes a store's part in a migration between two stores, or in a restore.
type Migration struct {
	Role     string    `json:"role"`
	Peer     string    `json:"peer,omitempty"` // name of the other store or of the backup
	Started  time.Time `json:"started"`
	Updated  time.Time `json:"updated,omitzero"`  // when the migrating process last reported progress
	Finished time.Time `json:"finished,omitzero"` // zero until all jobs have moved
	Reverses bool      `json:"reverses,omitzero"` // the migration reverses an unfinished one

	Moved   int      `json:"moved"`             // jobs and tasks that have moved
	Total   int      `json:"total"`             // jobs and tasks at the start
	Waiting []string `json:"waiting,omitempty"` // the first few runs and locks that must end first

	// Silent is set if the migration waits for runs or locks while no pod of the source sends
	// heartbeats. See [MigrateOptions.AssumeDead].
	Silent bool `json:"silent,omitempty"`
}

// Migration returns the store's migration status. It returns nil for a store in normal operation,
// which includes a store that has received all of its jobs.
func (s *Scheduler) Migration(ctx context.Context) (*Migration, error) {
	move, err := s.client.CurrentMove(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the migration status: %w", err)
	}
	return migrationOf(move), nil
}

// migrationOf returns the public form of a move, or nil for a store in normal operation.
func migrationOf(m *meta.Move) *Migration {
	if m.HasAllJobs() {
		return nil
	}
	return &Migration{
		Role:     m.Role,
		Peer:     m.Peer,
		Started:  m.ID.Time(),
		Updated:  m.Updated.Time(),
		Finished: m.Finished.Time(),
		Reverses: m.Reverses,
		Moved:    m.Moved,
		Total:    m.Total,
		Waiting:  slices.Clone(m.Waiting),
		Silent:   m.Silent,
	}
}

// MigrateOptions configures [Scheduler.MigrateTo].
type MigrateOptions struct {
	// SourceName and TargetName identify the stores in messages. They are saved in the stores, so
	// they must not contain passwords.
	SourceName, TargetName string

	// AllowUnserved starts the migration even if no pod of the target can run some of the jobs.
	AllowUnserved bool

	// AssumeDead treats a pod of the source as dead after a session TTL without heartbeats, even if
	// all pods are silent. By default, the migration then waits for their runs and locks, because the
	// pods may only have lost their connection. Set it only if their processes have ended, or their
	// runs may start a second time.
	AssumeDead bool

	// Confirm is called once the checks have passed. If it returns an error, MigrateTo changes
	// nothing and returns that error.
	Confirm func(*MigrationPlan) error

	// Progress is called about twice a second.
	Progress func(*Migration)
}

// Values of [MigrationPlan.Action].
const (
	MigrateStart   = "start"   // a new migration begins
	MigrateResume  = "resume"  // an interrupted migration continues
	MigrateReverse = "reverse" // an unfinished migration is reversed
	MigrateNothing = "nothing" // all jobs have already moved
)

// A MigrationPlan is the result of the checks before a migration.
type MigrationPlan struct {
	Action     string   `json:"action"`
	Jobs       int      `json:"jobs"`            // jobs and tasks that have to move
	Bytes      int64    `json:"bytes,omitempty"` // estimated space that they need in the target; 0 if it reports no limit
	SourcePods int      `json:"source_pods"`
	TargetPods int      `json:"target_pods"`
	Problems   []string `json:"problems,omitempty"` // each prevents the migration, and ends with its remedy
	Warnings   []string `json:"warnings,omitempty"`
}

// MigrateTo moves everything in the store of s to the store of target, while the pods of both
// stores keep running. Each fire time is claimed in only one of the stores. A job moves when none
// of its runs is in progress, so MigrateTo waits for long runs and for held locks. If all pods
// of s have crashed, set [MigrateOptions.AssumeDead]. Holds and cordons move too, and the plan's
// warnings name them.
//
// MigrateTo first checks both stores. If a check fails, it changes nothing and returns the plan
// together with an error that wraps [ErrRefused].
//
// MigrateTo can be interrupted at any point and called again. To reverse a finished or unfinished
// migration, call it with the stores swapped. Afterwards, writes to the old store return
// [ErrMigrated].
//
// If the target runs out of space, MigrateTo returns [ErrFull], and the jobs that have not arrived
// stay in the store of s. Reversing that migration needs no free space in the full store.
func (s *Scheduler) MigrateTo(ctx context.Context, target *Scheduler, o MigrateOptions) (*MigrationPlan, error) {
	opts := migrate.Options{SourceName: o.SourceName, TargetName: o.TargetName, AllowUnserved: o.AllowUnserved, AssumeDead: o.AssumeDead}
	if o.Confirm != nil {
		opts.Confirm = func(plan *migrate.Plan) error { return o.Confirm((*MigrationPlan)(plan)) }
	}
	if o.Progress != nil {
		opts.Progress = func(move *meta.Move) { o.Progress(migrationOf(move)) }
	}
	plan, err := migrate.Run(ctx, migrationHost{s}, migrationHost{target}, opts)
	return (*MigrationPlan)(plan), err
}

// AbandonMigration makes the store work on its own. Use it if the other store of a migration is
// lost, if a restore cannot be completed, or to end [Options.Standby].
//
// A store that was receiving jobs continues with the jobs that it has. A source takes back the jobs
// that it has handed over, as they were at that moment, and skips the fire times that have passed
// since. Tasks, retries and other runs that were waiting at that moment run again, unless they must
// start at most once. While an unfinished migration is being reversed, its original source also
// takes back its jobs. Stop the pods of the other store first, or those jobs will run in both
// stores.
//
// Tokens that were revoked only in the other store are valid again, so check [Scheduler.Tokens].
//
// AbandonMigration returns the number of jobs that it took back. It returns [ErrNotFound] if the
// store is in normal operation. It can be repeated after an interruption.
func (s *Scheduler) AbandonMigration(ctx context.Context) (jobs int, err error) {
	return migrate.Abandon(ctx, migrationHost{s})
}
