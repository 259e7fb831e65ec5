package transfer_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/quota"
	"github.com/belfry-io/belfry/transfer"
)

// tick returns a job that must run once for each second.
func tick() core.Job {
	j := job("tick", core.Every(time.Second), "")
	j.Overlap = core.OverlapAllow
	j.Misfire = core.Misfire{After: time.Hour}
	return j
}

// wantEachTickOnce checks that the sites have run each fire time of tick once.
func wantEachTickOnce(t *testing.T, a, b *site) {
	t.Helper()
	runs := append(a.ran("tick"), b.ran("tick")...)
	slices.SortFunc(runs, func(x, y core.Run) int { return x.Fire.Compare(y.Fire) })
	for i := 1; i < len(runs); i++ {
		if runs[i].Fire.Sub(runs[i-1].Fire) != time.Second {
			t.Fatalf("%v follows %v", runs[i].Trigger, runs[i-1].Trigger)
		}
	}
	if last := runs[len(runs)-1]; time.Since(last.Fire) > time.Second {
		t.Errorf("the last run was %v", last.Trigger)
	}
}

// A migrator stalls at a delivery while the job moves there and back. A third move begins, and the
// target's pods declare the job again, so that it waits for that move when the first migrator wakes up.
func TestStalledDeliveryDoesNotReachALaterMove(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()
		a.put(tick())

		first := startCommand(stall{write: deliveryOf("tick")}, migration(a, b))
		first.wantStalled(t)
		must(t, b.migrateTo(a))
		pair{a, b}.migrate(1, 3, 0, nil)
		time.Sleep(time.Second)
		b.put(tick())
		first.wake()
		time.Sleep(5 * time.Second)
		if err := a.migrateTo(b); err != nil {
			t.Error(err)
		}

		time.Sleep(time.Minute)
		wantEachTickOnce(t, a, b)
	})
}

// fillWithEachKind stores one record of each kind that a move treats differently.
func (s *site) fillWithEachKind() {
	ctx, t := s.t.Context(), s.t
	grouped := job("a", core.Manual(), "")
	grouped.Group = "pool"
	s.put(grouped)
	_, err := s.PutCalendar(ctx, core.Calendar{Name: "holidays"})
	must(t, err)
	must(t, s.Hold(ctx, admintype.Hold{Queue: "other", Reason: "maintenance"}))
	s.start()
	lock, err := s.TryLock(ctx, "lock")
	must(t, err)
	must(t, lock.Unlock(ctx))
	s.override(core.Override{Group: "pool", Limit: 2})
	s.stop()
}

// A command stalls at each of its writes. Other commands complete its work and move the jobs again.
// When the command wakes up, it must leave the records of both stores alone.
func TestSupersededCommandChangesNoRecord(t *testing.T) {
	scenarios := map[string]func(a, b *site) (stalled command, others func()){
		"migrate": func(a, b *site) (command, func()) {
			return migration(a, b), func() {
				must(a.t, a.migrateTo(b))
				must(a.t, b.migrateTo(a))
			}
		},
		"move back": func(a, b *site) (command, func()) {
			pair{a, b}.migrate(1, 7, 0, nil)
			return migration(b, a), func() {
				must(a.t, b.migrateTo(a))
				must(a.t, a.migrateTo(b))
			}
		},
		"restore": func(a, b *site) (command, func()) {
			file := a.backup()
			return restoration(b, file), func() {
				_, err := b.restore(file, transfer.RestoreOptions{})
				must(a.t, err)
				must(a.t, b.migrateTo(newSite(a.t, core.Options{})))
			}
		},
		"abandon": func(a, b *site) (command, func()) {
			must(a.t, a.migrateTo(b))
			return abandonment(a), func() {
				if m, _ := a.Migration(a.t.Context()); m != nil {
					_, err := transfer.Abandon(a.t.Context(), a.Store())
					must(a.t, err)
				}
				must(a.t, a.migrateTo(newSite(a.t, core.Options{})))
			}
		},
	}

	for name, prepare := range scenarios {
		for write, stalled := 1, true; stalled; write++ {
			stalled = false
			t.Run(fmt.Sprint(name, ", write ", write), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					a, b := newSite(t, core.Options{}), newSite(t, core.Options{})
					a.fillWithEachKind()
					run, others := prepare(a, b)
					c := startCommand(stall{write: writeNumber(write)}, run)
					if stalled = isClosed(c.stalled); !stalled {
						if write < 5 {
							t.Error("the command ended early")
						}
						return
					}
					defer func() {
						c.wake()
						if late := slices.DeleteFunc(c.late, onlyDescribesAMove); len(late) > 0 {
							t.Errorf("the command changed %v", late)
						}
					}()
					others()
				})
			})
		}
	}
}

