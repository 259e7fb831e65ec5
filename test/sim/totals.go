//go:build belfrysim

package sim

import (
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
)

// Totals counts the events of one or more simulations.
type Totals struct {
	Seeds, Fires, Claims, Starts, Commits, Conflicts, Uncertain, Late, Refused, Kills, Freezes, Drains, Failovers, Lost, UserOps, Locks, Batches, Grouped, Followed, Everywhere, Requested uint64
	Tasks, Parked, Debounced, Expired, Metered, Checkpoints, Snoozes                                                                                                                       uint64
	UnionStarts, SharedStarts, Intervals, Survivors, Joined, JoinedInWindow                                                                                                                uint64
	Terms, Installs, Resets, Renewed                                                                                                                                                       uint64 // Raft only
}

// Add adds another simulation's totals.
func (t *Totals) Add(o *Totals) {
	to, from := reflect.ValueOf(t).Elem(), reflect.ValueOf(o).Elem()
	for i := range to.NumField() {
		to.Field(i).SetUint(to.Field(i).Uint() + from.Field(i).Uint())
	}
}

// String formats the totals as one line.
func (t *Totals) String() string {
	members := ""
	if t.Terms > 0 {
		members = fmt.Sprintf(", %d terms of leaders, %d snapshots sent, %d connections reset, %d disks lost", t.Terms, t.Installs, t.Resets, t.Renewed)
	}
	timing := ""
	if t.UnionStarts+t.Intervals+t.Joined > 0 {
		timing = fmt.Sprintf(", %d starts of unions (%d at shared times), %d intervals after completion (%d such jobs ran after the faults), %d joined starts (%d with a window)",
			t.UnionStarts, t.SharedStarts, t.Intervals, t.Survivors, t.Joined, t.JoinedInWindow)
	}
	return fmt.Sprintf("%d seeds: %d fire times decided, %d claims, %d starts, %d commits in %d batches, %d conflicts, %d unknown outcomes (%d executed late), "+
		"%d refused for their epoch, %d kills, %d freezes, %d drains, %d failovers (%d commits lost), %d user operations, %d locks, %d starts in groups, %d downstream starts, %d triggers for every pod, %d requested runs, "+
		"%d tasks (parked %d times), %d debounced requests, %d passed deadlines, %d rate-limited starts, %d checkpoints, %d snoozes%s%s",
		t.Seeds, t.Fires, t.Claims, t.Starts, t.Commits, t.Batches, t.Conflicts, t.Uncertain, t.Late, t.Refused, t.Kills, t.Freezes, t.Drains,
		t.Failovers, t.Lost, t.UserOps, t.Locks, t.Grouped, t.Followed, t.Everywhere, t.Requested, t.Tasks, t.Parked, t.Debounced, t.Expired, t.Metered, t.Checkpoints, t.Snoozes, timing, members)
}

// counters holds the totals while a simulation is running.
type counters struct {
	batches, conflicts, uncertain, late, refused, userOps, locks, kills, freezes, drains, failovers, lost, requested atomic.Uint64
	terms, installs, resets, renewed                                                                                 atomic.Uint64
}

func (w *world) counted(results []core.Result) {
	for i := range results {
		switch {
		case isConflict(results[i].Err):
			w.count.conflicts.Add(1)
		case isUncertain(results[i].Err):
			w.count.uncertain.Add(1)
		}
	}
}

func (w *world) totals() Totals {
	t := w.check.totals()
	c := &w.count
	t.Seeds, t.Conflicts, t.Uncertain, t.Late, t.Refused = 1, c.conflicts.Load(), c.uncertain.Load(), c.late.Load(), c.refused.Load()
	t.Kills, t.Freezes, t.Drains, t.Failovers, t.Lost = c.kills.Load(), c.freezes.Load(), c.drains.Load(), c.failovers.Load(), c.lost.Load()
	t.UserOps, t.Locks, t.Batches = c.userOps.Load(), c.locks.Load(), c.batches.Load()
	t.Terms, t.Installs, t.Resets, t.Renewed = c.terms.Load(), c.installs.Load(), c.resets.Load(), c.renewed.Load()
	t.Requested = c.requested.Load()
	return t
}
