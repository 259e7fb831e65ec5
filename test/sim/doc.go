// Package sim tests the scheduler with a randomized simulation of whole clusters.
//
// The simulation runs the real engine, with its goroutines, timers and handlers, in one
// testing/synctest bubble. The simulated store loses responses, executes requests after the client
// has timed out, stalls, loses commits in failovers and serves stale reads. At the same time, pods
// are killed, frozen, drained and restarted, their clocks are skewed, and simulated users edit,
// pause and delete jobs.
//
// A checker observes every commit and verifies it against the guarantees in
// docs/reference/guarantees.md. It computes schedules and counters independently of the engine.
// TestRaft runs the same checks on real members of the Raft backend, with a simulated network and
// simulated disks. There a ledger also compares the log entries that each member applies.
//
// # Running the simulation
//
// Run these commands from the repository root. They run the default set of tests, a long
// simulation, a single seed and a long Raft simulation.
//
//	go test -C test -tags belfrysim ./sim
//	go test -C test -tags belfrysim ./sim -run 'TestSim$' -seeds=1000 -dur=20s -timeout=0
//	go test -C test -tags belfrysim ./sim -run 'TestSim$' -seeds=1 -from=110 -v
//	go test -C test -tags belfrysim ./sim -run 'TestRaft$' -raft=1000 -dur=30s -timeout=0
//
// The seed determines the workload and the faults, but not the interleaving of goroutines. A
// failing seed may therefore need several runs to fail again. Use the history that the failure
// prints to diagnose it.
//
// All files except this one require the belfrysim build tag, which also enables core.BreakRule.
// TestBrokenRules uses that function to disable one engine rule at a time, and expects the right
// check to report a violation. When you add a check, add a case there to show that the check works.
//
// # Requested work
//
// A simulated user, the requester, creates one-off jobs and requests manual and downstream runs. It
// also reschedules, edits, deletes and re-creates those jobs during runs and retries. A ledger
// compares its requests with the runs that the handlers executed. Two of every three seeds lower
// the engine's limits to 4 live runs, 2 outbox entries and 2 receipts.
//
// # Unions, intervals after completion and joins
//
// In TestSim, users also choose these kinds of timing, combine them with the other policies, and
// edit jobs from one kind to another. The choices come from their own random source, so the other
// tests' seeds do not depend on them.
//
// The checker computes a union's fire times from its parts, each in its own time zone. It measures
// an interval after completion from the return of the previous handler, or from its start if the run
// was lost or cancelled. Every such job that is still enabled must run again after the faults. A
// joined run needs an unused success of a handler of each required job, and must exist once those
// successes have been delivered. With Shape.Weak, a success may be used twice.
//
// # Tasks
//
// TestTasks replaces most jobs with tasks. Users enqueue them in concurrent bursts, repeat their
// IDs, and cancel, reschedule and retry them. Some calls time out while they are in flight. Half of
// the tasks wait in a group with a concurrency limit or a rate limit, and a pod parks all but two
// of them in a line. The checks compare the calls with the attempts that handlers executed.
//
// At the end, every pod is killed while tasks are waiting. Eight days later, a new pod must run
// those tasks and remove the expired ones. This phase is omitted on Raft.
//
// In every simulation, handlers snooze and save checkpoints. The checks verify the checkpoint and
// the last success that each attempt receives.
//
// # Broken parts
//
// TestHealthyWork runs a random workload of jobs and tasks twice, with a broken part and without it,
// and compares the calls of the handlers for each tenant and job. The seeds take these parts in turn:
//
//   - pod, tenant and hung: beside a failing pod, a failing tenant or a hung handler, the others keep
//     80% of their successes after 30 s. Failures use at most a tenth of a rate.
//   - outage: one handler fails on all pods for ten minutes. The other handlers keep 80%, and the
//     failed work resumes within a minute of the repair.
//   - poison: a task kills its pod. Only that task is lost, and the others finish at most 15 minutes
//     later than without it.
//   - crashes: pods are killed twice. Interrupted runs restart within a minute, if the workers and
//     their group's limit and rate leave room.
//
// Two healthy runs differ too, so a tenant may be a few successes and seconds behind (see allowedLag).
// TestContainmentTargets checks the same targets on fixed workloads, without these allowances.
//
// The test runs six seeds unless -seeds is set. The flag -broken selects one part, and -broken=none
// compares two healthy runs to test the allowances:
//
//	go test -C test -tags belfrysim ./sim -run TestHealthyWork -seeds=300 -timeout=0
//	go test -C test -tags belfrysim ./sim -run TestHealthyWork -seeds=1 -from=7 -broken=pod -v
//
// TestContainment combines a failing pod, hung handlers and tasks that kill their pod. Every healthy
// task must succeed. All three tests check order and group limits, and that only a crash repeats a task.
//
// # Dispatch
//
// TestDispatch compares the calls of handlers with a reference model. The model reads no
// records, so it does not depend on how the engine dispatches. It checks these properties:
//
//   - Order: an ordered task never passes one that is due earlier. Between two tasks without a time,
//     the order of the Enqueue calls decides, whatever the clients' clocks show.
//   - Progress: a task that may run waits beside a free worker for at most 30 round trips and 200 ms,
//     plus the lag of stale reads. A worker or slot counts as free 8 round trips after its handler
//     has returned. The bound grows by 5 s after a fault, beside an ejected pod or with reported
//     losses of notifications, and by 15 s with silent losses, or if a stale read after a reported
//     loss can hide the end of a hold. Nothing needs to start for two TTLs after a crash. Retries,
//     failing pods, suspects, kept slots and the offers of a large fleet have the exceptions in
//     core/internal/dispatch/DESIGN.md. A worker that a burst of jobs needs is not free.
//   - Progress of jobs: a due run of a job waits beside a free worker for at most 30 round trips and
//     500 ms, plus the lag of stale reads. The bound grows by 1 s if another pod was full during the
//     wait, and then by 3 s more for a job in a concurrency group. Faults and lost notifications
//     extend it as they do for tasks. A run need not start while its queue is held, its group is
//     full or its overlap policy may skip it, and a crash may lose it. A worker that may be kept for a
//     job's group slot is not free for tasks or for jobs without a group. The jobs fire in bursts,
//     or every few seconds with early claims, overlapping runs or a group.
//   - Fairness: a pod does not keep starting the tasks of one group while another group of the queue,
//     with at least that priority, gets no turn. A burst of jobs leaves workers to more urgent tasks.
//   - Limits: group limits, rates, concurrency, queue limits, reserved workers and holds are obeyed.
//     So are the overrides that an operator sets, replaces, clears or lets expire: the limits, rates
//     and holds of groups, and the rates of queues. The other properties apply under them too.
//   - No task is lost, and none is repeated without a crash.
//
// Each seed enables a random subset of dispatchFeatures, which lists the kinds of tasks, operations
// and faults. Two features shrink the engine's pages, caches and group hash. Stale reads are causally
// consistent in this test. It does not cover queue weights, lost responses or failovers.
//
// A failure prints the seed's configuration and the history of the group or job, or all history
// with -history. To find the cause, force features on and off:
//
//	go test -C test -tags belfrysim ./sim -run Dispatch -seeds=500
//	go test -C test -tags belfrysim ./sim -run Dispatch -seeds=1 -from=7 -without=skew,stale
//	go test -C test -tags belfrysim ./sim -run Dispatch -without=all -with=ordered,downtime,jobs
//
// TestRelease_BrokenDispatch disables one rule at a time, and expects the model to notice. The
// simulated reads are atomic, so only the scripts of package dispatch check how a read confirms a
// serial task. TestRelease_BrokenDispatchScripts in that package disables such rules.
//
// # Recovery
//
// After the faults end, the cluster has 2 TTLs + 12 s to recover. The simulation then measures the
// lateness of the probe jobs, which no user edits, for 5 s. Finally it pauses all jobs. After
// another 3 TTLs + 15 s, no run may remain, except in a backlog that is still shrinking.
//
// # Limitations
//
// With Shape.Weak, the store loses acknowledged commits, so a trigger can be claimed twice. The
// checks of uniqueness, of the conditions at a handler's start, of sessions and of locks are then
// disabled. Counters, tokens, takeovers and recovery are still checked. A task must still run if the
// store keeps its record. A rate limit is checked only for windows in which no commit was lost.
//
// The checks allow a frozen pod 1.1 s after it resumes to notice that it has lost its session.
// While a job catches up with a backlog, the gaps between its runs count as busy.
//
// The simulation does not cover TLS, or disks that fail or lose writes. The tests in backend/raft
// cover disk failures with real files. It also cannot stop a whole process, because Raft's own
// timers keep running in a frozen member.
package sim
