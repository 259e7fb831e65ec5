package transfer_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/requestkey"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestIdempotencyKeysMoveWithTheirJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, next := newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()
		old.put(job("a", core.Manual(), ""))
		runAll := func(s *site) (triggers []core.Trigger) {
			for i := range 12 {
				trigger, err := s.RunNow(requestkey.With(t.Context(), requestkey.New(strconv.Itoa(i))), "a")
				must(t, err)
				triggers = append(triggers, trigger)
			}
			return triggers
		}
		first := runAll(old)
		must(t, old.migrateTo(next))
		time.Sleep(time.Minute)
		if again := runAll(next); !slices.Equal(again, first) {
			t.Errorf("got %v, want %v", again, first)
		}
	})
}
