package explain

import (
	"errors"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// ReadSchedule parses a schedule typed by a user. It accepts the text form of [core.Schedule], a
// bare duration or a bare cron expression. Each part of a union can have any of these formats.
//
// A cron expression or a time that lacks a time zone uses zone, and zoneless is then true. If given
// is true, the user specified zone explicitly, so it is also passed to [core.Cron] for a single bare
// expression that has its own zone.
func ReadSchedule(text, zone string, given bool) (schedule core.Schedule, zoneless bool, err error) { //nolint:revive // given mirrors a command-line flag
	if strings.Contains(text, ";") {
		return readUnion(text, zone)
	}
	kind, expr, _ := strings.Cut(strings.TrimSpace(text), " ")
	_, own := timetext.CutZone(expr)
	if kind == "every" || kind == "at" || kind == "manual" || kind == "cron" && own != "" {
		text, zoneless = WithDefaultZone(text, zone)
		schedule, err = core.ParseSchedule(text)
		return schedule, zoneless, err
	}
	if kind != "cron" {
		expr = text
		_, own = timetext.CutZone(expr)
	}
	if d, ok := timetext.ParseDuration(expr); ok {
		return core.Every(d), false, nil
	}
	if len(strings.Fields(expr)) < 2 && !strings.HasPrefix(expr, "@") {
		return core.Schedule{}, false, &core.FieldError{
			Field: "EXPR", Problem: fmt.Sprintf("%q is not a valid schedule", text), Remedy: "use a duration (90s), a five-field cron expression (\"0 9 * * *\"), or @daily",
		}
	}
	if own != "" && !given {
		zone = ""
	}
	return core.Cron(expr, zone), own == "", nil
}

// readUnion is [ReadSchedule] for a text with several parts. A part may have its own time zone.
func readUnion(text, zone string) (union core.Schedule, zoneless bool, err error) {
	var parts []core.Schedule
	for i, partText := range strings.Split(text, ";") {
		partText = strings.TrimSpace(partText)
		if partText == "" {
			parts = append(parts, core.Schedule{}) // Union reports it
			continue
		}
		part, partZoneless, err := ReadSchedule(partText, zone, false)
		if invalid, ok := errors.AsType[*core.FieldError](err); ok {
			err = &core.FieldError{Field: invalid.Field, Problem: fmt.Sprintf("part %d: %s", i+1, invalid.Problem), Remedy: invalid.Remedy}
		}
		if err != nil {
			return core.Schedule{}, false, err
		}
		parts = append(parts, part)
		zoneless = zoneless || partZoneless
	}
	return core.Union(parts...), zoneless, nil
}

// WithDefaultZone appends zone to each part of text that is incomplete without a time zone, and
// reports whether there was such a part. text has the syntax of [core.ParseSchedule].
func WithDefaultZone(text, zone string) (completed string, zoneless bool) {
	parts := strings.Split(text, ";")
	for i, part := range parts {
		if lacksZone(part) {
			parts[i] = part + " " + zone
			zoneless = true
		}
	}
	return strings.Join(parts, ";"), zoneless
}

func lacksZone(part string) bool {
	if expr, isCron := strings.CutPrefix(strings.TrimSpace(part), "cron "); isCron {
		_, own := timetext.CutZone(expr)
		return own == ""
	}
	_, without := core.ParseSchedule(part)
	_, with := core.ParseSchedule(part + " UTC")
	return without != nil && with == nil
}
