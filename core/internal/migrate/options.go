package migrate

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/storetype"
)

// Options configures [Run]. Package core documents the fields of the types in this file.
type Options struct {
	SourceName, TargetName string
	AllowUnserved          bool
	AssumeDead             bool
	Confirm                func(*Plan) error
	Progress               func(*meta.Move)
}

// A Plan is the result of the checks before a migration.
type Plan struct {
	Action     string
	Jobs       int
	Bytes      int64
	SourcePods int
	TargetPods int
	Problems   []string
	Warnings   []string
}

// Values of [Plan.Action].
const (
	ActionStart   = "start"
	ActionResume  = "resume"
	ActionReverse = "reverse"
	ActionNothing = "nothing"
)

// An Item is one unit of a dump: a record with its history, or a part of the incident log.
type Item struct {
	Record  storetype.Record
	History []storetype.Entry
}

// LoadOptions configures [Restore].
type LoadOptions struct {
	Name      string
	Total     int
	Merge     bool
	RunMissed bool
	OldTime   time.Time
	Taken     time.Time
}

// Loaded is the result of [Restore].
type Loaded struct {
	Jobs      int
	Kept      int
	Omitted   string
	Skipped   []SkippedRange
	Restarted []string
}

// A SkippedRange is a series of fire times of one job that a restore has skipped.
type SkippedRange struct {
	Job   string
	First time.Time
	Last  time.Time
	Count int
}

// Space describes how full a store is.
type Space struct {
	Used  int64
	Limit int64
	Low   bool
	Cost  SpaceCost
}
