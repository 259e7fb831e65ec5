// Package core runs recurring jobs and background tasks on a set of processes that share a store.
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
// store share the load. If one pod fails, the others take over its jobs. A Scheduler on which Run is
// never called is a client, which manages jobs but runs no handlers.
//
// Open the store with package backend/redis, backend/etcd or backend/raft, as in
// redis.Open(ctx, "redis://localhost:6379"). For a single process, memory.New() from package
// backend/memory needs no server. Most readers need only one of the next three sections. The file
// docs/start/concepts.md in this module defines the terms.
//
// # For applications
//
//   - [New] creates a Scheduler with [Options].
//   - [Scheduler.Handle] registers a [Handler], and a [Kind] does so with a typed payload. A [Run]
//     gives the handler its payload and its logger.
//   - A [Job] names a handler, a [Schedule] such as [Every] or [Cron], and its policies.
//     [Scheduler.Put] stores jobs, and [Scheduler.Sync] also deletes the jobs that are no longer declared.
//   - [Scheduler.Enqueue] stores a [Task], which runs once. [Scheduler.WaitTask] returns its [Outcome].
//   - [Scheduler.WithLock] runs a function under a distributed lock.
//   - [Retry] sets how a failed run is repeated. A handler prevents the retry with [Permanent], and
//     postpones its run with [Snooze].
//   - [Options.OnEvent] receives each [Event], such as a failed attempt.
//
// A unique task is not stored while a task with the same handler and ID is unfinished:
//
//	got, err := s.Enqueue(ctx, core.Task{Handler: "hello", ID: "user-42", UniqueWhileUnfinished: true})
//	// got.Duplicate is true if such a task waits or runs. got.Job is the ID for WaitTask and CancelTask.
//
// A leader election is a lock that every process requests in a loop:
//
//	for ctx.Err() == nil {
//		err := s.WithLock(ctx, "leader", func(ctx context.Context, token uint64) error {
//			return lead(ctx) // must return when ctx ends
//		})
//		select {
//		case <-ctx.Done():
//		case <-time.After(time.Second):
//			log.Print("leadership has ended; error: ", err)
//		}
//	}
//
// Package jobtype documents the fields of a Job, its policies and its results. Package belfrytest
// runs an application's handlers in simulated time.
//
// # For operators
//
//   - [Scheduler.Job] returns a [JobStatus], and [Scheduler.Outcomes] reads the history.
//   - [Scheduler.Pods] and [Scheduler.Queues] describe the cluster.
//   - [Scheduler.RunNow], [Scheduler.Pause], [Scheduler.Cancel] and [Scheduler.Backfill] control a
//     job, and [Scheduler.ChangeTasks] changes many tasks at once.
//
// Package admin has the other operations of the belfry command, and package transfer backs up and
// migrates stores.
//
// # For backend authors
//
//   - A backend implements [Store], which includes [Locker]. The comments on those interfaces are
//     the backend contract, and package backendtest verifies it.
//   - A store holds each [Record], applies each [Op] with compare-and-set, and keeps a [Session] for
//     each pod.
//
// # Guarantees and limitations
//
// Each [Trigger], which is a job together with one fire time, is claimed only once, even if pods
// crash, stall, restart or have skewed clocks. Every fire time that passes while its job is enabled
// ends in exactly one outcome. A single claim does not make a handler's side effects happen exactly
// once, so a handler that writes to another system should pass it [Run.IdempotencyKey], or
// [Run.Token] as a fencing token.
//
// The package does not provide general workflows, stored return values or deduplication by payload.
// Schedules cannot be implemented in Go, because every pod must be able to read them from the store.
//
// The methods of all exported types are safe for concurrent use unless their documentation says
// otherwise. The package has no global state.
package core
