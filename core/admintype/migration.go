package admintype

import "time"

// Values of [Migration.Role].
const (
	MigrationStandby = "standby" // the store waits for a migration or a restore; see core.Options.Standby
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

// MigrateOptions configures transfer.Migrate.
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
