// Package operation lists what a client can do through the HTTP API, and the role that it needs.
//
// Each REST route and each RPC method names an operation instead of a role, so that both protocols
// require the same role for the same work. The Scheduler checks the scope.
package operation

import "github.com/belfry-io/belfry/core"

// An Operation is a kind of request, independent of its protocol. Its number is never stored or sent.
type Operation int

// The operations start at 1, so that a route or method that names no operation is denied.
const (
	ReadJobs      Operation = iota + 1 // read jobs, their timeline and the fire times of a schedule
	ReadRuns                           // read outcomes, output and explanations
	ReadTasks                          // list and count tasks
	ReadCalendars                      // read calendars
	ReadCluster                        // read the overview, events, pods, groups, locks, holds and cordons
	ReadStore                          // read the store's clock, health and migration status
	ReadAudit                          // read the audit log
	ReadArchive                        // read archived logs and outcomes
	ReadOpenAPI                        // read the OpenAPI document

	PauseJob      // pause or resume a job
	SkipFireTimes // skip fire times, or cancel the skips
	RunJob        // run a job now
	CancelRun     // cancel a run
	Backfill      // start or stop backfills
	ControlTask   // reschedule, retry or cancel a task

	EditJobs       // create, change or roll back jobs
	DeleteJobs     // delete jobs
	RunWithPayload // run a job now with a different payload
	EnqueueTask    // create a task
	EditCalendars  // create, replace or delete calendars

	ManageTokens // list, create or revoke tokens
	HoldStarts   // start or end a hold
	CordonPod    // cordon or uncordon a pod
)

var roles = map[Operation]core.Role{
	ReadJobs:      core.RoleViewer,
	ReadRuns:      core.RoleViewer,
	ReadTasks:     core.RoleViewer,
	ReadCalendars: core.RoleViewer,
	ReadCluster:   core.RoleViewer,
	ReadStore:     core.RoleViewer,
	ReadAudit:     core.RoleViewer,
	ReadArchive:   core.RoleViewer,
	ReadOpenAPI:   core.RoleViewer,

	PauseJob:      core.RoleOperator,
	SkipFireTimes: core.RoleOperator,
	RunJob:        core.RoleOperator,
	CancelRun:     core.RoleOperator,
	Backfill:      core.RoleOperator,
	ControlTask:   core.RoleOperator,

	EditJobs:       core.RoleEditor,
	DeleteJobs:     core.RoleEditor,
	RunWithPayload: core.RoleEditor,
	EnqueueTask:    core.RoleEditor,
	EditCalendars:  core.RoleEditor,

	ManageTokens: core.RoleAdmin,
	HoldStarts:   core.RoleAdmin,
	CordonPod:    core.RoleAdmin,
}

// Role returns the lowest role that may perform the operation. For an unknown operation it returns
// the zero role, which the caller must deny to everyone.
func (o Operation) Role() core.Role { return roles[o] }
