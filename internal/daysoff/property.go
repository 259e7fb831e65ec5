package daysoff

import (
	"slices"
	"strings"
	"time"
)

// propertyName returns the name of a content line in upper case.
func propertyName(line string) string {
	if end := strings.IndexAny(line, ";:"); end >= 0 {
		line = line[:end]
	}
	return strings.ToUpper(line)
}

// ignore warns about an unsupported property, unless the property is known not to affect the dates.
func (b *builder) ignore(name string) {
	switch name {
	case "", "VERSION", "PRODID", "NAME", "UID", "DESCRIPTION", "SOURCE", "REFRESH-INTERVAL", "X-PUBLISHED-TTL",
		"DTSTAMP", "CREATED", "LAST-MODIFIED", "CLASS", "TRANSP", "PRIORITY", "URL", "GEO", "COLOR", "IMAGE", "ATTACH",
		"ORGANIZER", "ATTENDEE", "CONTACT", "RESOURCES", "RELATED-TO", "CONFERENCE", "X-ALT-DESC":
		return
	}
	vendors := []string{"X-WR-", "X-MICROSOFT-", "X-MS-", "X-APPLE-", "X-GOOGLE-", "X-MOZ-", "X-LIC-"}
	if !slices.ContainsFunc(vendors, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
		b.warn("these properties are not supported and are ignored", name)
	}
}

func (b *builder) component(line int, name string) {
	switch name = strings.ToUpper(strings.TrimSpace(name)); name {
	case "VEVENT":
		b.spend(line, eventCost)
	case "VCALENDAR", "VALARM", "VTIMEZONE", "STANDARD", "DAYLIGHT":
	default:
		b.warn("these components are not events and are ignored", name)
	}
}

// calendarProperty reads a property outside of any event.
func (b *builder) calendarProperty(number int, line string) {
	_, value, _ := strings.Cut(strings.TrimSpace(line), ":")
	switch name := propertyName(line); name {
	case "X-WR-TIMEZONE":
		b.spend(number, zoneCost)
		if zone, err := time.LoadLocation(value); err == nil && zone != time.UTC {
			b.fileZone = zone
		}
	case "METHOD", "CALSCALE":
		if strings.EqualFold(value, "CANCEL") {
			b.fail(number, "the file cancels its events", "export the calendar itself")
		}
		if !slices.Contains([]string{"PUBLISH", "REQUEST", "GREGORIAN"}, strings.ToUpper(value)) {
			b.ignore(line)
		}
	default:
		b.ignore(name)
	}
}
