package schedule

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
	"unique"
)

const (
	// MaxUnionParts is the maximum number of schedules in a union.
	MaxUnionParts = 16

	// maxUnionText limits the text of a union, because each backfill can store a copy in the job's
	// state.
	maxUnionText = 2000

	// unionSeparator separates the parts in the text of a union.
	unionSeparator = ";"
)

// A partList is a linked list of the parts of a union. Its nodes are interned, which keeps
// schedules comparable.
type partList struct {
	part Schedule
	rest unique.Handle[partList] // zero at the end of the list
}

// Union returns a schedule that fires whenever one of the given schedules fires. It flattens nested
// unions and drops duplicates, and the union of one schedule is that schedule.
func Union(schedules ...Schedule) Schedule {
	var parts []Schedule
	for _, s := range schedules {
		for _, part := range s.WithoutExclusions().Parts() {
			if !slices.Contains(parts, part) {
				parts = append(parts, part)
			}
		}
	}
	switch len(parts) {
	case 0:
		return Schedule{}
	case 1:
		return parts[0]
	}

	union := Schedule{kind: scheduleUnion}
	texts := make([]string, len(parts))
	for i, part := range slices.Backward(parts) {
		texts[i] = part.String()
		union.unresolvedHash = union.unresolvedHash || part.unresolvedHash
		union.parts = unique.Make(partList{part: part.Kept(), rest: union.parts})
	}
	union.expr = strings.Join(texts, unionSeparator+" ")
	return union.checkSize(len(parts)).checkParts(schedules)
}

// checkSize returns the union s with an error if it exceeds a limit.
func (s Schedule) checkSize(parts int) Schedule {
	const splitJob = "merge some of the schedules, or split the job"
	if parts > MaxUnionParts {
		return s.withError(fmt.Sprintf("%d schedules are combined, and the limit is %d", parts, MaxUnionParts), splitJob)
	}
	if len(s.expr) > maxUnionText {
		return s.withError(fmt.Sprintf("the combined schedules have %d bytes, and the limit is %d", len(s.expr), maxUnionText), splitJob)
	}
	return s
}

// checkParts returns the union s with the first problem of the schedules that it was made from.
func (s Schedule) checkParts(parts []Schedule) Schedule {
	for i, part := range parts {
		switch {
		case part.problem != "" && !part.legacy:
			return s.withError(partProblem(i, part.problem), part.remedy)
		case part.kind == scheduleNone:
			return s.withError(partProblem(i, "the schedule is empty"), `remove it, or the extra ";"`)
		case part == Manual():
			return s.withError(`"manual" cannot be combined with other schedules`, "remove it, because every job can be run manually")
		case part.kind == scheduleAfterCompletion:
			return s.withError(`"after completion" cannot be combined with other schedules, because it has no fixed fire times`,
				`use it alone, or remove "after completion"`)
		}
	}
	for i, part := range parts {
		if part.legacy {
			return s.withLegacyError(partProblem(i, part.problem), part.remedy)
		}
	}
	return s
}

func partProblem(index int, problem string) string {
	return fmt.Sprintf("part %d: %s", index+1, problem)
}

// parseUnion parses schedules that are separated by unionSeparator.
func parseUnion(text string) Schedule {
	if limit := 2 * maxUnionText; len(text) > limit { // the canonical text can be shorter than the input
		return Schedule{}.withError(fmt.Sprintf("the text has %d bytes", len(text)), fmt.Sprintf("use at most %d", maxUnionText))
	}
	var parts []Schedule
	for part := range strings.SplitSeq(text, unionSeparator) {
		parts = append(parts, parse(part))
	}
	return Union(parts...)
}

// Parts returns the schedules that a union combines, each with the union's excluded dates. Any other
// schedule is its own only part.
func (s Schedule) Parts() []Schedule {
	if s.kind != scheduleUnion || s.problem != "" {
		return []Schedule{s}
	}
	return slices.Collect(s.eachPart())
}

// eachPart iterates over the parts of a union, each with the union's excluded dates.
func (s Schedule) eachPart() iter.Seq[Schedule] {
	return func(yield func(Schedule) bool) {
		for list := s.parts; list != (unique.Handle[partList]{}); {
			node := list.Value()
			if !yield(node.part.Excluding(s.excluded)) {
				return
			}
			list = node.rest
		}
	}
}

// nextOfParts returns the earliest fire time after t among the parts of a union. Each part applies
// the excluded dates in its own time zone.
func (s Schedule) nextOfParts(t time.Time) time.Time {
	if s.problem != "" || s.unresolvedHash {
		return time.Time{}
	}
	var earliest time.Time
	for part := range s.eachPart() {
		next := part.Next(t)
		if !next.IsZero() && (earliest.IsZero() || next.Before(earliest)) {
			earliest = next
		}
	}
	return earliest
}
