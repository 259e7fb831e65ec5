package waitfor

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

var errNotYet = errors.New("not yet")

func TestConditionWaitsForASlowMachine(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ready := time.Now().Add(Limit - time.Second)
		Condition(t, "the time has come", func() bool { return !time.Now().Before(ready) })
		if late := time.Since(ready); late < 0 || late > longestPause {
			t.Errorf("the wait ended %v after the condition became true", late)
		}
	})
}

func TestPollReportsTheLastError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		err := Poll(t.Context(), func() error { return errNotYet })
		if !errors.Is(err, errNotYet) || time.Since(began) != Limit {
			t.Errorf("Poll returned %v after %v", err, time.Since(began))
		}
	})
}

func TestPollEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Poll(ctx, func() error { return errNotYet }); !errors.Is(err, context.Canceled) || !errors.Is(err, errNotYet) {
		t.Errorf("Poll returned %v", err)
	}
}
