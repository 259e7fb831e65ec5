package jobsync

import "fmt"

// maxMessages is the number of messages that a [Messages] lists.
const maxMessages = 100

// A CheckReport is the result of [Check].
type CheckReport struct {
	Jobs       int      `json:"jobs"`
	Errors     Messages `json:"errors"`
	Warnings   Messages `json:"warnings"`
	NotChecked Messages `json:"not_checked"` // facts that only a cluster knows
}

// Messages counts any number of messages, and keeps the first ones.
type Messages struct {
	Count int      `json:"count"`
	First []string `json:"first,omitempty"`
}

func (m *Messages) add(texts ...string) {
	m.Count += len(texts)
	room := maxMessages - len(m.First)
	m.First = append(m.First, texts[:min(len(texts), room)]...)
}

func (m *Messages) addf(format string, args ...any) { m.add(fmt.Sprintf(format, args...)) }
