package health

import "slices"

// A Kind classifies a [Problem]. Its value appears in JSON and as the label of a metric.
type Kind string

// These are the kinds of problems. Each comment gives the condition, when the problem is severe, and
// the kind of its notification, which is sent only for a severe problem unless the comment says
// otherwise. [jobtype.Work] defines a regular run.
//
// Attempts are judged for each queue and handler, so the successes of one team can hide the failures
// of another team in the same queue. A pod's alerts also end once the pod has been absent for two
// minutes. The evidence for the problems of tasks, pods and the store is in memory, so without a
// notifier they disappear after a restart, or two hours after the last failed attempt.
const (
	// StoreDown means that the backend does not respond or refuses requests. It is always severe, and no
	// notification is possible.
	StoreDown Kind = "store-down"

	// StoreRollback means that pods have stopped because the store was rolled back, or have resumed by
	// themselves within the last hour after a failover or crash that lost writes. It is always severe.
	// Its notification is "degraded", if a pod still runs.
	StoreRollback Kind = "store-rollback"

	// Migrating means that the backend is on standby, has been migrated away, or is part of a migration or
	// restore. It is severe unless a command is making progress. Its notification is "degraded", from the
	// new backend.
	Migrating Kind = "migration"

	// JobUnreadable means that this process cannot interpret the record. It is always severe. Its
	// notification is "unreadable".
	JobUnreadable Kind = "job-unreadable"

	// JobUnserved means that no live, uncordoned pod has the job's queue, handler, features and labels. It
	// is severe unless the job is on hold. Its notification is "unserved".
	JobUnserved Kind = "job-unserved"

	// JobOverdue means that a fire time is unclaimed 5 s after it was due. It is severe after a minute.
	// Its notification is "overdue".
	JobOverdue Kind = "job-overdue"

	// JobHung means that a run has taken a minute, and five times as long as any recent run. A first run
	// counts only once it is severe. It also applies if the overlap policy "replace" has ended three runs
	// in a row, with no success for a minute. It is severe if the run blocks ten fire times or queued
	// runs, or blocks one for an hour. It is also severe after 15 minutes if it is a regular run, and the
	// job has succeeded before it but not since. For replaced runs, it is severe if the job has ever
	// succeeded. Its notification is "stuck". It ends when the run ends. A new attempt restarts the clock
	// for doctor, but does not resolve the alert.
	JobHung Kind = "job-hung"

	// JobBackpressure means that a downstream job's queue is full, or the job is at its limit of runs. It
	// is severe if a fire time is overdue. Its notification is "overdue".
	JobBackpressure Kind = "job-backpressure"

	// JobFailing means that a regular run has failed, timed out or been lost since the last success. It
	// also applies if a run with three failed attempts has been retried for an hour, or for over a minute
	// while ten fire times have passed. It is severe after three failures in a row, or at once if a
	// scheduled or linked job will not run within 30 minutes. A day without a new failure makes it a
	// notice. Its notification is "failing", at any severity. It ends when a regular run succeeds for the
	// time of the latest failure or a later time: the next scheduled run, belfry job run with the default
	// values, or a backfill of the failed time.
	JobFailing Kind = "job-failing"

	// JobBlocked means that a join waits for a job that is absent, unlinked, paused, finished, failing or
	// waiting for the join itself. It also applies if a failed or skipped run has missed requires_within,
	// or the schedules never fall within it. It is always severe. Its notification is "blocked".
	JobBlocked Kind = "job-blocked"

	// JobSilent means that a job with a label such as success-within=25h (at least 1m) has had no
	// successful regular run for that long, or the label is invalid. The time restarts after a pause. An
	// every_pod job must succeed on all its pods. It is always severe. Its notification is "silent". It
	// ends when a regular run succeeds. A pause restarts the clock for doctor, but does not resolve the
	// alert.
	JobSilent Kind = "job-silent"

	// JobAhead means that coming fire times were processed while the backend's clock was ahead. It is
	// always severe. Its notification is "degraded".
	JobAhead Kind = "job-ahead"

	// JobMiscounted means that the outcome counts do not add up, which is a bug. It is always severe. Its
	// notification is "degraded".
	JobMiscounted Kind = "job-miscounted"

	// TasksUnreadable means that this process cannot interpret a due task. It is always severe. Its
	// notification is "unreadable".
	TasksUnreadable Kind = "tasks-unreadable"

	// TasksUnserved means that no pod can run due tasks. It is always severe. Its notification is
	// "unserved".
	TasksUnserved Kind = "tasks-unserved"

	// TasksFailing means that at least three attempts of a handler in a queue have failed over at least 30
	// seconds, and none has succeeded. Retries may be left. It is severe after five failed attempts if
	// three tasks began to fail since the last success, or after 15 minutes if three tasks or an ordered
	// task are failing. Its notification is "failing". It ends when a task of the handler succeeds, or the
	// failing tasks are cancelled or deleted.
	TasksFailing Kind = "tasks-failing"

	// TasksStalled means that tasks are due, but their pods have started none of that queue for a minute.
	// Pods that are running something get five minutes, three times the longest recent task of the running
	// handlers, or the queue's maximum wait, whichever is longest. Under a queue's rate, that time begins
	// once the rate has allowed two more starts. An ordered group is also stalled if its due tasks wait
	// that long behind a running task, or five minutes behind a paused one. It is severe, except for a
	// pause that has an end. Its notification is "overdue". It ends when the pods of those tasks complete
	// one, or none is due any more.
	TasksStalled Kind = "tasks-stalled"

	// TasksLate means that a task has waited for a worker for longer than the queue's maximum wait. It is
	// always severe. Its notification is "overdue".
	TasksLate Kind = "tasks-late"

	// TasksGrowing means that tasks wait for over a minute, and the backlog has grown in each of three
	// five-minute periods. It is always severe. Its notification is "overdue". It ends when the backlog is
	// smaller than at the start of the problem.
	TasksGrowing Kind = "tasks-growing"

	// TasksOld means that a task has been due for 40 days, including holds, and will lose its place. It is
	// always severe. Its notification is "degraded".
	TasksOld Kind = "tasks-old"

	// TaskCrashes means that a task was lost because it crashes its pods. It is always severe. Its
	// notification is "failing". It ends when the task succeeds or is deleted.
	TaskCrashes Kind = "task-crashes"

	// TasksFailed means that tasks have no retries left. It is never severe. Its notification is
	// "failing", at any severity. It ends when each failed task is retried or deleted, or its retention
	// ends, which takes at least a week.
	TasksFailed Kind = "tasks-failed"

	// JobRunFailed means that a run with custom parameter values or a backfill of a past time has failed.
	// It is never severe. Its notification is "failing", at any severity. It ends when each failed time is
	// backfilled, and each failed run succeeds with the same values. After a typing error, or after more
	// than 32 failures, dismiss it on the job's page or with belfry job cancel JOB --run TIME.
	JobRunFailed Kind = "job-run-failed"

	// JobSkipping means that an unfinished run made the job skip recent fire times. It is never severe.
	JobSkipping Kind = "job-skipping"

	// JobRemoved means that the job was removed from its job file, but still runs. It is never severe.
	JobRemoved Kind = "job-removed"

	// JobSetting means that a join has no requires_within although two of its upstream jobs fire equally
	// often. In a large cluster, the check sees only the notable jobs. It is never severe.
	JobSetting Kind = "job-setting"

	// PodFailing means that five new tasks or working jobs in a row have failed on one pod, with no
	// success for 30 seconds, while another pod completes that handler's work. It also applies if the pod
	// is ejected. An ejection alone is not severe. Its notification is "degraded". It ends when the
	// handler succeeds on a pod of that name, the pod no longer runs it, or you cordon the pod.
	PodFailing Kind = "pod-failing"

	// PodSilent means that a pod has sent no heartbeat for 5 s. It is severe if the pod has runs. Its
	// notification is "degraded".
	PodSilent Kind = "pod-silent"

	// PodStuck means that handlers ignore their cancellation. It is always severe. Its notification is
	// "degraded".
	PodStuck Kind = "pod-stuck"

	// PodSuspects means that after repeated crashes, suspects wait for their turn on a pod, or other tasks
	// wait for a suspect. It is never severe.
	PodSuspects Kind = "pod-suspects"

	// PodConfig means that a pod has an invalid file, or its program uses ReportProblems. It is always
	// severe. Its notification is "degraded". It ends when a pod of that name runs without the problem.
	PodConfig Kind = "pod-config"

	// PodClock means that a pod's clock differs from another's by 500 ms, or is not verified yet. It is
	// severe if the clock is off by 2 s. Its notification is "degraded". It ends when a pod of that name
	// runs without the problem.
	PodClock Kind = "pod-clock"

	// PodFull means that all workers of a pod are busy. It is never severe.
	PodFull Kind = "pod-full"

	// PodDraining means that a pod is shutting down. It is never severe.
	PodDraining Kind = "pod-draining"

	// PodCordoned means that a pod is cordoned. It is never severe.
	PodCordoned Kind = "pod-cordoned"

	// Archive means that the archive rejects uploads, does not keep its limits, or has dropped data in the
	// last hour. It is severe if the archive rejects uploads. Its notification is "degraded". It ends when
	// a pod of that name runs without the problem and has uploaded something.
	Archive Kind = "archive"

	// StoreMembers means that the leader or the checking machine cannot reach a Raft or etcd member, or a
	// Raft member is stalled. It is severe if a Raft cluster with several voters cannot lose another, or
	// has one voter left of the three or more hosts in its URL. Its notification is "degraded", at any
	// severity. It ends when all members respond. If it was severe, its alert stays open until a Raft
	// cluster has three or five voters again.
	StoreMembers Kind = "store-members"

	// StoreSpace means that the store has reached 80% of its limit, or a Raft disk is nearly full. It is
	// severe if Raft or etcd is full, or Redis is at 95%. Its notification is "degraded", at any severity.
	// It ends when a check that reaches all members no longer finds it.
	StoreSpace Kind = "store-space"

	// StoreSetting means that another check of Redis, etcd or Raft has a finding. It is severe if claims
	// can be lost or jobs stop. Its notification is "degraded". It ends when a check that reaches all
	// members no longer finds it.
	StoreSetting Kind = "store-setting"

	// Upgrading means that the upgrade is not finished. It is severe if pods are too old for the store's
	// level. Its notification is "degraded".
	Upgrading Kind = "upgrade"

	// Hold means that a queue or the fleet is on hold. Time on hold counts only towards tasks-old. A held
	// group is reported too. It is never severe.
	Hold Kind = "hold"

	// CalendarEnded means that a calendar that jobs use has no future dates. It is never severe.
	CalendarEnded Kind = "calendar-ended"

	// TokenExpiring means that a token expires soon. It is never severe.
	TokenExpiring Kind = "token-expiring"

	// Connection means that a request from this machine takes 100 ms, or its clock differs from the
	// backend's by 2 s. Only doctor reports it. It is severe if a request takes 1 s, or if the backend's
	// clock has jumped ahead.
	Connection Kind = "connection"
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
