// Package operation lists what a client can do through the HTTP API, and the role that it needs.
//
// Each REST route and each RPC method names an operation instead of a role, so that both protocols
// require the same role for the same work. The Scheduler checks the scope.
package operation

import "github.com/belfry-io/belfry/core/admintype"

// An Operation is a kind of request, independent of its protocol. Its number is never stored or sent.
type Operation int

// The operations start at 1, so that a route or method that names no operation is denied.
const (
	ReadJobs      Operation = iota + 1 // read jobs, their timeline and the fire times of a schedule
	ReadRuns                           // read outcomes, output and explanations
	ReadTasks                          // list and count tasks, wait for them, and read the backlogs of queues and groups
	ReadCalendars                      // read calendars
	ReadUser                           // read the client's own name and permissions
	ReadCluster                        // read the overview, events, pods, groups, locks, holds and cordons
	ReadStore                          // read the store's clock, health and migration status
	ReadAudit                          // read the audit log
	ReadArchive                        // read archived logs and outcomes
	ReadOpenAPI                        // read the OpenAPI document
	PreviewJobs                        // compare definitions with the stored jobs

	PauseJob      // pause or resume a job
	SkipFireTimes // skip fire times, or cancel the skips
	RunJob        // run a job now
	CancelRun     // cancel a run
	Backfill      // start or stop backfills
	ControlTask   // reschedule, retry or cancel tasks; the Scheduler checks the role for a bulk deletion
	OverrideGroup // set or clear a group's limit, rate or hold

	EditJobs       // create, change or roll back jobs
	DeleteJobs     // delete jobs
	RunWithPayload // run a job now with a different payload
	EnqueueTask    // create tasks
	EditCalendars  // create, replace or delete calendars

	ManageTokens  // list, create or revoke tokens
	HoldStarts    // start or end a hold
	OverrideQueue // set or clear a queue's rate
	CordonPod     // cordon or uncordon a pod

	ForgetArchive // remove a published archive location
	UpgradeStore  // finish an upgrade
)

// An effect is what an operation does to the store.
type effect int

const (
	reading     effect = iota // changes nothing
	previewing                // receives definitions, but changes nothing
	controlling               // changes the state of jobs, tasks, pods or tokens
	editing                   // stores or deletes definitions and payloads
)

// A rule describes an operation. The role and the effect are separate, so that a change of the role
// does not change how a request is limited, checked or logged.
type rule struct {
	role   admintype.Role
	effect effect
	name   string // identifies an operation that writes in the result of Permitted; must not change
	reach  reach
}

var rules = map[Operation]rule{ //nolint:gochecknoglobals // a constant table that is read for every request
	ReadJobs:      {role: admintype.RoleViewer, effect: reading},
	ReadRuns:      {role: admintype.RoleViewer, effect: reading},
	ReadTasks:     {role: admintype.RoleViewer, effect: reading},
	ReadCalendars: {role: admintype.RoleViewer, effect: reading},
	ReadUser:      {role: admintype.RoleViewer, effect: reading},
	ReadCluster:   {role: admintype.RoleViewer, effect: reading},
	ReadStore:     {role: admintype.RoleViewer, effect: reading},
	ReadAudit:     {role: admintype.RoleViewer, effect: reading},
	ReadArchive:   {role: admintype.RoleViewer, effect: reading},
	ReadOpenAPI:   {role: admintype.RoleViewer, effect: reading},
	PreviewJobs:   {role: admintype.RoleViewer, effect: previewing},

	PauseJob:      {role: admintype.RoleOperator, effect: controlling, name: "pause_job"},
	SkipFireTimes: {role: admintype.RoleOperator, effect: controlling, name: "skip_fire_times"},
	RunJob:        {role: admintype.RoleOperator, effect: controlling, name: "run_job"},
	CancelRun:     {role: admintype.RoleOperator, effect: controlling, name: "cancel_run"},
	Backfill:      {role: admintype.RoleOperator, effect: controlling, name: "backfill"},
	ControlTask:   {role: admintype.RoleOperator, effect: controlling, name: "control_task"},
	OverrideGroup: {role: admintype.RoleOperator, effect: controlling, name: "override_group", reach: byName},

	EditJobs:       {role: admintype.RoleEditor, effect: editing, name: "edit_jobs"},
	DeleteJobs:     {role: admintype.RoleEditor, effect: editing, name: "delete_jobs"},
	RunWithPayload: {role: admintype.RoleEditor, effect: editing, name: "run_with_payload"},
	EnqueueTask:    {role: admintype.RoleEditor, effect: editing, name: "enqueue_task"},
	EditCalendars:  {role: admintype.RoleEditor, effect: editing, name: "edit_calendars", reach: byName},

	ManageTokens:  {role: admintype.RoleAdmin, effect: controlling, name: "manage_tokens", reach: wholeCluster},
	HoldStarts:    {role: admintype.RoleAdmin, effect: controlling, name: "hold_starts", reach: wholeQueue},
	OverrideQueue: {role: admintype.RoleAdmin, effect: controlling, name: "override_queue", reach: wholeQueue},
	CordonPod:     {role: admintype.RoleAdmin, effect: controlling, name: "cordon_pod", reach: wholeCluster},

	ForgetArchive: {role: admintype.RoleAdmin, effect: controlling, name: "forget_archive", reach: wholeCluster},
	UpgradeStore:  {role: admintype.RoleAdmin, effect: controlling, name: "upgrade_store", reach: wholeCluster},
}

// Role returns the lowest role that may perform the operation. For an unknown operation it returns
// the zero role, which the caller must deny to everyone.
func (o Operation) Role() admintype.Role { return rules[o].role }

// Writes reports whether the operation can change the store.
func (o Operation) Writes() bool {
	return rules[o].effect == controlling || rules[o].effect == editing
}

// Edits reports whether the operation stores or deletes definitions or payloads, or previews such a
// change. Its request can be large, and the definitions in it must be validated.
func (o Operation) Edits() bool {
	return rules[o].effect == editing || rules[o].effect == previewing
}