// onlyDescribesAMove reports whether a key belongs to the metadata record or to an audit entry.
func onlyDescribesAMove(key string) bool { return key == "belfry" || strings.HasPrefix(key, "audit/") }

// A migrator stalls before it adds a hold to the target. A second migrator continues the same move,
// which a long run keeps unfinished, and a user ends the hold.
func TestStalledMigratorDoesNotReviveAnEndedHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()
		a.put(job("long", core.At(time.Now().Add(time.Second)), "slow"))
		must(t, a.Hold(t.Context(), admintype.Hold{Queue: "other", Reason: "maintenance"}))
		changesHolds := func(ops []core.Op) bool {
			return ops[0].Old.Key == "maintenance" && ops[0].Old.Version != 0 && !bytes.Contains(ops[0].New.State, []byte(`"moved"`))
		}
		first := startCommand(stall{write: changesHolds}, migration(a, b))
		first.wantStalled(t)

		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		_, err := transfer.Migrate(ctx, a.store, b.store, core.MigrateOptions{})
		wantError(t, err, context.DeadlineExceeded, "")
		must(t, b.EndHold(t.Context(), "other"))
		first.wake()

		if m, err := b.Maintenance(t.Context()); err != nil || len(m.Holds) > 0 {
			t.Errorf("the holds are %+v: %v", m.Holds, err)
		}
		b.job("long")
	})
}

// A fillingStore becomes full when the job tick is delivered: before that write, or else after it.
type fillingStore struct {
	*quota.Store

	before bool
}

func (s fillingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if deliveryOf("tick")(ops) {
		s.Full.Store(s.before)
		defer s.Full.Store(true)
	}
	return s.Store.Apply(ctx, ops)
}

// A recall from a full target stalls. The target gets space, and another command delivers the job.
func TestStalledRecallLeavesADeliveredJobSealed(t *testing.T) {
	for _, atRead := range []bool{false, true} {
		t.Run(fmt.Sprint("at the read of the target: ", atRead), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				store := memory.New()
				target := quota.New(store)
				a, b := newSite(t, core.Options{}).start(), newSiteBehind(t, store, target, core.Options{Standby: true}).start()
				a.put(tick())
				at := stall{write: func(ops []core.Op) bool { return target.Full.Load() && deliveryOf("tick")(ops) }, arrives: true}
				if atRead {
					at = stall{read: func(store core.Store, key string) bool {
						return store != a.store && target.Full.Load() && key == "job/tick"
					}}
				}
				first := startCommand(at, func(connect func(core.Store) core.Store) {
					_, _ = transfer.Migrate(t.Context(), connect(a.store), connect(fillingStore{target, true}), core.MigrateOptions{})
				})
				first.wantStalled(t)

				target.Full.Store(false)
				if atRead { // a second recall makes the stalled one look current
					_, err := transfer.Migrate(t.Context(), a.store, fillingStore{target, false}, core.MigrateOptions{})
					wantError(t, err, core.ErrFull, "")
				} else {
					must(t, a.migrateTo(b))
				}
				first.wake()
				target.Full.Store(false)
				time.Sleep(time.Minute)
				wantEachTickOnce(t, a, b)
			})
		})
	}
}

