// Package percentile computes percentiles with the nearest-rank method.
package percentile

import (
	"cmp"
	"slices"
)

// Of returns the smallest of the values that at least the given percentage of them do not exceed, or
// zero if there are no values. The values need not be sorted, and Of does not change their order.
func Of[T cmp.Ordered](values []T, percent int) T {
	if len(values) == 0 {
		var zero T
		return zero
	}
	sorted := slices.Clone(values)
	slices.Sort(sorted)
	rank := (len(sorted)*percent + 99) / 100
	return sorted[max(rank, 1)-1]
}
