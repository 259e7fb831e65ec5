package admintype

import (
	"time"

	"github.com/belfry-io/belfry/core/storetype"
)

// An Item is one unit of a dump: a record with its history, or a part of the incident log.
type Item struct {
	Record  storetype.Record  // Version is not used; Key is empty for a part of the incident log
	History []storetype.Entry // oldest first
}

// LoadOptions configures a restore.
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
	// first declared there after that time; see core.Scheduler.Sync.
	Taken time.Time
}

// Loaded is the result of a restore.
type Loaded struct {
	Jobs int `json:"jobs"` // jobs and tasks in the dump
	Kept int `json:"kept"` // those that the store already had; see [LoadOptions.Merge]

	// Omitted describes the holds, cordons and tokens of the dump that the store lacks after a
	// merge, one per line. Without a merge, it describes the tokens and calendars whose names the
	// store already used.
	Omitted string `json:"omitted,omitempty"`

	Gaps *LoadGaps `json:"gaps,omitempty"` // nil if there are none
}

// LoadGaps lists the work that a restore has not brought back. Both lists are sorted by job ID.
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
