package transfer_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// A stalledCommand is a process that stalls at a write. The writes that it sends from then on are
// lost, and it learns that only when it wakes up.
type stalledCommand struct {
	stallsAt func(ops []core.Op) bool // called for each write, until it returns true

	stalled, woken, ended chan struct{}

	mu   sync.Mutex
	late []string // keys of the records that the command has changed after it woke up
}

// startCommand runs a command until it stalls or ends. The command must pass its stores through connect.
func startCommand(stallsAt func([]core.Op) bool, run func(connect func(*site) core.Store)) *stalledCommand {
	c := &stalledCommand{stallsAt: stallsAt, stalled: make(chan struct{}), woken: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		run(func(s *site) core.Store { return stallingStore{s.store, c} })
	}()
	select {
	case <-c.stalled:
	case <-c.ended:
	}
	return c
}

// wake lets the command continue, and waits for its end.
func (c *stalledCommand) wake() {
	close(c.woken)
	<-c.ended
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// A stallingStore is the connection of a stalledCommand.
type stallingStore struct {
	core.Store

	command *stalledCommand
}

func (s stallingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	c := s.command
	c.mu.Lock()
	if len(ops) > 0 && !isClosed(c.stalled) && c.stallsAt(ops) {
		close(c.stalled)
	}
	c.mu.Unlock()
	if isClosed(c.stalled) && !isClosed(c.woken) {
		<-c.woken
		return core.Applied{Results: slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(ops))}, nil
	}

	applied, err := s.Store.Apply(ctx, ops)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, result := range applied.Results {
		if result.Err == nil && isClosed(c.woken) {
			c.late = append(c.late, ops[i].Old.Key)
		}
	}
	return applied, err
}

func writeNumber(n int) func([]core.Op) bool {
	return func([]core.Op) bool {
		n--
		return n == 0
	}
}

// deliveryOf matches a write that stores the definition of a job.
func deliveryOf(id string) func([]core.Op) bool {
	return func(ops []core.Op) bool {
		return slices.ContainsFunc(ops, func(op core.Op) bool { return op.Old.Key == "job/"+id && len(op.New.Spec) > 0 })
	}
}

func migration(from, to *site) func(connect func(*site) core.Store) {
	return func(connect func(*site) core.Store) {
		_, _ = transfer.Migrate(from.t.Context(), connect(from), connect(to), core.MigrateOptions{AllowUnserved: true})
	}
}

// A migrator stalls at a delivery while the job moves there and back. A third move begins, and the
// target's pods declare the job again, so that it waits for that move when the first migrator wakes up.
func TestStalledDeliveryDoesNotReachALaterMove(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()
		tick := job("tick", core.Every(time.Second), "")
		tick.Misfire = core.Misfire{After: time.Hour}
		a.put(tick)

		first := startCommand(deliveryOf("tick"), migration(a, b))
		must(t, b.migrateTo(a))
		pair{a, b}.migrate(1, 3, 0, nil)
		time.Sleep(time.Second)
		b.put(tick)
		first.wake()
		time.Sleep(5 * time.Second)
		if err := a.migrateTo(b); err != nil {
			t.Error(err)
		}

		time.Sleep(5 * time.Second)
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
	must(t, s.Hold(ctx, core.Hold{Queue: "other", Reason: "maintenance"}))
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
	type command = func(connect func(*site) core.Store)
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
			restore := func(connect func(*site) core.Store) {
				_, _ = transfer.Restore(a.t.Context(), connect(b), bytes.NewReader(file), transfer.RestoreOptions{})
			}
			return restore, func() {
				_, err := b.restore(file, transfer.RestoreOptions{})
				must(a.t, err)
				must(a.t, b.migrateTo(newSite(a.t, core.Options{})))
			}
		},
		"abandon": func(a, b *site) (command, func()) {
			must(a.t, a.migrateTo(b))
			abandon := func(connect func(*site) core.Store) {
				if client, err := core.New(connect(a), nil); err == nil {
					_, _ = client.AbandonMigration(a.t.Context())
				}
			}
			return abandon, func() {
				if m, _ := a.Migration(a.t.Context()); m != nil {
					_, err := a.AbandonMigration(a.t.Context())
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
					c := startCommand(writeNumber(write), run)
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
		must(t, a.Hold(t.Context(), core.Hold{Queue: "other", Reason: "maintenance"}))
		changesHolds := func(ops []core.Op) bool {
			return ops[0].Old.Key == "maintenance" && ops[0].Old.Version != 0 && !bytes.Contains(ops[0].New.State, []byte(`"moved"`))
		}
		first := startCommand(changesHolds, migration(a, b))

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
