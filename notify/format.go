package notify

import (
	"net/http"
	"slices"
	"sort"
	"strings"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

const (
	maxPayload  = 256 << 10 // the largest payload that package core accepts for a job
	maxMailText = 256 << 10
)

// A format describes the messages that one kind of receiver accepts.
type format struct {
	// maxText limits the escaped text. The limit is in bytes, which is safe regardless of how a
	// service counts characters. If maxText is 0, the text is only a summary and never causes a
	// message to be split.
	maxText int

	escape  func(string) string // see [format.escaped]; nil if the receiver interprets no markup
	body    func(*Receiver, *Message) ([]byte, error)
	prepare func(*http.Request, *Message)
}

func (r *Receiver) format() format {
	switch {
	case r.Type != "":
		return services()[r.Type]
	case r.Mail != nil:
		return format{maxText: maxMailText}
	case strings.Contains(r.Body, ".Text"): // the service is unknown, so the lowest limit applies
		return format{maxText: maxDiscordText, escape: disableMarkup}
	}
	return format{escape: disableMarkup}
}

// escaped returns the notices with their free text escaped. Links stay intact.
func (f format) escaped(notices []Notice) []Notice {
	if f.escape == nil {
		return notices
	}
	notices = slices.Clone(notices)
	for i := range notices {
		n := &notices[i]
		n.Job = f.escape(n.Job)
		n.Problem = f.escape(n.Problem)
		n.Remedy = f.escape(n.Remedy)
		n.Output = f.escape(n.Output)
		n.Description = f.escape(n.Description)
		n.Runbook = encodeMarkup(n.Runbook)
	}
	return notices
}

// text returns the escaped text that names every job.
func (f format) text(notices []Notice, more int) string {
	m := Message{Notices: f.escaped(notices), More: more}
	m.Title = titleOf(m.Notices, more)
	return m.text(len(notices))
}

// message builds the receiver's message. The notices must fit in one message; see capacity.
func (r *Receiver) message(notices []Notice, more int) *Message {
	notices = slices.Clone(notices)
	new(incidentNames).nameIncidents(notices) // a stored notice can lack its incident name
	f := r.format()
	m := messageOf(f.escaped(notices), more)
	m.Notices = notices // as data, they stay unchanged
	m.ID = m.idFor(r.Name)
	if f.maxText > 0 {
		m.Text = textutil.Clip(f.text(notices, more), f.maxText)
	}
	return m
}

// capacity returns how many of the first notices fit in one message. It is at least 1.
func (r *Receiver) capacity(notices []Notice, more int) int {
	if r.Each || r.Type == typePagerDuty {
		return 1
	}
	// Use an exponential search, so that the cost depends on the size of the message and not on the
	// length of the queue.
	low := 1
	for low < len(notices) {
		high := min(2*low, len(notices))
		if !r.fits(notices[:high], more) {
			return low + sort.Search(high-low-1, func(i int) bool { return !r.fits(notices[:low+i+1], more) })
		}
		low = high
	}
	return low
}

func (r *Receiver) fits(notices []Notice, more int) bool {
	if f := r.format(); f.maxText > 0 && len(f.text(notices, more)) > f.maxText {
		return false
	}
	if r.Handler == "" {
		return true
	}
	body, err := r.payload(r.message(notices, more))
	return err != nil || len(body) <= maxPayload
}
