package core

import (
	"context"
	"iter"
	"time"

	"github.com/belfry-io/belfry/core/internal/migrate"
)

// An Item is one unit of a dump: a record with its history, or a part of the incident log.
type Item struct {
	Record  Record  // Version is not used; Key is empty for a part of the incident log
	History []Entry // oldest first
}

// IsJob reports whether the item is a job or a task that has not been deleted.
func (it *Item) IsJob() bool { return migrate.HoldsJob(&it.Record) }

// Dump returns an iterator over everything durable in the store, for [Scheduler.Load]. Package
// transfer writes a dump to a file. The iteration stops after the first error.
//
// Pods may keep running. Each record is consistent in itself, but different records are read at
// different times. Dump returns [ErrMigrating] or [ErrMigrated] if some jobs may be in another
// store.
func (s *Scheduler) Dump(ctx context.Context) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		if err := migrate.Dump(ctx, migrationHost{s}, func(it migrate.Item) bool { return yield(Item(it), nil) }); err != nil {
			yield(Item{}, err)
		}
	}
}

// LoadOptions configures [Scheduler.Load].
type LoadOptions struct {
	// Name identifies the dump. An interrupted Load continues if it is repeated with the same Name.
	Name string

	// Total is the number of jobs in the dump, for [Migration.Total].
	Total int

	// Merge allows a store that already has jobs. Those jobs stay unchanged, and Load adds the
	// others. It adds no holds, cordons or tokens, because they may have ended or been revoked
	// since the dump.
	Merge bool

	// RunMissed leaves the fire times that have passed since the dump to each job's misfire policy.
	// By default they are recorded as skipped, because they may have run already.
	RunMissed bool

	// OldTime is the current time on the clock of the dumped store, as far as it is known. New
	// fencing tokens will exceed those that the dumped store has issued until then.
	OldTime time.Time

	// Taken is when the dump began. If it is set, Load accepts a store with jobs from sets that were
	// first declared there after that time; see [Scheduler.Sync].
	Taken time.Time
}

// Loaded is the result of [Scheduler.Load].
type Loaded struct {
	Jobs int `json:"jobs"` // jobs and tasks in the dump
	Kept int `json:"kept"` // those that the store already had; see [LoadOptions.Merge]

	// Omitted describes the holds, cordons and tokens of the dump that the store lacks after a
	// merge, one per line. Without a merge, it describes the tokens and calendars whose names the
	// store already used.
	Omitted string `json:"omitted,omitempty"`

	Gaps *LoadGaps `json:"gaps,omitempty"` // nil if there are none
}

// LoadGaps lists the work that [Scheduler.Load] has not brought back. Both lists are sorted by job ID.
type LoadGaps struct {
	// Skipped holds the fire times that will not run. See [LoadOptions.RunMissed].
	Skipped []SkippedRange `json:"skipped,omitempty"`

	// Restarted holds the declared jobs that had already fired in the store. They get the dumped
	// pause, but not the dumped history, counts, checkpoint or waiting runs.
	Restarted []string `json:"restarted,omitempty"`
}

// A SkippedRange is a series of consecutive fire times of one job or task.
type SkippedRange struct {
	Job   string    `json:"job"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	Count int       `json:"count"`
}

// Load writes the items of a [Scheduler.Dump] to the store. Jobs can run as soon as they are
// written, so the caller must verify the items first. Package transfer does that for a backup file.
//
// Load returns [ErrExists] if the store already has jobs, unless o.Merge is set. The notifier's
// jobs, the jobs of a standby and those that [LoadOptions.Taken] describes do not count.
//
// A run that was in progress during the dump is handled as if its pod had died. Locks and group
// slots are free. Unless o.Merge is set, tokens that were revoked after the dump become valid again,
// so check [Scheduler.Tokens].
func (s *Scheduler) Load(ctx context.Context, items iter.Seq2[Item, error], o LoadOptions) (Loaded, error) {
	converted := func(yield func(migrate.Item, error) bool) {
		items(func(it Item, err error) bool { return yield(migrate.Item(it), err) })
	}
	loaded, err := migrate.Restore(ctx, migrationHost{s}, converted, migrate.LoadOptions(o))
	return Loaded{Jobs: loaded.Jobs, Kept: loaded.Kept, Omitted: loaded.Omitted, Gaps: gapsOf(&loaded)}, err
}

func gapsOf(loaded *migrate.Loaded) *LoadGaps {
	if len(loaded.Skipped)+len(loaded.Restarted) == 0 {
		return nil
	}
	skipped := convertAll(loaded.Skipped, func(r migrate.SkippedRange) SkippedRange { return SkippedRange(r) })
	return &LoadGaps{Skipped: skipped, Restarted: loaded.Restarted}
}
