package notify

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A pending is the queue of notices that a receiver has not accepted yet.
type pending struct {
	Notices []Notice `json:"n"`

	// The Refused field is the number of notices that the receiver has rejected. The rejected
	// notices are kept at the start of the Notices slice. They are retried only after the rest of
	// the queue has been delivered.
	Refused int `json:"refused,omitempty"`

	// If Bare is true, the next notice is sent without the text of its problem and remedy. Bare
	// becomes true when the receiver rejects the complete notice.
	Bare bool `json:"bare,omitempty"`

	// NotBefore is the earliest time for the next delivery, as requested by the receiver's
	// Retry-After header. The time is measured on the store's clock.
	NotBefore time.Time `json:"not_before,omitzero"`

	// Batch is the maximum number of notices in the next message; 0 means no limit.
	//
	// When a message cannot be delivered, Batch is set to the number of notices in that message.
	// Newer notices therefore cannot join the message, so every retry has the same content and
	// message ID.
	Batch int `json:"batch,omitempty"`

	// The More field counts the notices that were removed because the queue was full.
	More int `json:"more,omitempty"`
}

// destinations returns one Receiver for each queue: the configured receivers, plus one for each of
// their mail addresses.
func (n *Notifier) destinations() []*Receiver {
	var all []*Receiver
	for i := range n.config.Receivers {
		r := &n.config.Receivers[i]
		all = append(all, r)
		if r.Mail == nil {
			continue
		}
		for _, to := range r.Mail.recipients() {
			all = append(all, r.only(to))
		}
	}
	return all
}

// enqueue adds notices to the queues of the receivers that select them. A receiver gets no notice
// about a consequence of a problem that it knows.
func (n *Notifier) enqueue(m *state, notices []Notice) {
	slices.SortStableFunc(notices, func(a, b Notice) int { return cmp.Compare(a.causedBy, b.causedBy) }) // causes first
	for i := range n.config.Receivers {
		r := &n.config.Receivers[i]
		var selected []Notice
		for k := range notices {
			notice := &notices[k]
			if r.selects(notice) && !m.knowsCause(r.Name, notice) {
				selected = append(selected, *notice)
				m.subscribe(r.Name, notice)
			}
		}
		m.push(r.Name, selected)
	}
}

// knowsCause reports whether the receiver has an unresolved notice that explains this one.
func (m *state) knowsCause(receiver string, notice *Notice) bool {
	if notice.causedBy == "" {
		return false
	}
	knows := func(job string) bool {
		return m.Alerts[job] != nil && slices.Contains(m.Alerts[job].Receivers, receiver)
	}
	return knows(notice.causedBy) || knows(notice.Job)
}

// subscribe records that the receiver was sent this notice, so that it also gets the recovery
// notice later.
func (m *state) subscribe(receiver string, notice *Notice) {
	add := func(receivers *[]string) {
		if notice.Kind != Recovered && !slices.Contains(*receivers, receiver) {
			*receivers = append(*receivers, receiver)
		}
	}
	if c := m.Alerts[notice.Job]; c != nil && len(c.Reported) > 0 {
		add(&c.Receivers)
	} else if a := m.Summaries[notice.Job]; a != nil {
		add(&a.Receivers)
		a.Scan.Outdated = slices.DeleteFunc(a.Scan.Outdated, func(name string) bool { return name == receiver })
	}
}

// push appends notices to a queue.
func (m *state) push(receiver string, notices []Notice) {
	if len(notices) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p := cmp.Or(m.Pending[receiver], &pending{})
	p.Batch = cmp.Or(p.Batch, len(p.Notices)-p.Refused)
	p.Notices = append(p.Notices, notices...)
	m.Incidents.nameIncidents(p.Notices[len(p.Notices)-len(notices):])
	p.condense(maxQueued)
	m.Pending = lazymap.Set(m.Pending, receiver, p)
	m.dirty = true
}

// queue returns a read-only copy of a queue.
func (m *state) queue(receiver string) pending {
	m.mu.Lock()
	defer m.mu.Unlock()
	return *cmp.Or(m.Pending[receiver], &pending{})
}

// update changes a queue that is not empty. The next write stores the change.
func (m *state) update(receiver string, change func(*pending)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(m.Pending[receiver])
	m.dirty = true
}

// dequeue removes count delivered notices from a queue. It also removes the refused notices that
// they supersede, because a late failure notice would reopen a resolved incident.
func (m *state) dequeue(receiver string, count int) {
	p := m.Pending[receiver]
	if p == nil {
		return
	}
	end := min(p.Refused+count, len(p.Notices))
	delivered := p.Notices[p.Refused:end]
	refused := slices.DeleteFunc(slices.Clone(p.Notices[:p.Refused]), func(old Notice) bool {
		return slices.ContainsFunc(delivered, func(n Notice) bool {
			return n.Job == old.Job && (n.Kind == old.Kind || n.Kind == Recovered || old.Kind == Recovered)
		})
	})
	if end == len(p.Notices) {
		p.More = 0
	}
	p.Notices = p.Notices[end-len(refused):]
	p.Refused = len(refused)
	p.Batch = 0
	p.Bare = false
	copy(p.Notices, refused)
	if len(p.Notices) == 0 {
		delete(m.Pending, receiver)
	}
}

// retryRefused makes the refused notices of one job deliverable again. Successive calls rotate
// through the jobs.
func (p *pending) retryRefused() {
	var retry, rest []Notice
	for i := range p.Refused {
		if p.Notices[i].Job == p.Notices[0].Job {
			retry = append(retry, p.Notices[i])
		} else {
			rest = append(rest, p.Notices[i])
		}
	}
	p.Notices, p.Refused = slices.Concat(rest, retry, p.Notices[p.Refused:]), len(rest)
}

// next returns the next message with at most limit notices, or nil if none is deliverable.
func (p *pending) next(r *Receiver, limit int) *Message {
	notices := p.Notices[p.Refused:]
	if len(notices) == 0 {
		return nil
	}
	if p.Bare {
		bare := notices[0]
		bare.Problem = "details refused by this receiver; see belfry why"
		bare.Remedy = ""
		bare.Output = ""
		return r.message([]Notice{bare}, 0)
	}
	count := r.capacity(notices[:min(len(notices), cmp.Or(p.Batch, limit), limit)], p.More)
	if count < len(notices) {
		return r.message(notices[:count], 0)
	}
	return r.message(notices, p.More)
}
