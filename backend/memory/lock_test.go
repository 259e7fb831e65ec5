package memory_test

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func lockTrials(t *testing.T, firstSeed, seeds uint64) {
	t.Helper()
	for i := range seeds {
		bubble.Test(t, func(t *testing.T) {
			storetest.LockTrial{Store: memory.New(), Seed: firstSeed + i, Duration: time.Minute}.Run(t)
		})
	}
}

func TestLocksUnderFaults(t *testing.T) { lockTrials(t, 0, 5) }

func TestRelease_LocksUnderFaults(t *testing.T) { lockTrials(t, 5, 200) }
