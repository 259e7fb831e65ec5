package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

const (
	reminderInterval = 12 * time.Hour // minimum time between reminders for a job that keeps failing
	flapWindow       = time.Hour      // within this time after a recovery, only three consecutive failures are reported
	staleFailureAge  = 24 * time.Hour // the very first check does not report failures older than this
)

// An alertState tracks a job that has a problem or has recently recovered.
type alertState struct {
	Seen        map[string]time.Time `json:"s,omitempty"` // when each current problem was first seen, by kind
	Reported    map[string]time.Time `json:"t,omitempty"` // when each problem was last reported, by kind
	RecoveredAt time.Time            `json:"c,omitzero"`  // when the job last recovered
	LastFailure time.Time            `json:"f,omitzero"`  // time of the latest reported failure

	// Receivers holds the names of the receivers to notify when the job recovers. It is nil if the
	// alert was stored without this field.
	Receivers []string `json:"r,omitzero"`
}

// open reports whether the job has a problem, as far as the state knows. c may be nil.
func (c *alertState) open() bool { return c != nil && len(c.Seen)+len(c.Reported) > 0 }

// reported reports whether a notice of the given kind is unresolved.
func (c *alertState) reported(kind string) bool {
	return !c.Reported[kind].IsZero() || !c.Reported[kind+consequenceMark].IsZero()
}

// succeededSinceReports reports whether there are unresolved notices, and the job has worked since all of them.
func (c *alertState) succeededSinceReports(j *core.JobStatus) bool {
	for _, reported := range c.Reported {
		if !succeededSince(j, reported) {
			return false
		}
	}
	return len(c.Reported) > 0 && explain.Streak(j).Times == 0
}

// succeededSince reports whether a run of the job has succeeded after t.
func succeededSince(j *core.JobStatus, t time.Time) bool {
	return explain.Later(j.LastSuccess, explain.LastSuccess(j)).After(t)
}

// needed reports whether the state must keep c.
func (c *alertState) needed(now time.Time) bool {
	return c.open() || now.Sub(c.RecoveredAt) < flapWindow
}

// evaluate updates the state from a snapshot and returns the new notices.
func (m *state) evaluate(x *snapshot) []Notice {
	m.trackHolds(x)
	before, successes := m.takeRead(x)
	var notices []Notice
	for i := range x.Jobs {
		j := &x.Jobs[i]
		c := cmp.Or(before[j.ID], &alertState{})
		delete(before, j.ID)
		if j.Labels[LabelNotify] == off {
			notices = append(notices, c.abandon(j.ID, "notifications for the job were turned off", x.Now)...)
			continue
		}
		m.trackTimer(j, successes, x)
		found := x.conditionsOf(j)
		alerts := len(m.Alerts) + len(before)
		if x.subset != nil && !c.open() && len(found) > 0 {
			if found = x.subset.admit(j, found, alerts, &m.Scan); len(found) == 0 {
				if c.needed(x.Now) {
					m.Alerts[j.ID] = c
				}
				continue
			}
		}
		if j.Paused != nil {
			found = nil
		}
		if len(found) == 0 && x.postponesRecovery(j, c) {
			c.Seen = nil
		} else {
			notices = append(notices, c.evaluate(j, found, m.LastCheck, x.Now)...)
		}
		if c.open() || c.needed(x.Now) && (x.subset == nil || alerts < maxTracked) {
			m.Alerts[j.ID] = c
		}
	}
	if x.Migrating {
		maps.Copy(m.Alerts, before)
		maps.Copy(successes, m.Successes)
		maps.Copy(m.Successes, successes)
		clear(before)
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		notices = append(notices, before[id].abandon(id, "the job was deleted", x.Now)...)
	}
	m.LastCheck = x.Now
	return notices
}

