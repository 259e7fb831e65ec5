package jobfile

import (
	"reflect"
	"strings"

	"github.com/belfry-io/belfry/core"
)

const scheduleField = "schedule"

// joinSchedules converts a list of schedules to the text of their union. It returns the list itself
// if the list is empty or has an item that is not text.
func joinSchedules(list *node) *node {
	texts := make([]string, len(list.items))
	for i, item := range list.items {
		if item.kind != kindText {
			return list
		}
		texts[i] = item.text
	}
	if len(texts) == 0 {
		return list
	}
	return &node{kind: kindText, line: list.line, text: strings.Join(texts, "; ")}
}

// checkScheduleList reports each invalid item of a list of schedules at the item's own line. It
// returns false if it has reported an error.
func (e *entry) checkScheduleList(list *node) bool {
	if len(list.items) == 0 {
		e.addParts(list.line, e.id, &core.FieldError{Field: scheduleField, Problem: "the list is empty", Remedy: `add a schedule, or write "manual"`})
		return false
	}
	valid := true
	for i, item := range list.items {
		err := tryField(field{name: scheduleField, value: item}, "")
		if err == nil && item.kind == kindText {
			continue
		}
		valid = false
		bad := explain(scheduleField, item, reflect.TypeFor[core.Schedule](), nil, err)
		if splitAtComma(list.items[i:]) {
			bad.Problem = "a comma has split the schedule into several list items"
			bad.Remedy = "quote the schedule"
			e.addParts(item.line, e.id, bad)
			break // the following items are fragments of the same schedule
		}
		e.addParts(item.line, e.id, bad)
	}
	return valid
}

// splitAtComma reports whether the first items on a line form one valid schedule when they are
// joined with commas.
func splitAtComma(items []*node) bool {
	const mostFragments = 64
	first := items[0]
	fragments := []string{first.text}
	for _, item := range items[1:min(len(items), mostFragments)] {
		fragments = append(fragments, item.text)
		if _, err := core.ParseSchedule(strings.Join(fragments, ",")); err == nil && item.line == first.line {
			return true
		}
	}
	return false
}