// A second restore finishes but dies during its cleanup. The first wakes up after the task has expired.
func TestStalledRestoreDoesNotRepeatATask(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{Standby: true}).start()
		task, err := a.Enqueue(t.Context(), core.Task{Handler: "work", ID: "x", Retention: time.Minute})
		must(t, err)
		_, err = a.PutCalendar(t.Context(), core.Calendar{Name: "holidays"})
		must(t, err)
		file := a.backup()

		first := startCommand(stall{write: writeOf("calendar/holidays"), arrives: true}, restoration(b, file))
		first.wantStalled(t)
		endsCleanup := func(ops []core.Op) bool { return bytes.Contains(ops[0].New.State, []byte(`"tidied"`)) }
		second := startCommand(stall{write: endsCleanup}, restoration(b, file))
		second.wantStalled(t)
		defer second.wake()
		time.Sleep(time.Hour)
		first.wake()

		if time.Sleep(time.Minute); len(b.ran(task.Job)) != 1 {
			t.Errorf("the task ran %d times", len(b.ran(task.Job)))
		}
	})
}

func TestStalledAbandonmentLeavesAFinishedMigrationAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()
		a.put(tick())
		pair{a, b}.migrate(1, 3, 0, nil)
		first := startCommand(stall{write: writeOf("belfry"), arrives: true}, abandonment(a))
		first.wantStalled(t)
		must(t, a.migrateTo(b))
		first.wake()
		time.Sleep(time.Minute)
		wantEachTickOnce(t, a, b)
	})
}

// A migrator stalls during its cleanup, after it has read a calendar that the target had of its own.
func TestStalledMigratorKeepsANewerCalendar(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{})
		put := func(s *site, day string) {
			_, err := s.PutCalendar(t.Context(), core.Calendar{Name: "holidays", Days: []core.DayOff{{Day: 11316, Name: day}}})
			must(t, err)
		}
		a.put(job("a", core.Manual(), ""))
		put(a, "source")
		put(b, "old")
		inCleanup := func(store core.Store, prefix string) bool { return store == b.store && prefix == "calendar/" }
		first := startCommand(stall{read: inCleanup}, migration(a, b))
		first.wantStalled(t)
		put(b, "new")
		first.wake()

		if calendars, err := b.Calendars(t.Context()); err != nil || calendars[0].Days[0].Name != "new" {
			t.Errorf("the calendars are %+v: %v", calendars, err)
		}
	})
}

// A replyLosingStore loses the response to the first write that creates a task.
type replyLosingStore struct {
	core.Store

	onLoss func() // called before the client learns of the loss
}

func (s *replyLosingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	if len(ops) == 0 || !strings.HasPrefix(ops[0].Old.Key, "job/work~") || s.onLoss == nil {
		return applied, err
	}
	s.onLoss()
	s.onLoss = nil
	return core.Applied{Results: slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(ops))}, nil
}

// A client's response is lost during a migration. Before the client resends its write, a move back may
// take the task out of the full store, which then gets space again.
func TestResentTaskRunsOnceAfterAMoveBack(t *testing.T) {
	for movesBack, want := range map[bool]error{false: nil, true: core.ErrUncertain} {
		t.Run(fmt.Sprint("moves back: ", movesBack), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a, b := newSite(t, core.Options{}), newSite(t, core.Options{})
				a.put(job("a", core.Manual(), ""))
				pair{a, b}.migrate(1, 3, 0, nil)
				var moveErr error
				client, err := core.New(&replyLosingStore{b.store, func() {
					if movesBack {
						full := quota.New(b.store)
						full.Full.Store(true)
						_, moveErr = transfer.Migrate(t.Context(), full, a.store, core.MigrateOptions{AllowUnserved: true})
					}
				}}, nil)
				must(t, err)

				if _, err := client.Enqueue(t.Context(), core.Task{Handler: "work"}); !errors.Is(err, want) {
					t.Errorf("the client got %v, want %v", err, want)
				}
				must(t, moveErr)
				a.start()
				b.start()
				time.Sleep(time.Minute)
				a.stop()
				b.stop()
				if runs := len(a.runs) + len(b.runs); runs != 1 {
					t.Errorf("the task ran %d times", runs)
				}
			})
		})
	}
}
