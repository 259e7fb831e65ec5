package step

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/jobtype"
)

// decisions prints the decisions of a step, one per line.
func (sc *script) decisions(before *State, ef *Effects, now clock.Micros) {
	for i := range ef.Ended {
		if len(ef.Ended) <= 5 || ef.Ended[i].Run.Attempt == 0 {
			sc.outcome(&ef.Ended[i])
		}
	}
	if n := len(ef.Ended); n > 5 {
		fmt.Fprintf(&sc.out, "end %d runs: %s\n", n, ef.Ended[0].Kind)
	}
	for i := range ef.Retries {
		r := &ef.Retries[i].Run
		if sc.st.waiting(r.Fire) {
			fmt.Fprintf(&sc.out, "retry %s attempt=%d from %s%s\n", clockText(r.Fire), r.Attempt, clockText(r.Due), takeoversText(r))
		}
	}
	for i := 0; ef.Outbox != nil && i < len(ef.Outbox.Outbox); i++ {
		up := &ef.Outbox.Outbox[i]
		audience := "downstream"
		if up.onlyForJoins() {
			audience = "only to joins"
		}
		fmt.Fprintf(&sc.out, "deliver %s %s: %s\n", audience, clockText(up.Fire), strings.Join(up.To, ", "))
	}
	if ef.Discarded {
		fmt.Fprintln(&sc.out, "replace with a marker")
	}
	if len(sc.st.Join.LatestRound(sc.spec)) > 0 && !slices.Equal(before.Join, sc.st.Join) {
		fmt.Fprintf(&sc.out, "join waits for %s\n", strings.Join(sc.st.Join.LatestRound(sc.spec).Missing(sc.spec), ", "))
	}
	reported := 0
	for i := range sc.st.Runs {
		r := &sc.st.Runs[i]
		old := before.find(r.Fire)
		switch {
		case IsUnaccepted(r.Claim) && (old == nil || old.Claim != r.Claim):
			fmt.Fprintf(&sc.out, "assign %s attempt=%d token=%d to %s\n", clockText(r.Fire), r.Attempt, sc.tokens[r.Token], r.Owner())
		case r.Fresh() && old == nil:
			fmt.Fprintf(&sc.out, "wait %s%s\n", clockText(r.Fire), causeText(r))
		case r.Cancel != "" && old != nil && old.Cancel != r.Cancel:
			if reported++; reported > 3 {
				continue
			}
			fmt.Fprintf(&sc.out, "request cancel %s: %s\n", clockText(r.Fire), r.Cancel)
		}
	}
	if reported > 3 {
		fmt.Fprintf(&sc.out, "and %d more\n", reported-3)
	}
	if n := len(ef.Start); n > 5 {
		fmt.Fprintf(&sc.out, "claim %s to %s, %d of them\n", clockText(ef.Start[0].Fire), clockText(ef.Start[n-1].Fire), n)
		return
	}
	for i := range ef.Start {
		r := &ef.Start[i]
		start := "now"
		if due := sc.spec.DueAt(r.Fire); !r.Manual() && due > now {
			start = clockText(due)
		}
		fmt.Fprintf(&sc.out, "claim %s attempt=%d token=%d start=%s%s%s\n",
			clockText(r.Fire), r.Attempt, sc.tokens[r.Token], start, causeText(r), takeoversText(r))
	}
}

func (sc *script) outcome(o *EndedRun) {
	reason := ""
	if o.Reason != "" {
		reason = ": " + o.Reason
	}
	if o.Run.Attempt > 0 {
		on := ""
		if o.Session != "" {
			on = " on " + o.Session
		}
		fmt.Fprintf(&sc.out, "end %s %s attempt=%d%s%s\n", clockText(o.Run.Fire), o.Kind, o.Run.Attempt, on, reason)
		return
	}
	kind := strings.TrimPrefix(o.Kind.String(), "skipped-")
	if o.Count == 1 {
		fmt.Fprintf(&sc.out, "skip %s %s%s\n", clockText(o.Run.Fire), kind, reason)
		return
	}
	fmt.Fprintf(&sc.out, "skip %s to %s, %d of them, %s%s\n", clockText(o.Run.Fire), clockText(o.Through), o.Count, kind, reason)
}

// written prints the record's new version, its due time and the reason for that due time.
func (sc *script) written(ef *Effects, now clock.Micros) {
	switch {
	case ef.Remove:
		fmt.Fprintln(&sc.out, "the record is removed")
		return
	case !ef.Changed && ef.Due == sc.due:
		fmt.Fprintln(&sc.out, "unchanged")
		return
	}
	sc.version++
	if ef.Queue == keyspace.WaitingQueue {
		fmt.Fprintf(&sc.out, "v%d %s\n", sc.version, sc.positionText(ef, now))
		return
	}
	fmt.Fprintf(&sc.out, "v%d %s\n", sc.version, sc.dueText(ef.Due, now))
}

func (sc *script) positionText(ef *Effects, now clock.Micros) string {
	line := lane.LineAt(ef.Due)
	if line < lane.FirstPlainLine {
		return fmt.Sprintf("expires %s in line %d", clockText(dueTime(&sc.st, ef)), line)
	}
	return fmt.Sprintf("in lane %q at %s", sc.st.Lane, clockText(lane.TimeAt(ef.Due, now)))
}

func (sc *script) dueText(due, now clock.Micros) string {
	if due == 0 {
		return "due never"
	}
	text := "due " + clockText(due)
	for i := range sc.st.Runs {
		if r := &sc.st.Runs[i]; r.Due == due && r.Claim != "" {
			return text + " claim-expiry"
		} else if r.Due == due && due > now {
			return text + " retry"
		}
	}
	switch {
	case sc.st.Cursor != 0 && due == sc.spec.DueAt(sc.st.Cursor):
		return text + " fire"
	case sc.st.Mode == ModePaused && due == sc.st.Until:
		return text + " resumes"
	case sc.st.Mode == ModeDeleted && due == sc.st.RemoveAt:
		return text + " tombstone-expiry"
	case sc.st.HasOutbox() && due == sc.st.Chain.RedeliverAt:
		return text + " redelivery"
	case sc.st.Idle():
		return text + " removed"
	case due == now+GroupWait:
		return text + " group-slot"
	case due == now+OwnerRecheckInterval:
		return text + " owner"
	case due <= now:
		return text + " at once"
	}
	return text
}

// counts prints the number of fire times, broken down by outcome.
func (sc *script) counts() {
	c := sc.st.Counts
	parts := []string{}
	add := func(n uint64, name string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, name))
		}
	}
	add(uint64(len(sc.st.Runs)), "live")
	for k := jobtype.Succeeded; k <= jobtype.SkippedOverlap; k++ {
		add(*sc.st.Counts.of(k), k.String())
	}
	if len(parts) == 0 {
		parts = []string{"nothing"}
	}
	fmt.Fprintf(&sc.out, "%d fires = %s\n", c.Fires, strings.Join(parts, " + "))
}

func (st *State) waiting(fire clock.Micros) bool {
	r := st.find(fire)
	return r != nil && r.Claim == ""
}

func causeText(r *Run) string {
	text := ""
	if r.Cause != jobtype.CauseSchedule {
		text = " " + r.Cause.String()
	}
	if r.Nominal != 0 {
		text += " for " + clockText(r.Nominal)
	}
	return text
}

func takeoversText(r *Run) string {
	if r.Takeovers == 0 {
		return ""
	}
	return fmt.Sprintf(" (takeover %d of %d)", r.Takeovers, maxTakeovers)
}
