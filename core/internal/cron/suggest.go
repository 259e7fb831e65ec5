package cron

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A suggestion is a proposed replacement for an invalid expression. Such input is often valid in
// another syntax, such as Quartz, AWS, systemd or plain English.
type suggestion struct {
	expr    string // the replacement in belfry's syntax, such as "0 9 * * MON" or "every 5m"
	problem string // if set, replaces the parser's less specific description of the problem
	note    string // additional advice, appended to the remedy
}

// InOtherWords improves bad, the parse error for text, by suggesting a valid schedule. It returns
// bad unchanged if it finds no suggestion.
func InOtherWords(text string, bad *timetext.Error) *timetext.Error {
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > MaxLength {
		return bad
	}
	for _, read := range []func(string) suggestion{
		suggestAWS, suggestInterval, suggestCalendar, suggestSpelling, suggestWithoutYear, suggestWithoutCommand, suggestLongStep,
	} {
		r := read(text)
		if r.expr == "" || !strings.HasPrefix(r.expr, "every ") && !compiles(r.expr) {
			continue
		}
		better := &timetext.Error{Problem: bad.Problem, Remedy: fmt.Sprintf("write %q%s", r.expr, r.note)}
		if r.problem != "" {
			better.Problem = fmt.Sprintf("cron %q %s", timetext.Clip(text), r.problem)
		}
		return better
	}
	return bad
}

func compiles(expr string) bool {
	_, _, bad := Compile(Canonical(expr), time.UTC, func(uint64) uint64 { return 0 })
	return bad == nil && StrayMark(expr) == nil
}

// suggestAWS converts the AWS forms cron(...) and rate(...).
func suggestAWS(text string) suggestion {
	name, rest, _ := strings.Cut(text, "(")
	inner, closed := strings.CutSuffix(rest, ")")
	if !closed {
		return suggestion{}
	}
	switch strings.ToLower(name) {
	case "rate":
		return suggestInterval(inner)
	case "cron":
		if r := suggestWithoutYear(inner); r.expr != "" {
			return r
		}
		return suggestion{expr: inner, problem: "must not be wrapped in cron(...)"}
	}
	return suggestion{}
}

func suggestInterval(text string) suggestion {
	lower := strings.ToLower(text)
	for _, word := range []string{"@every ", "every ", "each "} {
		lower = strings.TrimPrefix(lower, word)
	}
	if d, ok := timetext.Duration(lower); ok && d > 0 {
		return suggestion{expr: "every " + timetext.Short(d), problem: "is a duration, not a cron expression"}
	}
	return suggestion{}
}

// suggestSpelling corrects differences in notation: surrounding quotes, spaces within a field, full
// day and month names, and the range syntax of systemd (..) and OpenBSD (~).
func suggestSpelling(text string) suggestion {
	const days, months = `\b(SUN|MON|TUE|WED|THU|FRI|SAT)[A-Z]*DAY\b`, `\b(JAN|FEB|MAR|APR|JUN|JUL|AUG|SEP|OCT|NOV|DEC)[A-Z]+\b`
	upper, r := strings.ToUpper(text), suggestion{}
	fixed := strings.Trim(upper, "\"'`")
	if joined := regexp.MustCompile(` ?([,/#-]) ?`).ReplaceAllString(fixed, "$1"); joined != fixed {
		fixed, r.problem, r.note = joined, "has a space inside a field", ", with no spaces in a list, range or step"
	}
	for _, m := range []struct{ wrong, right string }{
		{`\.\.`, "-"}, {days, "$1"}, {months, "$1"}, {`(\d+)~(\d+)`, "H($1-$2)"}, {`~`, "H"},
	} {
		fixed = regexp.MustCompile(m.wrong).ReplaceAllString(fixed, m.right)
	}
	if fixed == upper {
		return suggestion{}
	}
	r.expr = fixed
	return r
}

// year matches the trailing year field of Quartz and AWS expressions.
var year = regexp.MustCompile(`^(\*|\?|(19|20|21)\d\d([-,/]\d+)*)$`)

