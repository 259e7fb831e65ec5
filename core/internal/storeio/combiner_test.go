package storeio

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

const roundTrip = 10 * time.Millisecond

// An echoCombiner returns each input after one round trip, and counts its batches in flight.
type echoCombiner struct {
	combiner[int, int]

	counts       sync.Mutex
	active, peak int
}

func newEchoCombiner(congested func() bool) *echoCombiner {
	c := &echoCombiner{}
	c.congested = congested
	c.send = func(_ context.Context, in []int) ([]int, error) {
		c.counts.Lock()
		c.active++
		c.peak = max(c.peak, c.active)
		c.counts.Unlock()

		<-time.After(roundTrip)

		c.counts.Lock()
		defer c.counts.Unlock()
		c.active--
		return in, nil
	}
	return c
}

func TestCombinerTurns(t *testing.T) {
	for _, c := range []struct {
		name      string
		congested bool
		callers   int
		peak      int
	}{
		{"one caller", false, 1, 1},
		{"one caller of a congested store", true, 1, 1},
		{"many callers", false, 64, 2},
		{"many callers of a congested store", true, 64, 1},
		{"more callers than one batch holds", true, 10 * combinedCalls, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				echo, began := newEchoCombiner(func() bool { return c.congested }), time.Now()
				var callers sync.WaitGroup
				for n := range c.callers {
					callers.Go(func() {
						if out, err := echo.do(t.Context(), n, "", 0); out != n || err != nil {
							t.Errorf("call %d returned %d, %v", n, out, err)
						}
					})
				}
				callers.Wait()
				if echo.peak != c.peak {
					t.Errorf("%d batches were in flight, want %d", echo.peak, c.peak)
				}
				if took := time.Since(began); c.callers == 1 && took != roundTrip {
					t.Errorf("a lone call took %v, want %v", took, roundTrip)
				}
			})
		})
	}
}

// TestCombinerAnswersEveryCall changes the number of turns at random, while some callers give up.
func TestCombinerAnswersEveryCall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var congested atomic.Bool
		var answered atomic.Int64
		echo := newEchoCombiner(congested.Load)
		var callers sync.WaitGroup
		for n := range 300 {
			callers.Go(func() {
				random := rand.New(rand.NewPCG(1, uint64(n)))
				for range 10 {
					time.Sleep(time.Duration(random.Int64N(int64(3 * roundTrip))))
					congested.Store(random.IntN(2) == 0)
					timeout := []time.Duration{roundTrip / 2, 3 * roundTrip / 2, time.Hour}[random.IntN(3)]
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					out, err := echo.do(ctx, n, "", 0)
					cancel()
					switch {
					case err == nil && out == n:
						answered.Add(1)
					case timeout == time.Hour || !errors.Is(err, context.DeadlineExceeded):
						t.Errorf("a call of caller %d with a timeout of %v returned %d, %v", n, timeout, out, err)
					}
				}
			})
		}
		callers.Wait()
		time.Sleep(2 * roundTrip)

		echo.mu.Lock()
		defer echo.mu.Unlock()
		if echo.inFlight != 0 || len(echo.queue) != 0 || answered.Load() < 900 {
			t.Errorf("%d turns and %d batches are left after %d answers", echo.inFlight, len(echo.queue), answered.Load())
		}
	})
}
