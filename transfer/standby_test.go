package transfer_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Work that only the standby has falls due there. It runs once, whichever backend ends up with it, and
// although the only worker of each pod is busy at first.
func TestHeavy_OneOffWorkThatFellDueOnStandbyRuns(t *testing.T) {
	ends := map[string]func(pair){
		"migrated": func(p pair) { must(p[0].t, p[0].migrateTo(p[1])) },
		"reversed": func(p pair) { p.migrate(1, 3, 0, nil); must(p[0].t, p[1].migrateTo(p[0])) },
	}
	for name, end := range ends {
		for _, wait := range []time.Duration{4 * time.Second, 3 * time.Minute} {
			t.Run(fmt.Sprint(name, " after ", wait), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					p := pair{newSite(t, core.Options{Concurrency: 1}).start(), newSite(t, core.Options{Standby: true, Concurrency: 1}).start()}
					soon := core.At(time.Now().Add(2 * time.Second))
					strict := job("strict", soon, "slow")
					strict.Misfire.Mode = core.MisfireSkip
					p[0].put(job("existing", core.Manual(), ""), job("deleted", core.Manual(), ""))
					must(t, p[0].Delete(t.Context(), "deleted"))
					p[1].put(job("reminder", soon, "slow"), job("deleted", soon, "slow"), strict)
					for _, task := range []core.Task{{ID: "plain"}, {ID: "payment", AtMostOnce: true}, {ID: "grouped", AtMostOnce: true, Group: "pool"}} {
						task.Handler = "work"
						_, err := p[1].Enqueue(t.Context(), task)
						must(t, err)
					}
					time.Sleep(wait)
					end(p)
					time.Sleep(5 * slowRun)
					for _, id := range []string{"reminder", "deleted", "strict", "work~plain", "work~payment", "work~grouped"} {
						if n := len(p[0].ran(id)) + len(p[1].ran(id)); n != 1 {
							t.Errorf("%s ran %d times", id, n)
						}
					}
				})
			})
		}
	}
}

// Both fleets declare a one-off job. The old backend runs and removes it before the migration.
func TestExpiredDeclaredJobDoesNotRunAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := pair{newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()}
		once := job("once", core.At(time.Now().Add(time.Second)), "")
		once.Retention = time.Minute
		for _, s := range p {
			_, err := s.Sync(t.Context(), "set", []core.Job{once}, nil)
			must(t, err)
		}
		time.Sleep(2 * time.Minute)
		must(t, p[0].migrateTo(p[1]))
		time.Sleep(time.Minute)
		if before, after := len(p[0].ran("once")), len(p[1].ran("once")); before != 1 || after != 0 {
			t.Errorf("the job ran %d times in the old backend and %d times in the new one", before, after)
		}
	})
}
