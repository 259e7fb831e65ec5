package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/cron"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// maxScheduleText is the maximum input length for Parse. It allows for the longest
// expression, the longest zone and the keyword "cron".
const maxScheduleText = cron.MaxLength + timetext.MaxZone + 8

// Parse parses a schedule in one of the formats that core.ParseSchedule documents.
func Parse(text string) (Schedule, error) {
	s := parse(text)
	if err := s.definitionErr(); err != nil {
		return Schedule{}, err
	}
	return s, nil
}

func parse(text string) Schedule {
	if strings.Contains(text, unionSeparator) {
		return parseUnion(text)
	}
	if len(text) > maxScheduleText {
		return Schedule{}.withError(fmt.Sprintf("the text has %d bytes", len(text)), fmt.Sprintf("use at most %d", maxScheduleText))
	}
	words := strings.Fields(text)
	if len(words) == 0 {
		return Schedule{}
	}
	if n := len(words) - 2; n > 0 && words[n] == "after" && words[n+1] == "completion" {
		return parseAfterCompletion(words[:n])
	}
	switch rest := words[1:]; words[0] {
	case "every":
		return parseEvery(rest)
	case "at":
		return parseAt(rest)
	case "cron":
		return parseCronText(rest)
	case "manual":
		if len(rest) > 0 {
			return Schedule{}.withError(`"manual" takes no arguments`, `write "manual"`)
		}
		return Manual()
	}
	if strings.ContainsAny(words[0][:1], "0123456789*?@H") || strings.Contains(words[0], "TZ=") {
		return parseCronText(words)
	}
	return Schedule{}.withError(fmt.Sprintf("%q is not a schedule type", timetext.Clip(words[0])), scheduleSyntaxHint)
}

func parseEvery(words []string) Schedule {
	length := words
	anchor := ""
	if i := slices.Index(words, "from"); i >= 0 {
		length = words[:i]
		anchor = strings.Join(words[i+1:], " ")
	}
	missingAnchor := len(length) < len(words) && anchor == ""
	if len(length) == 0 || missingAnchor {
		return Schedule{}.withError(`"every" requires a duration, optionally followed by "from" and a start time`,
			`write "every 5m" or "every 1h from 2026-01-02T03:04:05Z"`)
	}
	text := strings.Join(length, " ")
	d, ok := timetext.ParseDuration(text)
	if !ok {
		bad := &timetext.Error{Problem: fmt.Sprintf("every: %q is not a duration", timetext.Clip(text)), Remedy: "use a duration such as 10ms, 5s, 1h30m or 1d"}
		if d, ok := timetext.Duration(text); ok {
			bad.Remedy = `write "every ` + timetext.Short(d) + `"`
		} else {
			bad = cron.InOtherWords("every "+text, bad) // for input such as "every night at 2:00"
		}
		return Schedule{}.withError(bad.Problem, bad.Remedy)
	}
	s := Every(d)
	if anchor == "" {
		return s
	}
	t, bad := readInstant("from", anchor)
	if bad != nil {
		return s.withError(bad.Problem, bad.Remedy)
	}
	return s.From(t)
}

func parseAt(words []string) Schedule {
	t, bad := readInstant("at", strings.Join(words, " "))
	if bad != nil {
		return Schedule{}.withError(bad.Problem, bad.Remedy)
	}
	return At(t)
}

// readInstant parses an absolute time, which must not depend on the current time or the local time
// zone.
func readInstant(word, text string) (time.Time, *timetext.Error) {
	t, err := timetext.Reader{}.TimeInZone(text)
	if bad, ok := errors.AsType[*timetext.Error](err); ok {
		bad.Problem = word + ": " + bad.Problem
		return t, bad
	}
	return t, nil
}

func parseCronText(words []string) Schedule {
	if len(words) == 0 {
		return Schedule{}.withError(`"cron" requires an expression and a time zone`, `write "cron 0 9 * * MON-FRI Asia/Seoul"`)
	}
	return Cron(strings.Join(words, " "), "")
}

// String returns the schedule in the format accepted by [Parse].
func (s Schedule) String() string {
	switch s.kind {
	case scheduleEvery:
		text := "every " + s.intervalText()
		if s.at != 0 || s.zone != "" {
			text += " from " + s.anchorText()
		}
		return text
	case scheduleAfterCompletion:
		return "every " + timetext.Short(time.Duration(s.every)*time.Millisecond) + " after completion"
	case scheduleCron:
		return "cron " + s.expr + " " + s.zone
	case scheduleAt:
		if s == Manual() {
			return "manual"
		}
		return "at " + formatInstant(s.at)
	case scheduleUnsupported, scheduleUnion:
		return s.expr
	case scheduleNone: // the zero Schedule has no text
	}
	return ""
}

// MarshalText returns the same text as [Schedule.String].
func (s Schedule) MarshalText() ([]byte, error) {
	if s.kind == scheduleUnsupported {
		return []byte(s.expr), nil // list and export the stored text unchanged
	}
	if err := s.Kept().definitionErr(); err != nil {
		return nil, err
	}
	return []byte(s.String()), nil
}

// UnmarshalText parses text into s.
func (s *Schedule) UnmarshalText(text []byte) error {
	v := parse(string(text))
	if err := v.Kept().definitionErr(); err != nil {
		return err
	}
	*s = v
	return nil
}

func formatInstant(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }
