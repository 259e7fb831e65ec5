package ctxtime

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestBackoffDoublesUpToTheLimitAndEndsWithItsContext(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		begin := time.Now()
		var seconds []float64
		for range Backoff(ctx, time.Second, 5*time.Second) {
			seconds = append(seconds, time.Since(begin).Seconds())
		}
		if want := []float64{0, 1, 3, 7, 12, 17}; !slices.Equal(seconds, want) || time.Since(begin) != 20*time.Second {
			t.Errorf("attempts after %v seconds and the end after %v, want %v and 20s", seconds, time.Since(begin), want)
		}
		if late := slices.Collect(Backoff(ctx, time.Second, time.Second)); len(late) != 1 {
			t.Errorf("%d attempts with an ended context, want 1", len(late))
		}
	})
}

func TestDelayDoesNotOverflow(t *testing.T) {
	for _, attempt := range []int{10, 40, 63, 64, 1 << 30} {
		if got := Delay(time.Second, time.Minute, attempt); got != time.Minute {
			t.Errorf("attempt %d: %v, want 1m", attempt, got)
		}
	}
}

func TestSleepOrWakeReturnsEarly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		wake, begin := make(chan struct{}), time.Now()
		time.AfterFunc(time.Second, func() { close(wake) })
		if !SleepOrWake(t.Context(), time.Hour, wake) || time.Since(begin) != time.Second {
			t.Errorf("returned after %v, want true after 1s", time.Since(begin))
		}
	})
}