// suggestWithoutYear converts an expression that ends in a year field. Such expressions have seven
// fields in Quartz and six in AWS.
func suggestWithoutYear(text string) suggestion {
	fields := strings.Fields(strings.ToUpper(text))
	n := len(fields)
	if n != 6 && n != 7 || !year.MatchString(fields[n-1]) {
		return suggestion{}
	}
	marked := strings.Contains(text, "?")
	last := fields[n-1]
	if n == 6 && !marked && last == "*" && !strings.ContainsAny(fields[4], "MTWFS") {
		return suggestion{} // probably belfry's own six-field format, which starts with seconds
	}
	fields = fields[:n-1]
	if marked {
		fields[n-2] = FromSunday(fields[n-2])
	}
	for i := range fields {
		if fields[i] == "?" {
			fields[i] = "*"
		}
	}
	if n == 7 && fields[0] == "0" {
		fields = fields[1:]
	}
	r := suggestion{expr: strings.Join(fields, " "), problem: "ends with a year field, which is not supported (a six-field expression starts with seconds)"}
	if n == 7 {
		r.problem = "has 7 fields, but the year field is not supported"
	}
	if last != "*" && last != "?" {
		r.note = ", and limit the years with the job's not_before and not_after"
	}
	return r
}

// FromSunday replaces the numbers in a day-of-week field with day names. It treats 1 as Sunday, as
// Quartz and AWS do.
func FromSunday(field string) string {
	numbered := regexp.MustCompile(`(^|[,-])[1-7]`)
	return numbered.ReplaceAllStringFunc(field, func(day string) string {
		n := int(day[len(day)-1] - '1')
		return day[:len(day)-1] + columns[fieldDow].names[n]
	})
}

// suggestWithoutCommand removes the command from a complete crontab line.
func suggestWithoutCommand(text string) suggestion {
	fields := strings.Fields(text)
	n := 5
	if strings.HasPrefix(text, "@") {
		n = 1
	}
	if len(fields) <= n || !strings.ContainsAny(strings.Join(fields[n:], ""), "/.abcdefghijklmnopqrstuvwxyz") {
		return suggestion{}
	}
	return suggestion{
		expr: strings.Join(fields[:n], " "), problem: "has a command after the time fields",
		note: "; specify the command in the job's handler and payload",
	}
}

// suggestLongStep converts a step that exceeds the field's maximum. For example, */60 in the minute
// field becomes 0. A step that cron cannot express, such as 90 minutes, becomes an interval
// schedule.
func suggestLongStep(text string) suggestion {
	fields := strings.Fields(text)
	first := len(columns) - len(fields)
	if first != 0 && first != 1 {
		return suggestion{}
	}
	for n, field := range fields {
		i := n + first
		step, ok := strings.CutPrefix(field, "*/")
		length, isNumber := number(step)
		if !ok || !isNumber || length <= columns[i].max || i > fieldHour {
			continue
		}
		unit := []time.Duration{time.Second, time.Minute, time.Hour}[i]
		if length != columns[i].max+1 {
			return suggestion{expr: "every " + timetext.Short(time.Duration(length)*unit)}
		}
		fields[n] = strconv.Itoa(columns[i].min)
		return suggestion{expr: strings.Join(fields, " ")}
	}
	return suggestion{}
}

// StrayMark returns an error if "?" appears outside the two day fields. A misplaced "?" usually
// means that the expression was written for a different field order.
func StrayMark(text string) *timetext.Error {
	fields := strings.Fields(text)
	if WithoutStrayMarks(text) == strings.Join(fields, " ") {
		return nil
	}
	bad := &timetext.Error{
		Problem: fmt.Sprintf(`cron %q: "?" is allowed only in the two day fields`, timetext.Clip(text)),
		Remedy:  fmt.Sprintf("write %q", WithoutStrayMarks(text)),
	}
	if r := suggestWithoutYear(text); r.expr != "" && compiles(r.expr) {
		bad.Problem += ", and the last field looks like a year, which is not supported"
		bad.Remedy = fmt.Sprintf("write %q%s", r.expr, r.note)
	}
	return bad
}

// WithoutStrayMarks replaces each "?" outside the two day fields with "*". Earlier versions
// accepted such a "?" with that meaning.
func WithoutStrayMarks(expr string) string {
	fields := strings.Fields(expr)
	for n := range fields {
		if i := n + len(columns) - len(fields); i != fieldDom && i != fieldDow {
			fields[n] = strings.ReplaceAll(fields[n], "?", "*")
		}
	}
	return strings.Join(fields, " ")
}
