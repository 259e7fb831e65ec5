package notify

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/textutil"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A Message is a batch of notices that is sent to one receiver.
type Message struct {
	ID      string   `json:"id"`             // unchanged when the message is retried
	Title   string   `json:"title"`          // one-line summary, such as "backup failed" or "100 jobs failed"
	Text    string   `json:"text"`           // the title, followed by one line per job
	Notices []Notice `json:"notices"`        // at most 500; the rest follow in further messages
	More    int      `json:"more,omitempty"` // number of notices that were omitted because the receiver's queue was full
}

// A Notice reports a problem with one job, or the job's recovery. For a problem of tasks, a pod or the
// store, Job is a name such as "mail~* (queue default)".
//
// A notice has no field for the values of parameters, which are often personal data.
type Notice struct {
	Job     string            `json:"job"`
	Kind    string            `json:"kind"` // failing, unserved, overdue, unreadable, blocked, stuck, silent, degraded or recovered
	Problem string            `json:"problem,omitempty"`
	Remedy  string            `json:"remedy,omitempty"`
	Since   time.Time         `json:"since"`
	Times   int               `json:"times,omitempty"`   // number of consecutive failures
	AtLeast bool              `json:"at_least,omitzero"` // there may have been more failures than Times, and before Since
	Labels  map[string]string `json:"labels,omitempty"`
	Link    string            `json:"link,omitempty"` // URL of the job's dashboard page, if Config.Dashboard is set

	// Incident is a deduplication key of at most 255 bytes. It is the same for a problem, its reminders
	// and its recovery, and differs between clusters that have a job with the same ID.
	Incident string `json:"incident,omitempty"`

	// Tasks is the number of newly failed or overdue tasks, if the notice is about the tasks of one
	// handler. Job then begins with a pattern of their IDs, such as "mail~*". Labels belongs to the
	// latest failed task or to the oldest overdue task.
	Tasks int `json:"tasks,omitempty"`

	// Detected is the time at which the notice was created. For a reminder, it is the time of the
	// reminder, not of the original notice.
	Detected time.Time `json:"detected,omitzero"`

	// ProblemKind and Severity are the values that "belfry doctor" shows, such as "job-hung" and
	// "severe". They are empty in a recovery.
	ProblemKind string `json:"problem_kind,omitempty"`
	Severity    string `json:"severity,omitempty"`

	// Output holds the last lines that a failed attempt wrote, if there are several. Only the first ten
	// failed jobs of a check have it.
	Output string `json:"output,omitempty"`

	// Description is the start of [jobtype.Job.Description] on one line, and Runbook is [jobtype.Job.Runbook].
	// They are empty in a recovery.
	Description string `json:"description,omitempty"`
	Runbook     string `json:"runbook,omitempty"`

	about     subject
	attempt   *core.Outcome // see [health.Problem.Attempt]
	causedBy  string        // see [health.Problem.CausedBy]
	receivers []string      // if not nil, exactly these receivers get the notice, whatever their filters
	broadcast bool          // all receivers get the notice, unless they exclude its queue
}

const (
	maxNotices = 500 // maximum number of notices in one message
	maxLines   = 20  // maximum number of jobs listed in the text when the message also carries the notices as data
)

// These limits keep output, descriptions and remedies from flooding a chat.
const (
	maxOutputs     = 10
	maxOutputLines = 10
	maxOutputBytes = 700
	maxDescription = 200
	maxRemedies    = 10 // in one message
	maxRemedyBytes = 600
)

func noticeOf(j *core.JobStatus, t *condition, now time.Time) Notice {
	n := noticeOfProblem(&t.Problem)
	n.Job = j.ID
	n.Kind = t.kind
	n.Problem = explain.Brief(t.Cause)
	n.Since, n.Detected = cmp.Or(t.Since, now).UTC(), now.UTC()
	n.Times, n.AtLeast = t.Times, t.AtLeast
	n.routeBy(&j.Job)
	if t.kind != Recovered {
		n.Description = textutil.Clip(strings.Join(strings.Fields(j.Description), " "), maxDescription)
		n.Runbook = j.Runbook
	}
	return n
}

func noticeOfProblem(p *health.Problem) Notice {
	return Notice{
		Job: p.Subject, Kind: noticeKind(p.Kind), ProblemKind: string(p.Kind), Severity: string(p.Severity),
		Problem: explain.Printable(p.Cause), Remedy: p.Remedy.String(), Since: p.Since, causedBy: p.CausedBy, attempt: p.Attempt,
	}
}

// routeBy makes the receivers' filters apply to the given job or task.
func (n *Notice) routeBy(j *core.Job) {
	n.Labels, n.about = jobfield.WithoutTrace(j.Labels), subjectOf(j)
}

// endOfOutput returns the value of [Notice.Output]. The cause already has the last line. o may be nil.
func endOfOutput(o *core.Outcome) string {
	if o == nil {
		return ""
	}
	lines, _ := explain.OutputLines(explain.Tail(o.Output, o.Wrote), maxOutputLines)
	if len(lines) < 2 {
		return ""
	}
	for i := range lines {
		lines[i] = textutil.Clip(lines[i], maxOutputBytes/3)
	}
	for len(strings.Join(lines, "\n")) > maxOutputBytes {
		lines = lines[1:]
	}
	return strings.Join(lines, "\n")
}