// takeRead removes the alerts and timers of the jobs that a check has read from the state, and
// returns them. A job that the check has not read is neither deleted nor recovered.
func (m *state) takeRead(x *snapshot) (map[string]*alertState, map[string]success) {
	alerts, successes := m.Alerts, m.Successes
	m.Alerts, m.Successes = map[string]*alertState{}, map[string]success{}
	if x.subset == nil {
		return alerts, successes
	}
	for id, c := range alerts {
		if x.subset.read[id] {
			continue
		}
		if delete(alerts, id); c.needed(x.Now) {
			m.Alerts[id] = c
		}
	}
	for id, s := range successes {
		if !x.subset.read[id] {
			m.Successes[id] = s
			delete(successes, id)
		}
	}
	return alerts, successes
}

// abandon resolves the alert of a job that was deleted or had its notifications turned off. The
// notice has the kind [Recovered], because receivers' templates use that kind to resolve incidents.
func (c *alertState) abandon(job, reason string, now time.Time) []Notice {
	if len(c.Reported) == 0 {
		return nil
	}
	return []Notice{{
		Job: job, Kind: Recovered, Problem: reason, Since: now.UTC(), Detected: now.UTC(),
		receivers: c.Receivers, broadcast: c.Receivers == nil,
	}}
}

// evaluate returns the notices to send for a job that currently has the conditions in found. The
// argument lastCheck is the time of the previous check.
func (c *alertState) evaluate(j *core.JobStatus, found []condition, lastCheck, now time.Time) []Notice {
	if len(found) == 0 {
		return c.close(j, lastCheck, now)
	}

	var notices []Notice
	before, seen := c.Seen, map[string]time.Time{}
	// A mild delay does not hold back a recovery, unless it continues a reported delay.
	if len(found) == 1 && found[0].mild && !c.reported(Overdue) {
		notices = c.close(j, lastCheck, now)
	}
	for i := range found {
		t := &found[i]
		seen[t.key()] = cmp.Or(before[t.key()], now)
		if t.Since.IsZero() {
			t.Since = seen[t.key()]
		}
		if !c.due(t, seen[t.key()], now) {
			continue
		}
		if c.Reported == nil {
			c.Reported, c.Receivers = map[string]time.Time{}, []string{}
		}
		c.Reported[t.key()] = now
		if t.kind == Failing {
			c.LastFailure = t.last
			if lastCheck.IsZero() && now.Sub(t.last) > staleFailureAge {
				continue
			}
		}
		notices = append(notices, noticeOf(j, t, now))
	}
	c.Seen = seen
	return notices
}

// due reports whether a notice for the condition should be sent now.
func (c *alertState) due(t *condition, seen, now time.Time) bool {
	reported, was := c.Reported[t.key()]
	switch {
	case t.kind != Failing:
		return !was && !t.mild && now.Sub(seen) >= delayOf(&t.Problem)
	case was:
		return t.last.After(c.LastFailure) && now.Sub(reported) >= reminderInterval
	}
	return c.RecoveredAt.IsZero() || now.Sub(c.RecoveredAt) >= flapWindow || t.Times >= 3
}

// close returns a recovery notice for a healthy job if a problem was reported earlier. For a job that
// has failed and recovered between two checks, it returns both notices.
func (c *alertState) close(j *core.JobStatus, lastCheck, now time.Time) []Notice {
	reported, receivers := len(c.Reported) > 0, c.Receivers
	c.Seen = nil
	c.Reported = nil
	c.Receivers = nil

	var notices []Notice
	if !reported {
		o := explain.LastFailure(j)
		if o == nil || !c.RecoveredAt.IsZero() || lastCheck.IsZero() || !o.Ended.After(lastCheck) {
			return nil
		}
		failure := health.Problem{Kind: health.JobFailing, Severity: health.Notice, Since: o.Fire, Cause: "the run " + explain.OutcomePhrase(o.Kind)}
		notices, receivers = append(notices, noticeOf(j, &condition{Problem: failure, kind: Failing}, now)), nil
	}

	c.RecoveredAt = now
	recovery := noticeOf(j, &condition{kind: Recovered}, now)
	recovery.receivers = receivers
	return append(notices, recovery)
}

// These job labels control notifications for the job.
const (
	LabelNotify = "notify"                // the value "off" disables notifications
	LabelWithin = core.LabelSuccessWithin // a duration such as 25h; notify if the job has not succeeded for that long

	off = "off"
)
