package daysoff

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	ics "github.com/arran4/golang-ical"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// An event holds the properties of a VEVENT that affect the excluded dates.
type event struct {
	line            int
	uid, name       string
	start, end      moment
	length          string // DURATION
	allDay          bool   // Outlook's all-day flag; the event still has times, possibly in UTC
	status          string
	recurrenceID    moment // RECURRENCE-ID: the occurrence that this event replaces
	rules           []rrule
	rdates, exdates []moment // RDATE and EXDATE

	startZone, endZone string // TZID
	sequence           int
	override           bool    // the event has a RECURRENCE-ID
	details            []byte  // the text that filters search, in addition to the name
	errs               []error // reported only if the event could cover a whole day
	badTimes           bool    // an error makes the event's length unknown
}

// An rrule is the unparsed text of an RRULE property and its line number.
type rrule struct {
	line int
	text string
}

// reject records an error in a property of an event.
func (b *builder) reject(e *event, number int, property, problem, remedy string) {
	e.badTimes = e.badTimes || property == "DTSTART" || property == "DTEND" || property == "DURATION"
	if len(e.errs) < maxErrors && b.spend(number, eventCost) {
		e.errs = append(e.errs, &Error{File: b.name, Line: number, Problem: problem, Remedy: remedy})
	}
}

// parseProperty parses one content line of an event.
func (b *builder) parseProperty(e *event, number int, line string) {
	name := propertyName(line)
	switch name {
	case "UID", "SUMMARY", "STATUS", "SEQUENCE", "DTSTART", "DTEND", "DURATION", "RRULE", "RDATE", "EXDATE", "X-MICROSOFT-CDO-ALLDAYEVENT":
	case "RECURRENCE-ID":
		e.override = true
	case "EXRULE":
		if _, rule, _ := strings.Cut(line, ":"); strings.TrimSpace(rule) != "" {
			b.reject(e, number, name, "EXRULE is not supported", "list the exceptions with EXDATE")
		}
		return
	case "DESCRIPTION", "CATEGORIES", "LOCATION", "COMMENT":
		_, value, _ := strings.Cut(line, ":")
		e.details = append(append(e.details, ics.FromText(value)...), '\n')
		return
	default:
		b.ignore(name)
		return
	}
	if !utf8.ValidString(line) {
		b.reject(e, number, name, name+" is not valid UTF-8", "save the file as UTF-8")
		return
	}
	if !b.spend(number, len(line)*propertyByteCost) {
		return
	}
	p, err := ics.ParseProperty(ics.ContentLine(line))
	if err != nil || p == nil {
		b.reject(e, number, name, fmt.Sprintf("%q is not a valid iCalendar line", timetext.Clip(line)), exportAgain)
		return
	}
	b.setProperty(e, number, name, p)
}

func (b *builder) setProperty(e *event, number int, name string, p *ics.BaseProperty) {
	value := strings.TrimSpace(p.Value)
	if value == "" { // some feeds write every property, even an empty RRULE
		return
	}
	switch name {
	case "UID":
		e.uid = value
	case "SUMMARY":
		e.name = nameOf(ics.FromText(value))
	case "STATUS":
		e.status = strings.ToUpper(value)
	case "SEQUENCE":
		var err error
		if e.sequence, err = strconv.Atoi(value); err != nil || e.sequence < 0 {
			e.sequence = 0
			b.ignore(name + ":" + value)
		}
	case "X-MICROSOFT-CDO-ALLDAYEVENT":
		e.allDay = strings.EqualFold(value, "TRUE")
	case "DURATION":
		e.length = strings.ToUpper(value)
	case "RRULE":
		e.rules = append(e.rules, rrule{number, value})
	default:
		b.setTimes(e, number, name, value, strings.Join(p.ICalParameters["TZID"], ","))
	}
	if name == "RECURRENCE-ID" && len(p.ICalParameters["RANGE"]) > 0 {
		b.reject(e, number, name, "changing all later occurrences of a series (RANGE) is not supported", "write the event's dates as a plain list")
	}
}

func (b *builder) setTimes(e *event, number int, name, value, zone string) {
	times, err := parseMoments(value)
	if err != nil {
		b.reject(e, number, name, name+": "+err.Error(), "write it like "+name+";VALUE=DATE:20261225")
		return
	}
	if strings.Contains(value, "/") {
		b.reject(e, number, name, name+": periods are not supported", "write the event's dates as a plain list")
	}
	if name == "DTSTART" && e.start.given() || name == "DTEND" && e.end.given() || len(times) > 1 && !strings.HasSuffix(name, "DATE") {
		b.reject(e, number, name, "the event has several values for "+name, "keep one of them")
	}
	switch name {
	case "DTSTART":
		e.start, e.startZone = times[0], zone
	case "DTEND":
		e.end, e.endZone = times[0], zone
	case "RECURRENCE-ID":
		e.recurrenceID = times[0]
	case "RDATE":
		e.rdates = append(e.rdates, times...)
	case "EXDATE":
		e.exdates = append(e.exdates, times...)
	}
}
