package daysoff

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

const (
	monthPattern   = `(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*`
	weekdayPattern = `(?:(?:mon|tue|wed|thu|fri|sat|sun|(?:mon|tues|wednes|thurs|fri|satur|sun)day|mo|di|mi|do|fr|sa|so)\.?,? +)?`
	datePattern    = weekdayPattern + `(\d{1,4}[-/.]\d\d?[-/.]\d{1,4}|\d\d?[ -]` + monthPattern + `[ -]\d{4}|` +
		monthPattern + ` \d\d?,? \d{4}|(?:19|20)\d{6})(?:[ T]00?:00(?::00(?:\.0+)?)?Z?)?`
	rangePattern = `\s*(?:\.\.\.?|--?|[–—~/…]|to|through|until|till|bis)\s*`
)

var (
	// leadingDates matches a date or a date range at the start of a string and captures the dates.
	leadingDates = regexp.MustCompile(`(?i)^` + datePattern + `(?:` + rangePattern + datePattern + `)?`)
	// strayDate matches a name that may hold another date or a time.
	strayDate = regexp.MustCompile(`\d[-/.]\d\d?[-/.]\d|^\d\d?[-/.:]\d|^\d+$`)
	// brokenRange matches a name that is the unreadable end of a range.
	brokenRange = regexp.MustCompile(`^\.\.|^` + rangePattern + `\d[\d./-]*(?:\s|$)`)
	// dayFirst and monthFirst match dates whose field order is unambiguous.
	dayFirst   = regexp.MustCompile(`\b(?:1[3-9]|2\d|3[01])[-/]\d\d?[-/]\d{4}\b`)
	monthFirst = regexp.MustCompile(`\b\d\d?[-/](?:1[3-9]|2\d|3[01])[-/]\d{4}\b`)
	yearLast   = regexp.MustCompile(`^\d\d?/\d\d?/\d{4}$`)
)

// slashLayout infers from the dates in text whether the day or the month comes first in dates such
// as 01/02/2030. It returns the time layout, or "" if the order is ambiguous.
func slashLayout(text string) string {
	text = text[:min(len(text), 1<<20)]
	switch day, month := dayFirst.MatchString(text), monthFirst.MatchString(text); {
	case day == month:
		return ""
	case day:
		return "2/1/2006"
	}
	return "1/2/2006"
}

func isDates(cell string) bool { return cell != "" && leadingDates.FindString(cell) == cell }

// day parses a date. It records an error if the date is invalid or ambiguous.
func (l *listReader) day(text string) (core.Day, bool) {
	plain := strings.ReplaceAll(strings.ReplaceAll(text, "-", "/"), ",", "")
	layouts := []string{"2006/1/2", "20060102", "2006.1.2", "2.1.2006", "2/Jan/2006", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006"}
	if yearLast.MatchString(plain) {
		if l.slashLayout() == "" {
			l.fail(l.line, fmt.Sprintf("the date format of %q is ambiguous: the day or the month may come first", text), "write it like 2026-12-25")
			return 0, false
		}
		layouts = []string{l.slashLayout()}
	}
	for _, layout := range layouts {
		t, err := time.Parse(layout, plain)
		if err == nil {
			return dayOf(t), true
		}
	}
	l.fail(l.line, fmt.Sprintf("%q is not a valid date", timetext.Clip(text)), "write it like 2026-12-25")
	return 0, false
}
