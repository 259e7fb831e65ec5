package assign

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
)

func TestSweepStripesCoverWhatAPodMayTake(t *testing.T) {
	const stripes = 64
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		pods := make([]Assignee, 1+r.IntN(100))
		for i := range pods {
			pods[i] = NewAssignee(strconv.Itoa(i), StickyPeriod{})
			pods[i].Bypassed = r.IntN(5) == 0
		}
		a := NewAssigner(stripes)
		a.SetPods(map[string][]Assignee{"q": pods})
		now := clock.Day + clock.Micros(r.Int64N(int64(clock.Day)))
		grace := clock.Micros(150+r.IntN(850)) * clock.Millisecond
		swept := a.SweepStripes("q", "0", now, grace)
		for range 500 {
			rec := storetype.Record{Queue: "q", Stripe: r.IntN(stripes), Due: (now - clock.Micros(r.Int64N(int64(5*grace)))).Time()}
			if a.MayTake(&rec, "0", now, grace) && !slices.Contains(swept, rec.Stripe) {
				t.Fatalf("the pod may take %+v at %v, but sweeps only %v", rec, now.Time(), swept)
			}
		}
	}
}