// wordings returns the singular and plural phrase for each kind of notice, in the order in which
// titles list them.
func wordings() []wording {
	return []wording{
		{Failing, "failed", "failed"},
		{Silent, "has not succeeded in time", "have not succeeded in time"},
		{Unserved, "has no pod that can run it", "have no pod that can run them"},
		{Overdue, "is overdue", "are overdue"},
		{Blocked, "is blocked", "are blocked"},
		{Unreadable, "cannot be read", "cannot be read"},
		{Stuck, "is stuck", "are stuck"},
		{Degraded, "needs attention", "need attention"},
		{Recovered, "recovered", "recovered"},
	}
}

type wording struct{ kind, one, many string }

// line formats the notice as one line of a message's text.
func (n *Notice) line() string {
	text := n.Job
	if i := slices.IndexFunc(wordings(), func(w wording) bool { return w.kind == n.Kind }); i >= 0 {
		text += " " + wordings()[i].one
	}
	if n.Times > 1 {
		text += " " + explain.InARow(jobtype.FailureStreak{Times: n.Times, AtLeast: n.AtLeast})
	}
	if n.Problem != "" {
		text += ": " + n.Problem
	}
	if n.Link != "" {
		text += " " + n.Link
	}
	return text
}

// details returns the indented description, runbook, remedy and output, which follow [Notice.line]. The
// argument remedy is a result of [remedyList.add].
func (n *Notice) details(remedy string) (text string) {
	if n.Description != "" {
		text += "\n  " + n.Description
	}
	if n.Runbook != "" {
		text += "\n  Runbook: " + n.Runbook
	}
	if remedy != "" {
		text += "\n  Fix: " + remedy
	}
	if n.Output != "" {
		text += strings.ReplaceAll("\n"+n.Output, "\n", "\n    ")
	}
	return text
}

// A remedyList tracks the remedies in the text of one message.
type remedyList struct {
	shown   []*Notice
	omitted bool
}

// add returns the remedy to show for the next notice, or "" if it has none or the message has enough.
func (l *remedyList) add(n *Notice) string {
	if n.Remedy == "" || n.Kind == Recovered {
		return ""
	}
	if len(l.shown) == maxRemedies {
		l.omitted = true
		return ""
	}
	same := slices.IndexFunc(l.shown, func(other *Notice) bool { return other.Remedy == n.Remedy })
	l.shown = append(l.shown, n)
	switch {
	case len(n.Remedy) > maxRemedyBytes: // a truncated command could select more than it should
		return "see belfry doctor"
	case same >= 0:
		return "as for " + l.shown[same].Job
	}
	return explain.Printable(n.Remedy)
}

// titleOf summarizes notices in one line.
func titleOf(notices []Notice, more int) string {
	var parts []string
	for _, w := range wordings() {
		var of []string
		for i := range notices {
			if notices[i].Kind == w.kind {
				of = append(of, notices[i].Job)
			}
		}
		noun := "jobs"
		if w.kind == Degraded {
			noun = "problems"
		}
		switch len(of) {
		case 0:
		case 1:
			parts = append(parts, of[0]+" "+w.one)
		default:
			parts = append(parts, fmt.Sprintf("%d %s %s", len(of), noun, w.many))
		}
	}
	if more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}

// messageOf builds a message from notices. The argument more is the number of additional notices
// that were discarded.
func messageOf(notices []Notice, more int) *Message {
	m := &Message{Title: titleOf(notices, more), Notices: notices, More: more}
	m.Text, m.ID = m.text(maxLines), m.idFor("")
	return m
}

// text lists the first limit notices and counts the rest.
func (m *Message) text(limit int) string {
	var lines []string
	if len(m.Notices) > 1 {
		lines = append(lines, m.Title)
	}
	listed := min(len(m.Notices), limit)
	var remedies remedyList
	for i := range listed {
		n := &m.Notices[i]
		lines = append(lines, n.line()+n.details(remedies.add(n)))
	}
	if left := len(m.Notices) - listed + m.More; left > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", left))
	}
	if remedies.omitted {
		lines = append(lines, "For the other fixes, see belfry doctor --all")
	}
	return strings.Join(lines, "\n")
}

// idFor returns the message's ID for a receiver. The ID is unique, except that a retry of the same
// message to the same receiver reuses it.
func (m *Message) idFor(receiver string) string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q\n", receiver)
	for i := range m.Notices {
		n := &m.Notices[i]
		fmt.Fprintf(sum, "%q %s %q %d %d\n", n.Job, n.Kind, n.Problem, n.Since.UnixMilli(), n.Detected.UnixMicro())
	}
	return hex.EncodeToString(sum.Sum(nil)[:12])
}

// sample returns a message for validating and testing receivers.
func sample(now time.Time) *Message {
	return messageOf([]Notice{{Job: "example", Kind: Failing, Problem: "this is a test of belfry's notifications", Since: now.UTC()}}, 0)
}
