// Package bench benchmarks a cluster of pods on a store. It measures how late handlers start, the
// cost per trigger, and whether every trigger ran exactly once.
//
// [Run] starts the pods in child processes, stores the jobs, and measures during a window that
// follows a warm-up. The handlers record every execution, and Run compares those records with the
// schedules. It does not rely on the scheduler's own counters. [Ceiling] repeats Run with more and
// more jobs to find the maximum throughput.
//
// [RunFault] kills a pod or freezes the store during the window. [MeasureLimits] measures the
// throughput of the store without a scheduler. [RunTasks] measures one-off tasks. An [Experiment]
// selects one of these, and a [Comparison] runs experiments on several systems in turn. Package
// figure defines the format of the results, and package benchreport renders them.
//
// [Config.Command] creates the child processes. Each must call [Host], or [HostPeer] if another
// scheduler runs the workload (see [Config.Peer]).
package bench
