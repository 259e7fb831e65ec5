// Package membudget determines how much memory the process may use.
package membudget

import (
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Unlimited is the budget of a process for which no limit is known.
const Unlimited = math.MaxInt64

// hardLimitPercent is the part of a hard limit that the Go runtime may use. The rest is left for the
// program's code, mapped files and child processes.
const hardLimitPercent = 80

// Bytes returns the memory that the Go runtime may use. That is 80% of the smallest of the cgroup's
// limit, the physical memory and three quarters of "ulimit -d", or GOMEMLIMIT if that is lower.
func Bytes() int64 {
	return budget(debug.SetMemoryLimit(-1), memlimit.FromCgroup, dataLimit, memlimit.FromSystem)
}

func budget(soft int64, hardLimits ...memlimit.Provider) int64 {
	for _, read := range hardLimits {
		if limit, err := read(); err == nil && limit > 0 && limit < Unlimited {
			soft = min(soft, int64(limit)/100*hardLimitPercent)
		}
	}
	return soft
}
