package faults_test

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

// A nemesisLog is everything that the nemesis's verdict is based on.
type nemesisLog struct {
	jobs      map[string]expectation
	holds     []confirmedHold
	healed    time.Time // when the last fault had ended
	processes []*process
	incidents []core.Outcome // from the store; they can only explain why a run is not in the logs
}

// An expectation describes what the handlers must do for one job or task.
type expectation struct {
	fires        []time.Time // fire times of a recurring job
	oneOff       bool
	acknowledged bool // the store has accepted the one-off work
	atMostOnce   bool
	grouped      bool
	downstream   string // the job that each success triggers

	interval time.Duration // interval after completion
	requires []string      // upstream jobs of a join
	sameFire bool          // the join's window pairs only runs for the same fire time
}

// A confirmedHold is a period in which some pods must claim nothing.
type confirmedHold struct {
	since map[string]time.Time // by process name, when its heartbeat had confirmed the hold
	until time.Time
}

// A process is the log of one pod from its start to its exit.
type process struct {
	name   string
	fleet  string
	lines  []runlog.Line
	exited time.Time // zero while the process runs

	// impaired holds the periods in which a fault froze this process, partitioned it or delayed its
	// replies. Such a pod can keep its session and still fail to renew a claim.
	impaired []period
}

// opened reports whether the process has logged the opening of a session.
func (p *process) opened(session string) bool {
	return slices.ContainsFunc(p.lines, func(l runlog.Line) bool { return l.Step == runlog.SessionOpened && l.Session == session })
}

// A period is a span of time.
type period struct{ from, to time.Time }

// overlap returns how long two periods have in common. It is negative if they do not meet.
func (p period) overlap(q period) time.Duration {
	return slices.MinFunc([]time.Time{p.to, q.to}, time.Time.Compare).Sub(slices.MaxFunc([]time.Time{p.from, q.from}, time.Time.Compare))
}

// trustedFor is how long after its last heartbeat a pod gives up its session.
const trustedFor = nemesisTTL * 4 / 5

// connectivity returns the periods in which the process's heartbeats reached the store, and the
// periods in which they did not.
func (p *process) connectivity() (connected, disconnected []period) {
	last := cmp.Or(p.exited, time.Now())
	for i := range p.lines {
		switch line := &p.lines[i]; line.Step { //nolint:exhaustive // only the sessions matter
		case runlog.SessionOpened:
			if n := len(disconnected); n > 0 {
				disconnected[n-1].to = line.Time
			}
			connected = append(connected, period{line.Time, last})
		case runlog.SessionLost:
			lastHeartbeat := line.Time.Add(-trustedFor)
			connected[len(connected)-1].to = lastHeartbeat
			disconnected = append(disconnected, period{lastHeartbeat, last})
		}
	}
	return connected, disconnected
}

// isolations returns the periods in which other pods were entitled to declare p dead: p was
// disconnected while another pod was connected for at least half a TTL. An outage of the store for
// all pods is not such a period.
func (h *nemesisLog) isolations(p *process) []period {
	_, disconnected := p.connectivity()
	return slices.DeleteFunc(disconnected, func(gap period) bool {
		return !slices.ContainsFunc(h.processes, func(other *process) bool {
			connected, _ := other.connectivity()
			return other != p && other.fleet == p.fleet && slices.ContainsFunc(connected, func(c period) bool { return c.overlap(gap) >= nemesisTTL/2 })
		})
	})
}

// runs returns the calls of the handlers for each trigger that has started.
func (h *nemesisLog) runs() map[core.Trigger]runlog.Run {
	all := map[core.Trigger]runlog.Run{}
	for _, p := range h.processes {
		for i := range p.lines {
			line := &p.lines[i]
			if run, ok := all[line.Trigger].Add(p.name, line); ok {
				all[line.Trigger] = run
			}
		}
	}
	return all
}
