package transfer_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// heldPair returns an old backend on hold and a standby. A run in progress keeps the job "busy" in the old
// backend, where it would start a run every second without the hold.
func heldPair(t *testing.T) pair {
	t.Helper()
	p := pair{newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()}
	busy := job("busy", core.Every(time.Second), "hang")
	busy.Overlap = core.OverlapAllow
	p[0].put(busy, job("tick", core.Every(time.Second), ""))
	<-time.After(2*time.Second + 300*time.Millisecond)
	must(t, p[0].Hold(t.Context(), admintype.Hold{Reason: "upgrade"}))
	<-time.After(time.Second)
	return p
}

func (p pair) starts(ids ...string) (n int) {
	for _, id := range ids {
		n += len(p[0].ran(id)) + len(p[1].ran(id))
	}
	return n
}

// interrupt runs a migration towards the site with the index to, which must not finish.
func (p pair) interrupt(to int) {
	t := p[0].t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
	defer cancel()
	_, err := transfer.Migrate(ctx, p[1-to].store, p[to].store, core.MigrateOptions{AllowUnserved: true})
	wantError(t, err, context.DeadlineExceeded, "")
}

func TestHoldOutlastsAnUnfinishedMigration(t *testing.T) {
	for name, end := range map[string]func(pair) error{
		"reversed": func(p pair) error { return p[1].migrateTo(p[0]) },
		"reversal killed and abandoned": func(p pair) error {
			p.migrate(0, 5, 0, nil)
			<-time.After(time.Minute)
			_, err := transfer.Abandon(p[0].t.Context(), p[0].Store())
			return err
		},
		"restarted and abandoned": func(p pair) error {
			p.migrate(0, 2, 0, nil)
			p.interrupt(1)
			_, err := transfer.Abandon(p[0].t.Context(), p[0].Store())
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := heldPair(t)
				before := p.starts("busy", "tick")
				p.interrupt(1)
				must(t, end(p))
				time.Sleep(time.Minute)
				if n := p.starts("busy", "tick") - before; n != 0 {
					t.Errorf("%d runs started during the hold", n)
				}
				must(t, p[0].EndHold(t.Context(), ""))
			})
		})
	}
}

// The standby has a hold of its own. The migration is killed at each of its first writes, and reversed.
func TestReversalKeepsTheHoldsOfBothBackends(t *testing.T) {
	for writes := range 8 {
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := heldPair(t)
				before := p.starts("busy", "tick")
				must(t, p[1].Hold(t.Context(), admintype.Hold{Queue: "other", Reason: "standby"}))
				_, err := transfer.Migrate(t.Context(), p[0].store, dyingAfter(p[1].store, 1+writes), core.MigrateOptions{})
				wantError(t, err, core.ErrClosed, "")
				must(t, p[1].migrateTo(p[0]))
				m, err := p[0].Maintenance(t.Context())
				if n := p.starts("busy", "tick") - before; n != 0 || len(m.Holds) != 2 || err != nil {
					t.Errorf("%d runs started, and the holds are %+v: %v", n, m.Holds, err)
				}
			})
		})
	}
}

func TestRestartedMigrationDoesNotRenewAnEndedHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := heldPair(t)
		p.interrupt(1)
		must(t, p[1].EndHold(t.Context(), ""))
		p.migrate(0, 2, 0, nil)
		p.interrupt(1)
		if m, err := p[1].Maintenance(t.Context()); len(m.Holds) > 0 || err != nil {
			t.Errorf("the holds are %+v: %v", m.Holds, err)
		}
	})
}

