package postgres

import (
	"testing"
	"time"
)

// waitLimit only turns a hang into a failure. It is far longer than any wait on a busy machine.
const waitLimit = 2 * time.Minute

// eventually retries fn until it returns nil. The tests do not use belfry's internal test helpers,
// because a copy of this module could not import them.
func eventually(t testing.TB, fn func() error) {
	t.Helper()
	deadline, tick := time.After(waitLimit), time.NewTicker(20*time.Millisecond)
	defer tick.Stop()
	for {
		err := fn()
		if err == nil {
			return
		}
		select {
		case <-deadline:
			t.Fatal(err)
		case <-tick.C:
		}
	}
}
