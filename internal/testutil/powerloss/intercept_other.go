//go:build !linux

package powerloss

import (
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func interceptSyncs(t *testing.T, _ func() error, _ func(path string)) error {
	t.Helper()
	proctest.Missing(t, "seccomp", "simulating a power loss requires Linux")
	return nil
}
