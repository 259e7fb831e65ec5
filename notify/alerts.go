package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/timetext"
)

// These are the kinds of [Notice]. The first five are job states that the dashboard also shows.
const (
	Failing    = health.StateFailing    // the latest run failed and has no retries left
	Unserved   = health.StateUnserved   // no pod can run the job
	Overdue    = health.StateOverdue    // the job is due, but unclaimed or blocked by downstream jobs
	Unreadable = health.StateUnreadable // this pod cannot read the job's definition
	Blocked    = health.StateBlocked    // a join waits for an upstream job that needs attention
	Silent     = "silent"               // the job has not succeeded within the duration in its success-within label
	Recovered  = "recovered"            // the job's earlier problems are resolved
)

const (
	gracePeriod      = time.Minute    // delay before reporting an unserved, overdue or unreadable job, to allow for pod restarts
	reminderInterval = 12 * time.Hour // minimum time between reminders for a job that keeps failing
	flapWindow       = time.Hour      // within this time after a recovery, only three consecutive failures are reported
	staleFailureAge  = 24 * time.Hour // the very first check does not report failures older than this
)

// A condition is one problem that a job currently has.
type condition struct {
	kind, problem, remedy string
	since                 time.Time
	times                 int
	atLeast               bool      // times is a lower bound
	last                  time.Time // time of the latest failure
	mild                  bool      // the job is late, but keeps running
}

// An alertState tracks a job that has a problem or has recently recovered.
type alertState struct {
	Seen        map[string]time.Time `json:"s,omitempty"` // when each current problem was first seen, by kind
	Reported    map[string]time.Time `json:"t,omitempty"` // when each problem was last reported, by kind
	RecoveredAt time.Time            `json:"c,omitzero"`  // when the job last recovered
	LastFailure time.Time            `json:"f,omitzero"`  // time of the latest reported failure

	// Receivers holds the names of the receivers to notify when the job recovers. It is nil if the
	// alert was saved by an earlier version of belfry that did not have this field.
	Receivers []string `json:"r,omitzero"`
}

// open reports whether the job has a problem, as far as the state knows. c may be nil.
func (c *alertState) open() bool { return c != nil && len(c.Seen)+len(c.Reported) > 0 }

// needed reports whether the state must keep c.
func (c *alertState) needed(now time.Time) bool {
	return c.open() || now.Sub(c.RecoveredAt) < flapWindow
}

// A success records the last success of a job that has the [LabelWithin] label.
type success struct {
	At    time.Time `json:"t"` // time of the last success, or when the job was first seen if it has had none
	Count uint64    `json:"n"`

	Limit time.Duration `json:"l,omitempty"` // value of the label; set only in a large store
}

