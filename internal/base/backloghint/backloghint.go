// Package backloghint tells the program's garbage collector tuning that a pod has a backlog of
// tasks. The hint is global because all pods of a process share one heap.
package backloghint

import "sync/atomic"

var reported atomic.Bool //nolint:gochecknoglobals // describes the process's heap

// Report records that a pod has a backlog. The pod repeats the call while the backlog lasts.
func Report() { reported.Store(true) }

// Take reports whether a pod has had a backlog since the previous call.
func Take() bool { return reported.Swap(false) }
