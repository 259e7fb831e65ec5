// Package belfrytest helps test programs that use belfry. It provides an in-memory cluster with a
// simulated clock, so a week of nightly runs takes less than a second.
//
// [Run] creates the cluster and registers the program's handlers on its pods. [Cluster.Advance]
// moves the clock forward and runs the jobs that become due. [Cluster.Outcomes] returns their
// results, and [Cluster.Scheduled] lists upcoming fire times. [Cluster.Once] runs a single handler
// with a job's payload, timeout and retry policy. [RunWithOptions] also applies the program's
// middleware, hooks and queue settings.
//
// Running pods poll for work constantly, so the cluster starts them only when work is due. Idle
// periods therefore cost almost nothing, but long runs do: a simulated hour with running pods takes
// up to about a second. Tasks that wait for a rate, a hold or an ordered task count as idle if none
// can start for 15 seconds. The pods keep running while a job waits for its group, and while several
// groups take turns under a queue's rate.
//
// During an idle period, [core.Scheduler.Pods] lists no pods and no locks are held. Move the clock
// with [Cluster.Advance] or [core.Scheduler.WaitTask], because [time.Sleep] does not start the pods.
//
// The cluster runs in a [testing/synctest] bubble. The clock starts at midnight UTC on 1 January
// 2000, and advances only while all goroutines are blocked. Handlers must not wait for the network
// or for other processes, so replace those dependencies with fakes.
package belfrytest
