//go:build !linux

package powerloss

import "testing"

func interceptSyncs(t *testing.T, _ func() error, _ func(path string)) error {
	t.Helper()
	t.Skip("NOT TESTED: simulating a power loss requires Linux")
	return nil
}
