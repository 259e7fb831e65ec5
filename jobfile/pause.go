package jobfile

import (
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// pausedField is the job field that imports a job in the paused state. Its value is true, a reason,
// or an object with the fields reason and until.
const pausedField = "paused"

// takePause decodes the job's paused field and returns the job without that field.
func (e *entry) takePause(n *node) *node {
	v := n.get(pausedField)
	if v == nil {
		return n
	}
	rest := n.without(pausedField)
	if v.broken || v.kind == kindNull || v.kind == kindBool && v.text == "false" {
		return rest
	}
	pause, ok := readPause(v)
	if !ok {
		e.add(v.line, e.id, `%s: the value cannot be %s; write true, the reason, or {reason: "...", until: 2026-01-02T03:04:05Z}`, pausedField, v.describe())
		return rest
	}
	if e.read.Paused == nil {
		e.read.Paused = make(map[string]core.Paused)
	}
	e.read.Paused[e.id] = pause
	return rest
}

func readPause(v *node) (p core.Paused, ok bool) {
	switch v.kind {
	case kindBool:
		return p, true
	case kindText:
		return core.Paused{Reason: v.text}, true
	case kindObject:
	case kindNull, kindNumber, kindList:
		return p, false
	}
	for _, f := range v.fields {
		switch {
		case f.name == "reason" && f.value.kind == kindText:
			p.Reason = f.value.text
		case f.name == "until" && f.value.kind == kindText:
			t, err := (timetext.Reader{}).Time(f.value.text)
			if err != nil {
				return p, false
			}
			p.Until = t.UTC()
		default:
			return p, false
		}
	}
	return p, true
}

func pauseNode(p core.Paused) *node {
	if p.Reason == "" && p.Until.IsZero() {
		return &node{kind: kindBool, text: "true"}
	}
	n := &node{kind: kindObject}
	if p.Reason != "" {
		n.fields = append(n.fields, field{name: "reason", value: &node{kind: kindText, text: p.Reason}})
	}
	if !p.Until.IsZero() {
		n.fields = append(n.fields, field{name: "until", value: &node{kind: kindText, text: p.Until.UTC().Format(time.RFC3339Nano)}})
	}
	return n
}
