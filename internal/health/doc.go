// Package health decides what is wrong with a cluster, and how severe it is.
//
// A [Cluster] holds the facts, and [Cluster.Problems] turns them into a list without further reads.
// The doctor and why commands, the dashboard, the metrics and the notifier only select, delay and
// format these problems. The rules keep no state, so all of them reach the same result. The few
// problems that need a memory come back with the survey; see open.go.
//
// [Judge.Obstacles] is the only function that decides why work waits. A [Remedy] holds the words and
// actions from which each output renders its advice.
//
// A new [Kind] needs a constant and an entry in kind.go, a row in the table of
// docs/operations/monitoring.md, and a row in TestHeavy_EveryProblem in package cli.
package health
