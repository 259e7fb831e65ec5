// Package core runs recurring jobs and background tasks on a set of processes that share a store.
//
// # What most programs need
//
//  1. [New] creates a [Scheduler] on a [Store], with [Options].
//  2. [Scheduler.Handle] registers a [Handler], and a [Kind] does so with a typed payload.
//  3. A [Job] names a handler and a [Schedule], such as [Every] or [Cron].
//  4. [Scheduler.Put] stores jobs, and [Scheduler.Sync] also deletes those that left the list.
//  5. [Scheduler.Enqueue] stores a [Task], which calls a handler once.
//  6. [Scheduler.Run] runs jobs and tasks until its context ends.
//  7. A [Run] gives the handler its payload, its logger and an idempotency key.
//  8. [Retry] sets how a failed run is repeated, and [Permanent] marks an error as final.
//  9. [Scheduler.RunNow] starts a job outside its schedule, and [Scheduler.RunWithParams] also sets
//     its parameters.
//  10. [Scheduler.Job] returns a job's status and recent outcomes.
//
// # Getting started
//
// Create a [Scheduler] on a store, register handlers, store the jobs, and call [Scheduler.Run]:
//
//	s, err := core.New(store, nil)
//	if err != nil {
//		return err
//	}
//	s.Handle("hello", func(ctx context.Context, run core.Run) error {
//		run.Logger().Info("hello")
//		return nil
//	})
//	err = s.Put(ctx, core.Job{ID: "hello", Schedule: core.Every(5 * time.Second)})
//	if err != nil {
//		return err
//	}
//	return s.Run(ctx) // blocks until ctx is done, then drains running handlers
//
// A running Scheduler is called a pod, whether or not it runs on Kubernetes. Pods that use the same
// store share the load. If one pod fails, the others take over its jobs.
//
// A Scheduler on which Run is never called acts as a client. It can manage jobs and read their
// status, but it runs no handlers and cannot acquire locks.
//
// # The other methods, by purpose
//
//   - Define jobs: [Scheduler.Create], [Scheduler.Edit], [Scheduler.Delete], [Scheduler.DeleteAll];
//     from a file, [Scheduler.PutAll], [Scheduler.Prune], [Scheduler.MarkLeft].
//   - Control jobs: [Scheduler.Pause], [Scheduler.Resume], [Scheduler.Skip], [Scheduler.Unskip],
//     [Scheduler.RunWith], [Scheduler.Backfill], [Scheduler.EndBackfills], [Scheduler.Cancel].
//   - Manage tasks: [Scheduler.EnqueueAll], [Scheduler.WaitTask], [Scheduler.RescheduleTask],
//     [Scheduler.CancelTask], [Scheduler.RetryTask], [Scheduler.ChangeTasks].
//   - Inspect tasks: [Scheduler.Queues], [Scheduler.TaskPage], [Scheduler.FailedTasks],
//     [Scheduler.FailedTaskPage], [Scheduler.CountFailedTasks], [Scheduler.TaskInFront].
//   - Control groups and queues: [Scheduler.Groups], [Scheduler.SetOverride], [Scheduler.ClearOverride].
//   - Exclude dates: [Scheduler.PutCalendar], [Scheduler.Calendars], [Scheduler.DeleteCalendar],
//     [Scheduler.Resolve].
//   - Read jobs and runs: [Scheduler.Jobs], [Scheduler.Inspect], [Scheduler.Outcomes],
//     [Scheduler.Output], [Scheduler.Group].
//   - Monitor the cluster: [Scheduler.Survey], [Scheduler.Pods], [Scheduler.Order],
//     [Scheduler.Space], [Scheduler.Now]. [Options.OnEvent] receives events as they happen.
//   - Describe this pod: [Scheduler.Handlers], [Scheduler.Session], [Scheduler.Epoch],
//     [Scheduler.Store], [Scheduler.Started], [Scheduler.Ready].
//   - Use distributed locks: [Scheduler.Lock], [Scheduler.TryLock], [Scheduler.Locks].
//   - Stop work for maintenance: [Scheduler.Hold], [Scheduler.EndHold], [Scheduler.Cordon],
//     [Scheduler.Uncordon], [Scheduler.Maintenance].
//   - Finish an upgrade: [Scheduler.Upgrade], [Scheduler.FinishUpgrade], [Scheduler.UndoUpgrade].
//   - Control access: [Scheduler.CreateToken], [Scheduler.RevokeToken], [Scheduler.Tokens],
//     [Scheduler.Authenticate], [Scheduler.AccessOf], [Scheduler.CheckVisible].
//   - Audit changes: [Scheduler.Audit], [Scheduler.Rollback], [Scheduler.ArchiveAudit].
//   - Publish the faults of your program: [Scheduler.ReportProblems]. The notifier uses
//     [Scheduler.SetOpenProblems].
//   - Connect an archive: [Scheduler.ReportArchive], [Scheduler.ChangeArchive], [Scheduler.VisibleOutcomes].
//   - Back up and migrate: [Scheduler.Dump], [Scheduler.Load], [Scheduler.MigrateTo],
//     [Scheduler.Migration], [Scheduler.AbandonMigration].
//
// # Terminology
//
//   - A [Job] specifies which handler to run and when.
//   - A fire time is an instant at which the job's [Schedule] is due.
//   - A [Trigger] is a job together with one of its fire times.
//   - A claim assigns a trigger to one pod with a single compare-and-set operation on the store.
//   - A [Run] is the execution of a claimed trigger. A run has several attempts if it is retried.
//   - An [Outcome] records how a run ended, or why a fire time was skipped.
//   - A [Session] is the lease that a pod renews with heartbeats to show that it is alive.
//   - An epoch identifies a generation of the store's data. See [ErrEpoch].
//   - A stripe is a shard of the store's index of due jobs.
//
// # Schedules
//
// [Every] fires at a fixed interval, [Cron] follows a cron expression in a time zone, and [At]
// fires once. [Union] combines such schedules. [AfterCompletion] fires a fixed time after the
// previous run has ended, and a [Manual] job runs only on request. [ParseSchedule] parses the text
// format used by job files and the command line. A [Calendar] excludes dates, such as public
// holidays, from a schedule.
//
// # Handlers and retries
//
// A [Handler] is a function registered under a name with [Scheduler.Handle]. Use [Kind] for
// handlers with typed payloads, and [Middleware] to wrap every handler. When a handler returns an
// error, the job's [Retry] policy decides whether the run is retried. The handler can prevent the
// retry with [Permanent] or delay it with [RetryAfter]. [Snooze] postpones a run without using a
// retry. [Run.LastSuccess] and [Run.SaveCheckpoint] let a handler continue the work of earlier
// attempts and runs.
//
// # Policies
//
// Each job has policies for the cases in which a run cannot proceed normally:
//
//   - [Overlap] applies when a job is due while an earlier run is still active.
//   - [Misfire] applies when no pod claimed a fire time in time.
//   - [Recover] applies when a pod dies during a run.
//   - [Disconnect] applies when a pod cannot reach the store during a run.
//
// [Job.Group] limits the concurrent runs of several jobs across the cluster, and [Job.GroupRate]
// limits how often they start. [Job.OnSuccess], [Job.OnFailure] and [Job.OnEnd] chain jobs
// together, and [Job.Requires] waits for several upstream jobs. [Job.EveryPod] runs a job on all
// pods instead of one.
//
// # Guarantees
//
// Each trigger is claimed only once, even if pods crash, stall, restart or have skewed clocks.
// Every fire time that passes while its job is enabled ends in exactly one outcome, and [Counts]
// holds the totals.
//
// A single claim does not make a handler's side effects happen exactly once. A handler that writes
// to another system should pass it [Run.IdempotencyKey], or [Run.Token] as a fencing token.
//
// # Limitations
//
// The package does not provide general workflows, stored return values, deduplication by payload or
// leader election. Schedules cannot be implemented in Go, because every pod must be able to read
// them from the store.
//
// # Writing a backend
//
// A backend implements [Store], which includes [Locker]. The comments on those interfaces are the
// backend contract, and package backendtest verifies it.
//
// # Concurrency
//
// The methods of all exported types are safe for concurrent use unless their documentation says
// otherwise. The package has no global state.
package core
