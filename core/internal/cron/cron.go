// Package cron parses crontab expressions and computes their fire times in a time zone, including
// across daylight saving time changes. It also describes expressions in English and suggests
// corrections for invalid expressions.
//
// See docs/guides/schedules.md for the syntax and rules.
//
// Vixie and Debian cron treat daylight saving time differently in two ways. They also follow the local clock
// if the minute starts with "*", and they treat a change of three hours or more as a clock correction,
// whereas the rules here apply to changes of any size. Pods with different time zone databases may disagree
// about the next fire time, but each fire time is still claimed only once.
package cron

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// MaxLength is the maximum length of an expression in bytes. For comparison, a list of all sixty
// minutes takes 169 bytes.
const MaxLength = 512

// A Spec is a compiled cron expression together with its time zone. Each cron field is stored as a
// bit set in which bit n represents the value n. Spec is comparable so that equal expressions can
// be interned.
type Spec struct {
	loc            *time.Location
	second, minute uint64
	hour, dom      uint32
	month          uint16
	dow            uint8

	fromEnd     uint32   // days counted from the end of the month: L is bit 0, L-n is bit n
	nearest     uint32   // nearest-weekday items: nW is bit n
	lastWeekday bool     // the day of month contains LW
	nth         [6]uint8 // weekdays written as n#k, indexed by k
	lastDow     uint8    // weekdays written as nL

	either   bool // both day fields are restricted, so a day needs to match only one of them
	realTime bool // the hour field is "*" or has a step; see Next
}

// Fast reports whether the expression matches more than one second in a minute.
func (c *Spec) Fast() bool { return c.second&(c.second-1) != 0 }

// Canonical normalizes an expression. It separates fields with single spaces, converts names to
// upper case and converts descriptors such as @daily to lower case.
func Canonical(expr string) string {
	expr = strings.Join(strings.Fields(expr), " ")
	if strings.HasPrefix(expr, "@") {
		return strings.ToLower(expr)
	}
	return strings.ToUpper(expr)
}

// A column describes one of the six cron fields and its allowed values.
type column struct {
	name     string
	min, max int
	names    []string // names of the values, starting at min
	example  string
}

// Indexes of the cron fields. A five-field expression omits the second.
const (
	fieldSecond = iota
	fieldMinute
	fieldHour
	fieldDom
	fieldMonth
	fieldDow
)

var columns = [6]column{ //nolint:gochecknoglobals // a constant table that is read for every item
	fieldSecond: {"second", 0, 59, nil, `a value 0-59, a list "0,30", a range "0-9", a step "*/10", "*" or "H"`},
	fieldMinute: {"minute", 0, 59, nil, `a value 0-59, a list "0,30", a range "0-9", a step "*/15", "*" or "H"`},
	fieldHour:   {"hour", 0, 23, nil, `a value 0-23, a list "8,20", a range "9-17", a step "*/2", "*" or "H"`},
	fieldDom:    {"day of month", 1, 31, nil, `a value 1-31, a list "1,15", a range "1-7", a step "*/2", "L", "L-2", "LW", "15W", "*" or "H"`},
	fieldMonth: {
		"month", 1, 12,
		[]string{"JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"},
		`a value 1-12, a name JAN-DEC, a list "3,9", a range "NOV-FEB", a step "*/3", "*" or "H"`,
	},
	fieldDow: {
		"day of week", 0, 7,
		[]string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"},
		`a value 0-7, a name SUN-SAT, a list "MON,FRI", a range "MON-FRI", "FRIL", "MON#2", "*" or "H"`,
	},
}

// descriptors maps each shorthand, such as @daily, to its six-field expression.
func descriptors() map[string]string {
	return map[string]string{
		"@yearly":   "0 0 0 1 1 *",
		"@annually": "0 0 0 1 1 *",
		"@monthly":  "0 0 0 1 * *",
		"@weekly":   "0 0 0 * * 0",
		"@daily":    "0 0 0 * * *",
		"@midnight": "0 0 0 * * *",
		"@hourly":   "0 0 * * * *",
	}
}

