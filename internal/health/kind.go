package health

import "slices"

// A Kind classifies a [Problem]. Its value appears in JSON and as the label of a metric.
type Kind string

// These are the kinds of problems. The monitoring page describes each of them.
const (
	StoreDown       Kind = "store-down"
	StoreRollback   Kind = "store-rollback"
	Migrating       Kind = "migration"
	JobUnreadable   Kind = "job-unreadable"
	JobUnserved     Kind = "job-unserved"
	JobOverdue      Kind = "job-overdue"
	JobHung         Kind = "job-hung"
	JobBackpressure Kind = "job-backpressure"
	JobFailing      Kind = "job-failing"
	JobBlocked      Kind = "job-blocked"
	JobSilent       Kind = "job-silent"
	JobAhead        Kind = "job-ahead"
	JobMiscounted   Kind = "job-miscounted"
	TasksUnreadable Kind = "tasks-unreadable"
	TasksUnserved   Kind = "tasks-unserved"
	TasksFailing    Kind = "tasks-failing"
	TasksStalled    Kind = "tasks-stalled"
	TasksLate       Kind = "tasks-late"
	TasksGrowing    Kind = "tasks-growing"
	TasksOld        Kind = "tasks-old"
	TaskCrashes     Kind = "task-crashes"
	TasksFailed     Kind = "tasks-failed"
	JobRunFailed    Kind = "job-run-failed"
	JobSkipping     Kind = "job-skipping"
	JobRemoved      Kind = "job-removed"
	JobSetting      Kind = "job-setting"
	PodFailing      Kind = "pod-failing"
	PodSilent       Kind = "pod-silent"
	PodStuck        Kind = "pod-stuck"
	PodSuspects     Kind = "pod-suspects"
	PodConfig       Kind = "pod-config"
	PodClock        Kind = "pod-clock"
	PodOutdated     Kind = "pod-outdated"
	PodFull         Kind = "pod-full"
	PodDraining     Kind = "pod-draining"
	PodCordoned     Kind = "pod-cordoned"
	Archive         Kind = "archive"
	StoreMembers    Kind = "store-members"
	StoreSpace      Kind = "store-space"
	StoreSetting    Kind = "store-setting"
	Upgrading       Kind = "upgrade"
	Hold            Kind = "hold"
	CalendarEnded   Kind = "calendar-ended"
	TokenExpiring   Kind = "token-expiring" //nolint:gosec // not a credential
	Connection      Kind = "connection"
)

// An Area is the sort of subject that the problems of a [Kind] have.
type Area uint8

// These are the areas.
const (
	AreaCluster Area = iota // the subject is a setting or a part, such as "archive"
	AreaJobs                // the subject is a job's ID
	AreaTasks               // the subject contains a result of [TasksName], or is a task's ID
	AreaPods                // the subject is a pod's name
)

type kindInfo struct {
	kind Kind
	area Area

	title  string // %s stands for the subjects
	plural string // empty if it equals title
}

