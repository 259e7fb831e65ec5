package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A summary is one problem that many jobs or tasks share.
type summary struct {
	Notice // Job holds the name of the summary

	delay   time.Duration // how long the problem must last before it is reported
	mild    bool          // the delay is too short to report, but too long to end an overdue alert
	example string        // ID of the oldest task, if the summary is about tasks
}

// A summaryAlert tracks a summary. Earlier versions of belfry ignore these alerts.
type summaryAlert struct {
	Seen      time.Time         `json:"s"`
	Kinds     []string          `json:"k,omitempty"` // kinds that were reported
	Receivers []string          `json:"r,omitempty"` // receivers to notify of the recovery
	Labels    map[string]string `json:"l,omitempty"`
	Link      string            `json:"u,omitempty"`
	Example   string            `json:"e,omitempty"`
	Queue     string            `json:"q,omitempty"` // empty if the summary is not about one queue
	Mild      bool              `json:"m,omitempty"` // the last check found only a mild delay
}

// endedBy reports whether s shows that the problems of a reported alert are over.
func (a *summaryAlert) endedBy(s *summary) bool {
	return s.mild && len(a.Kinds) > 0 && !slices.Contains(a.Kinds, Overdue)
}

// reportSummaries queues a notice for each summary that is new or has ended.
func (n *Notifier) reportSummaries(m *state, found []summary, x *snapshot) {
	now := x.now
	before := m.Summaries
	m.Summaries = map[string]*summaryAlert{}
	var notices []Notice
	for i := range found {
		s := &found[i]
		a := cmp.Or(before[s.Job], &summaryAlert{Seen: now})
		if m.Summaries[s.Job] != nil || a.endedBy(s) || x.freezes(s.Kind, s.about.queue) {
			continue
		}
		delete(before, s.Job)
		if a.Mild && s.Kind != Overdue { // a mild delay does not count towards the grace period of another problem
			a.Seen = now
		}
		m.Summaries[s.Job], a.Example, a.Mild = a, s.example, s.mild
		a.Queue = s.about.queue
		if slices.Contains(a.Kinds, s.Kind) || s.mild || now.Sub(a.Seen) < s.delay {
			continue
		}
		s.Since, s.Detected, s.Link = cmp.Or(s.Since, a.Seen).UTC(), now.UTC(), n.link(s.Link)
		a.Kinds, a.Labels, a.Link = append(a.Kinds, s.Kind), s.Labels, s.Link
		for k := range n.config.Receivers {
			if r := &n.config.Receivers[k]; r.selects(&s.Notice) && !slices.Contains(a.Receivers, r.Name) {
				a.Receivers = append(a.Receivers, r.Name)
			}
		}
		notices = append(notices, s.Notice)
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		a := before[name]
		if slices.ContainsFunc(a.Kinds, func(kind string) bool { return x.freezes(kind, a.Queue) }) {
			m.Summaries[name] = a
			continue
		}
		if len(a.Kinds) > 0 {
			notice := Notice{Job: name, Kind: Recovered, Since: now.UTC(), Detected: now.UTC(), Labels: a.Labels, Link: a.Link, receivers: a.Receivers}
			if a.Example == "" {
				notice.Problem = "any jobs that still have the problem are reported one by one"
			}
			notices = append(notices, notice)
		}
	}
	n.enqueue(m, notices)
}