// evaluate updates the state from a snapshot and returns the new notices.
func (m *state) evaluate(x *snapshot) []Notice {
	judge := health.Judge{Now: x.now, Pods: x.pods, Required: x.required, Starters: x.starters}
	m.trackHolds(x)
	before, successes := m.takeRead(x)
	var notices []Notice
	for i := range x.jobs {
		j := &x.jobs[i]
		c := cmp.Or(before[j.ID], &alertState{})
		delete(before, j.ID)
		if j.Labels[LabelNotify] == off {
			notices = append(notices, c.abandon(j.ID, "notifications for the job were turned off", x.now)...)
			continue
		}
		found := slices.Concat(x.duringHold(&j.Job, c, conditionsOf(j, &judge)), x.checkJoin(j, c, &judge), m.checkSuccessWithin(j, c, successes, x))
		alerts := len(m.Alerts) + len(before)
		if x.subset != nil && !c.open() && len(found) > 0 {
			if found = x.subset.admit(j, found, alerts, &m.Scan); len(found) == 0 {
				if c.needed(x.now) {
					m.Alerts[j.ID] = c
				}
				continue
			}
		}
		if j.Paused != nil {
			c.Seen = nil
		} else {
			notices = append(notices, c.evaluate(j, found, m.LastCheck, x.now)...)
		}
		if c.open() || c.needed(x.now) && (x.subset == nil || alerts < maxTracked) {
			m.Alerts[j.ID] = c
		}
	}
	if x.partial {
		maps.Copy(m.Alerts, before)
		maps.Copy(successes, m.Successes)
		maps.Copy(m.Successes, successes)
		clear(before)
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		notices = append(notices, before[id].abandon(id, "the job was deleted", x.now)...)
	}
	m.LastCheck = x.now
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
		if delete(alerts, id); c.needed(x.now) {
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

// checkSuccessWithin returns a [Silent] condition if the job has not succeeded within the duration
// in its [LabelWithin] label. The time under a hold does not count, unless the condition was already
// reported.
func (m *state) checkSuccessWithin(j *core.JobStatus, c *alertState, before map[string]success, x *snapshot) []condition {
	limit, err := within(j.Labels)
	if err != nil { // report an invalid label, or the job would go unmonitored without anyone noticing
		return []condition{{kind: Silent, problem: err.Error()}}
	}
	if limit == 0 || j.Finished {
		return nil
	}
	s, known := before[j.ID]
	delete(before, j.ID)
	if x.subset == nil {
		s = s.next(j, known, explain.LastSuccess(j), x.now)
		m.Successes[j.ID] = s
	} else {
		latest := recordedStart(j)
		s = s.next(j, known, latest, x.now)
		s.Limit = limit
		// A timer that the job's record can restore only speeds up detection, so it gets less room.
		switch timers, restorable := len(m.Successes)+len(before), s.At.Equal(latest); {
		case timers < maxTracked/2, !restorable && (known || timers < maxTracked):
			m.Successes[j.ID] = s
		case !restorable && j.Paused == nil:
			x.subset.refuse(j.ID, &m.Scan)
		}
	}
	elapsed := x.now.Sub(s.At)
	_, reported := c.Reported[Silent]
	if !reported {
		elapsed -= m.timeOnHold(&j.Job, s.At, x.now)
	}
	if elapsed <= limit {
		return nil
	}
	return []condition{{
		kind: Silent, since: s.At,
		problem: fmt.Sprintf("no successful run since %s; expected one within %s", explain.UTC(s.At.Truncate(time.Second)), timetext.Short(limit)),
	}}
}

// recordedStart returns when the job's success-within timer last started according to the job's own
// record, or zero if the record does not show that.
func recordedStart(j *core.JobStatus) time.Time {
	start := explain.Later(explain.LastSuccess(j), j.LastSuccess)
	for i := range j.Acts {
		if a := &j.Acts[i]; a.Did == "resumed" {
			start = explain.Later(start, a.Time)
		}
	}
	return start
}

// conditionsOf derives a job's conditions from its health, so that notifications agree with the
// dashboard. A job can be both stalled and failing, although the dashboard shows only one state.
func conditionsOf(j *core.JobStatus, judge *health.Judge) (found []condition) {
	if h, stalled := judge.Stall(j); stalled {
		found = append(found, condition{kind: h.State, problem: h.Problem, remedy: h.Remedy, since: h.Since, mild: judge.OnlyLate(j, &h)})
	}
	if h, failing := judge.Failure(j); failing {
		t := condition{kind: Failing, problem: h.Problem, since: h.Since, times: h.Times, atLeast: h.AtLeast}
		if o := explain.LastFailure(j); o != nil {
			t.last = o.Ended
		}
		found = append(found, t)
	}
	return found
}

// evaluate returns the notices to send for a job that currently has the conditions in found. The
// argument lastCheck is the time of the previous check.
func (c *alertState) evaluate(j *core.JobStatus, found []condition, lastCheck, now time.Time) []Notice {
	if len(found) == 0 {
		return c.close(j, lastCheck, now)
	}
	// A mild delay does not hold back a recovery, unless it continues a reported delay.
	if _, reported := c.Reported[Overdue]; len(found) == 1 && found[0].mild && !reported {
		seen := cmp.Or(c.Seen[Overdue], now)
		notices := c.close(j, lastCheck, now)
		c.Seen = map[string]time.Time{Overdue: seen}
		return notices
	}

	var notices []Notice
	seen := map[string]time.Time{}
	for i := range found {
		t := &found[i]
		seen[t.kind] = cmp.Or(c.Seen[t.kind], now)
		if t.since.IsZero() {
			t.since = seen[t.kind]
		}
		if !c.due(t, seen[t.kind], now) {
			continue
		}
		if c.Reported == nil {
			c.Reported, c.Receivers = map[string]time.Time{}, []string{}
		}
		c.Reported[t.kind] = now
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
	reported, was := c.Reported[t.kind]
	switch t.kind {
	case Failing:
		if was {
			return t.last.After(c.LastFailure) && now.Sub(reported) >= reminderInterval
		}
		return c.RecoveredAt.IsZero() || now.Sub(c.RecoveredAt) >= flapWindow || t.times >= 3
	case Silent:
		return !was
	case Blocked:
		return !was && now.Sub(seen) >= joinGracePeriod
	}
	return !was && !t.mild && now.Sub(seen) >= gracePeriod
}

// close returns a recovery notice for a healthy job if a problem was reported earlier. It also does
// so for a job that failed and recovered between two checks.
func (c *alertState) close(j *core.JobStatus, lastCheck, now time.Time) []Notice {
	t := condition{kind: Recovered, since: now}
	reported := len(c.Reported) > 0
	c.Seen, c.Reported = nil, nil
	for i := range j.Recent {
		o := &j.Recent[i]
		if !reported && c.RecoveredAt.IsZero() && !lastCheck.IsZero() && explain.Bad(o.Kind) && o.Ended.After(lastCheck) {
			reported, t.problem = true, "the run of "+explain.Instant(o.Fire)+" had failed"
		}
	}
	if !reported {
		return nil
	}
	c.RecoveredAt = now
	notice := noticeOf(j, &t, now)
	notice.receivers, c.Receivers = c.Receivers, nil
	return []Notice{notice}
}

// next returns the job's last success as of the current check. The argument latest is the last
// success that the job's record shows. The timer restarts while the job is paused.
func (s success) next(j *core.JobStatus, known bool, latest, now time.Time) success {
	switch {
	case j.Paused != nil:
		s.At = now
	case latest.After(s.At):
		s.At = latest
	case !known || j.PodFailure == nil && j.Counts.Succeeded != s.Count: // the history is too short to contain the time of the success
		s.At = now
	}
	if j.NotBefore.After(s.At) {
		s.At = j.NotBefore
	}
	s.Count = j.Counts.Succeeded
	return s
}

// These job labels control notifications for the job.
const (
	LabelNotify = "notify"         // the value "off" disables notifications
	LabelWithin = "success-within" // a duration such as 25h; notify if the job has not succeeded for that long

	off = "off"
)

// within returns the duration in the [LabelWithin] label, or 0 if the label is not set.
func within(labels map[string]string) (time.Duration, error) {
	text, there := labels[LabelWithin]
	if !there {
		return 0, nil
	}
	d, ok := timetext.Duration(text)
	if !ok || d < time.Minute {
		problem := fmt.Sprintf("%q is not a duration of at least one minute", text)
		return 0, &core.FieldError{Field: "labels." + LabelWithin, Problem: problem, Remedy: "use a duration such as 25h or 90m"}
	}
	return d, nil
}