// kinds is sorted by how urgent each kind usually is.
//
//nolint:gochecknoglobals // constant table
var kinds = []kindInfo{
	{StoreDown, AreaCluster, "The store is unavailable", ""},
	{StoreRollback, AreaCluster, "The store was rolled back", ""},
	{Migrating, AreaCluster, "A migration or restore needs attention", ""},
	{JobUnreadable, AreaJobs, "%s cannot be read", ""},
	{JobUnserved, AreaJobs, "No pod can run %s", ""},
	{JobOverdue, AreaJobs, "%s is overdue", "%s are overdue"},
	{JobHung, AreaJobs, "%s has a run that does not end", "%s have runs that do not end"},
	{JobBackpressure, AreaJobs, "%s is delayed by backpressure", "%s are delayed by backpressure"},
	{JobFailing, AreaJobs, "%s failed", ""},
	{JobBlocked, AreaJobs, "%s is blocked by an upstream job", "%s are blocked by an upstream job"},
	{JobSilent, AreaJobs, "%s has not succeeded in time", "%s have not succeeded in time"},
	{JobAhead, AreaJobs, "%s is ahead of the clock", "%s are ahead of the clock"},
	{JobMiscounted, AreaJobs, "%s has inconsistent counts", "%s have inconsistent counts"},
	{TasksUnreadable, AreaTasks, "%s is unreadable", "%s are unreadable"},
	{TasksUnserved, AreaTasks, "%s is unserved", "%s are unserved"},
	{TasksFailing, AreaTasks, "Tasks keep failing", ""},
	{TasksStalled, AreaTasks, "%s is stalled", "%s are stalled"},
	{TasksLate, AreaTasks, "%s is waiting too long", "%s are waiting too long"},
	{TasksGrowing, AreaTasks, "A backlog of %s keeps growing", ""},
	{TasksOld, AreaTasks, "%s may start out of order", ""},
	{TaskCrashes, AreaTasks, "A task crashes its pods", ""},
	{TasksFailed, AreaTasks, "%s has failed", "%s have failed"},
	{JobRunFailed, AreaJobs, "A manual run of %s failed", "Manual runs of %s failed"},
	{JobSkipping, AreaJobs, "%s cannot keep up with its schedule", "%s cannot keep up with their schedules"},
	{JobRemoved, AreaJobs, "%s was removed from its job file", "%s were removed from their job file"},
	{JobSetting, AreaJobs, "%s has a risky setting", "%s have risky settings"},
	{PodFailing, AreaPods, "%s fails what other pods complete", "%s fail what other pods complete"},
	{PodSilent, AreaPods, "%s stopped sending heartbeats", ""},
	{PodStuck, AreaPods, "%s has stuck handlers", "%s have stuck handlers"},
	{PodConfig, AreaPods, "%s has an invalid configuration", "%s have an invalid configuration"},
	{PodClock, AreaPods, "%s has a clock problem", "%s have clock problems"},
	{PodOutdated, AreaPods, "%s is too old for maintenance", "%s are too old for maintenance"},
	{PodSuspects, AreaPods, "%s delays work after repeated crashes", "%s delay work after repeated crashes"},
	{PodFull, AreaPods, "%s is full", "%s are full"},
	{PodDraining, AreaPods, "%s is draining", "%s are draining"},
	{PodCordoned, AreaPods, "%s is cordoned", "%s are cordoned"},
	{Archive, AreaCluster, "The archive has a problem", ""},
	{StoreMembers, AreaCluster, "The store lacks a member", ""},
	{StoreSpace, AreaCluster, "The store is running out of space", ""},
	{StoreSetting, AreaCluster, "The store's setup needs attention", ""},
	{Upgrading, AreaCluster, "An upgrade is unfinished", ""},
	{Hold, AreaCluster, "Work is on hold", ""},
	{CalendarEnded, AreaCluster, "A calendar has ended", ""},
	{TokenExpiring, AreaCluster, "A token expires soon", ""},
	{Connection, AreaCluster, "The connection to the store has a problem", ""},
}

// Kinds returns all kinds, the most urgent first.
func Kinds() []Kind {
	all := make([]Kind, len(kinds))
	for i := range kinds {
		all[i] = kinds[i].kind
	}
	return all
}

// Area returns the sort of subject that problems of this kind have.
func (k Kind) Area() Area { return kinds[k.rank()].area }

// IsFault reports whether a problem of this kind means that work has failed or a machine is down, even
// if it is only a notice. Other notices are about settings, load or maintenance.
func (k Kind) IsFault() bool {
	return slices.Contains([]Kind{JobFailing, JobRunFailed, TasksFailing, TasksFailed, PodFailing, PodSilent, StoreMembers}, k)
}

func (k Kind) rank() int {
	return slices.IndexFunc(kinds, func(info kindInfo) bool { return info.kind == k })
}
