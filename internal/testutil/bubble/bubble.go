// Package bubble runs tests on the simulated clock of [testing/synctest].
//
// The race detector crashes if two processors run timers of the same bubble; see
// https://go.dev/issue/78156. Every test therefore starts its bubble with [Test], which avoids the
// crash. A check in the root package rejects direct calls of synctest.Test.
package bubble

import (
	"testing"
	"testing/synctest"
)

// Test is like [synctest.Test]. Under the race detector, it limits the whole process to one
// processor until f returns.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	defer oneProcessor()()
	synctest.Test(t, f)
}