// Compile compiles a canonical expression. The spread result reports whether the expression
// contains an H. The values of fields with an H depend on hash, so they differ from job to job.
func Compile(expr string, loc *time.Location, hash Hash) (spec Spec, spread bool, bad *timetext.Error) {
	fields, bad := split(expr)
	if bad != nil {
		return Spec{}, false, bad
	}
	var s sets
	for i, text := range fields {
		resolved, hashed, bad := resolveField(i, text, hash)
		for item := range strings.SplitSeq(resolved, ",") {
			if bad == nil {
				bad = spec.add(&s, i, item)
			}
		}
		if bad != nil {
			return Spec{}, false, inField(i, i+strings.Count(expr, " ")-4, bad)
		}
		spread = spread || hashed
	}
	spec.loc = loc
	spec.second = s[fieldSecond]
	spec.minute = s[fieldMinute]
	spec.hour = uint32(s[fieldHour] & math.MaxUint32)
	spec.dom = uint32(s[fieldDom] & math.MaxUint32)
	spec.month = uint16(s[fieldMonth] & math.MaxUint16)
	spec.dow = uint8(s[fieldDow] & math.MaxUint8)
	spec.either = !hasStar(fields[fieldDom]) && !hasStar(fields[fieldDow])
	spec.realTime = hasStar(fields[fieldHour]) || strings.Contains(fields[fieldHour], "/")
	if _, ok := spec.Next(neverProbe); !ok {
		return Spec{}, false, &timetext.Error{
			Problem: fmt.Sprintf("cron %q never fires because no date matches it", expr),
			Remedy:  "check that the day of month exists in the given month",
		}
	}
	return spec, spread, nil
}

// neverProbe (2020-01-01) is the start time of the search that checks whether an expression ever
// fires. It is a constant so that all pods agree. The search covers enough years that the result
// does not depend on the start time.
const neverProbe = 1577836800

// Check rejects an expression that is too long or contains characters other than printable ASCII
// and white space. It does not parse the expression.
func Check(expr string) *timetext.Error {
	if len(expr) > MaxLength {
		return &timetext.Error{
			Problem: fmt.Sprintf("cron expression is too long (%d bytes)", len(expr)),
			Remedy:  fmt.Sprintf("use at most %d bytes, for example by replacing lists with ranges or steps", MaxLength),
		}
	}
	odd := func(r rune) bool { return r != '\t' && r != '\n' && r != '\r' && (r < ' ' || r > '~') }
	if i := strings.IndexFunc(expr, odd); i >= 0 {
		return &timetext.Error{
			Problem: fmt.Sprintf("cron expression has an invalid character at byte %d", i+1), Remedy: "use plain ASCII",
		}
	}
	return nil
}

// split returns the six fields of an expression. It prepends second 0 to a five-field expression.
func split(expr string) ([]string, *timetext.Error) {
	if strings.HasPrefix(expr, "@") {
		return splitDescriptor(expr)
	}
	fields := strings.Fields(expr)
	switch len(fields) {
	case 5:
		return append([]string{"0"}, fields...), nil
	case 6:
		return fields, nil
	}
	return nil, &timetext.Error{
		Problem: fmt.Sprintf("cron %q has %d fields", timetext.Clip(expr), len(fields)),
		Remedy:  "write five (minute, hour, day of month, month, day of week), or six with seconds first",
	}
}

func splitDescriptor(expr string) ([]string, *timetext.Error) {
	if fields, ok := descriptors()[expr]; ok {
		return strings.Fields(fields), nil
	}
	return nil, &timetext.Error{
		Problem: fmt.Sprintf("cron %q is not a known descriptor", timetext.Clip(expr)),
		Remedy:  "use @hourly, @daily, @midnight, @weekly, @monthly, @yearly or @annually",
	}
}

// inField adds the field's position and name to bad, and a default remedy if bad has none. i is the
// index into columns, and n is the 1-based position in the user's expression.
func inField(i, n int, bad *timetext.Error) *timetext.Error {
	f := columns[i]
	bad.Problem = fmt.Sprintf("cron field %d (%s): %s", n, f.name, bad.Problem)
	if bad.Remedy == "" {
		bad.Remedy = "use " + f.example
	}
	return bad
}

// hasStar reports whether any item of the field begins with "*" or "?". As in crontab(5), such a
// field counts as unrestricted.
func hasStar(field string) bool {
	return slices.ContainsFunc(strings.Split(field, ","), func(item string) bool {
		return item != "" && (item[0] == '*' || item[0] == '?')
	})
}