func TestHeartbeatJobRunsInOneBackendDuringAHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := pair{newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()}
		for _, s := range p {
			must(t, s.Hold(t.Context(), admintype.Hold{Reason: "migration"}))
			s.put(job("belfry:heartbeat", core.Every(5*time.Second), ""))
		}
		<-time.After(30 * time.Second)
		if len(p[0].ran("belfry:heartbeat")) == 0 || len(p[1].ran("belfry:heartbeat")) > 0 {
			t.Fatalf("the old backend ran %v, and the standby %v", p[0].ran("belfry:heartbeat"), p[1].ran("belfry:heartbeat"))
		}
		must(t, p[0].migrateTo(p[1]))
		<-time.After(30 * time.Second)
		last := p[0].ran("belfry:heartbeat")
		next := p[1].ran("belfry:heartbeat")
		if len(next) == 0 || !next[0].Fire.After(last[len(last)-1].Fire) {
			t.Errorf("the old backend ran %v, and the new one %v", last, next)
		}
	})
}

func TestRestoredHoldIsStrict(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		origin := newSite(t, core.Options{}).start()
		origin.put(job("belfry:heartbeat", core.Every(5*time.Second), ""))
		must(t, origin.Hold(t.Context(), admintype.Hold{Reason: "backup"}))
		clone := newSite(t, core.Options{}).start()
		_, err := clone.restore(origin.backup(), transfer.RestoreOptions{})
		must(t, err)
		<-time.After(30 * time.Second)
		if runs := clone.ran("belfry:heartbeat"); len(runs) > 0 {
			t.Fatalf("the copy ran %v", runs)
		}
		must(t, clone.Hold(t.Context(), admintype.Hold{Reason: "backup"}))
		<-time.After(30 * time.Second)
		if len(clone.ran("belfry:heartbeat")) == 0 {
			t.Error("the heartbeat job did not run after the hold was replaced")
		}
	})
}

func TestStandbyDoesNotDenyTheHoldsOfTheOldBackend(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, a, b := t.Context(), newSite(t, core.Options{}), newSite(t, core.Options{Standby: true}).start()
		check := func(incomplete bool, want error, text string) {
			t.Helper()
			for _, err := range []error{b.EndHold(ctx, ""), b.Uncordon(ctx, "p"), b.RevokeToken(ctx, "leaked")} {
				wantError(t, err, want, text)
			}
			wantError(t, b.Cordon(ctx, "p", ""), core.ErrNotFound, "")
			if m, err := b.Maintenance(ctx); err != nil || m.Incomplete != incomplete {
				t.Errorf("the state is %+v: %v", m, err)
			}
		}
		must(t, b.Hold(ctx, admintype.Hold{Reason: "the standby's own"}))
		must(t, b.EndHold(ctx, ""))
		check(true, core.ErrMigrating, "the old backend keeps its holds")
		must(t, a.migrateTo(b))
		check(false, core.ErrNotFound, "")
	})
}

// The holds change between the checks and the start, and again before the move back.
func TestMigrationNamesTheHolds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, a, b := t.Context(), newSite(t, core.Options{Name: "p"}).start(), newSite(t, core.Options{Standby: true}).start()
		wantWarnings := func(plan *admintype.MigrationPlan, want ...string) {
			t.Helper()
			if !slices.EqualFunc(plan.Warnings, want, strings.Contains) {
				t.Errorf("the warnings are %q, want %q", plan.Warnings, want)
			}
		}
		must(t, a.Hold(ctx, admintype.Hold{Queue: "billing", Reason: "early"}))
		must(t, a.Cordon(ctx, "p", ""))
		plan, err := transfer.Migrate(ctx, a.store, b.store, core.MigrateOptions{Confirm: func(plan *admintype.MigrationPlan) error {
			wantWarnings(plan, "uncordon p", "resume --queue billing")
			must(t, a.EndHold(ctx, "billing"))
			return a.Hold(ctx, admintype.Hold{Reason: "late"})
		}})
		must(t, err)
		wantWarnings(plan, "uncordon p", `the fleet stays on hold in the target ("late")`)

		must(t, b.EndHold(ctx, ""))
		plan, err = transfer.Migrate(ctx, b.store, a.store, core.MigrateOptions{Confirm: func(plan *admintype.MigrationPlan) error {
			wantWarnings(plan, "uncordon p")
			return nil
		}})
		must(t, err)
		wantWarnings(plan, "uncordon p")
	})
}
