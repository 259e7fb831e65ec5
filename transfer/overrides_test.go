package transfer_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

func (s *site) override(o core.Override) {
	s.t.Helper()
	_, err := s.SetOverride(s.t.Context(), o)
	must(s.t, err)
}

// Both fleets have tasks during the migration, and the standby has an override of its own.
func TestHeavy_OverridesHoldThroughoutAMigration(t *testing.T) {
	rate := core.Rate{Starts: 20, Per: 2 * time.Second}
	for name, override := range map[string]core.Override{
		"queue": {Queue: core.DefaultQueue, Rate: rate},
		"group": {Group: "busy", Rate: rate},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const tasks = 600
				p := pair{newSite(t, core.Options{}), newSite(t, core.Options{Standby: true})}
				p[0].override(override)
				p[0].override(core.Override{Group: "held", Hold: true})
				p[1].override(core.Override{Group: "other", Limit: 1})
				both := []core.Task{{Handler: "timed", Group: "busy", GroupLimit: 50}, {Handler: "held", Group: "held", GroupLimit: 2}}
				_, err := p[0].EnqueueAll(t.Context(), slices.Repeat(both, tasks))
				must(t, err)

				var mu sync.Mutex
				var starts []time.Time
				var held groupLog
				for _, site := range p {
					site.Handle("held", held.handle)
					site.Handle("timed", func(context.Context, core.Run) error {
						mu.Lock()
						defer mu.Unlock()
						starts = append(starts, time.Now())
						return nil
					})
					site.start()
				}
				source := serialStore{Store: p[0].store, writing: make(chan struct{}, 1)}
				result, err := transfer.Migrate(t.Context(), source, p[1].store, core.MigrateOptions{})
				must(t, err)
				time.Sleep(80 * time.Second)
				p[0].stop()
				p[1].stop()

				if len(starts) != tasks || len(held.started) > 0 {
					t.Fatalf("%d tasks of the busy group and %d of the held one have started", len(starts), len(held.started))
				}
				for i := rate.Starts; i < tasks; i++ {
					if d := starts[i].Sub(starts[i-rate.Starts]); d < rate.Per {
						t.Fatalf("%d tasks started within %v", rate.Starts+1, d)
					}
				}
				m, err := p[1].Maintenance(t.Context())
				if err != nil || len(m.Overrides) != 3 || !strings.Contains(strings.Join(result.Warnings, " "), "the group held stays on hold") {
					t.Errorf("overrides %+v, warnings %q: %v", m.Overrides, result.Warnings, err)
				}
			})
		})
	}
}
