package timetext

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// amount matches a number followed by a unit.
var amount = regexp.MustCompile(`^(\d{1,15}(?:\.\d{1,9})?) ?([a-zµ]+)(?:,? |$)?(?:and )?`)

// units maps the singular name of each unit to its duration.
var units = map[string]time.Duration{ //nolint:gochecknoglobals // a constant table that is read for every duration
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond, "milli": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

// Duration parses an unsigned duration. It accepts the syntax of [time.ParseDuration] and forms
// such as "10 minutes", "1h 30 min", "2d" and "PT15M". A day is always 24 hours.
func Duration(text string) (time.Duration, bool) {
	if text == "" || text[0] == '+' || text[0] == '-' {
		return 0, false
	}
	if d, err := time.ParseDuration(text); err == nil {
		return d, true
	}
	text = strings.ToLower(strings.Join(strings.Fields(text), " "))
	text = strings.TrimPrefix(text, "pt") // ISO 8601
	const most = 100 * 365 * 24 * time.Hour
	var sum time.Duration
	for text != "" {
		m := amount.FindStringSubmatch(text)
		if m == nil {
			return 0, false
		}
		unit, ok := units[m[2]]
		if !ok {
			unit, ok = units[strings.TrimSuffix(m[2], "s")]
		}
		n, err := strconv.ParseFloat(m[1], 64)
		if !ok || err != nil || n*float64(unit) > float64(most) {
			return 0, false
		}
		sum += time.Duration(n * float64(unit))
		if sum > most {
			return 0, false
		}
		text = text[len(m[0]):]
	}
	return sum, sum > 0
}

// daysOrWeeks matches a part of a duration whose unit [time.ParseDuration] does not know.
var daysOrWeeks = regexp.MustCompile(`[\d.]+[dw]`)

// ParseDuration is like [time.ParseDuration], but also accepts the units "d" (24 hours) and "w"
// (7 days). Unlike [Duration], it accepts a sign, and does not read "1M" as one minute.
//
// Earlier releases do not know these units, so store the result instead of the text.
func ParseDuration(text string) (time.Duration, bool) {
	if strings.ContainsAny(text, "dw") {
		text = daysOrWeeks.ReplaceAllStringFunc(text, inHours)
	}
	d, err := time.ParseDuration(text)
	return d, err == nil
}

// inHours rewrites a match of daysOrWeeks for [time.ParseDuration]. It returns a malformed or
// excessive amount unchanged.
func inHours(part string) string {
	number, unit := part[:len(part)-1], part[len(part)-1:]
	hoursPerUnit := int64(units[unit] / time.Hour)
	d, err := time.ParseDuration(number + "h")
	if err != nil || int64(d) > math.MaxInt64/hoursPerUnit {
		return part
	}
	return time.Duration(int64(d) * hoursPerUnit).String()
}

// fromNow parses an offset from the current time, such as "+10m", "-2h", "in 10 minutes" or "2 days
// ago".
func fromNow(text string) (time.Duration, bool) {
	lower := strings.ToLower(text)
	if rest, ok := strings.CutPrefix(lower, "in "); ok {
		return Duration(rest)
	}
	if rest, ok := strings.CutSuffix(lower, " ago"); ok {
		d, ok := Duration(rest)
		return -d, ok
	}
	if rest, ok := strings.CutPrefix(text, "+"); ok {
		return Duration(strings.TrimSpace(rest))
	}
	if rest, ok := strings.CutPrefix(text, "-"); ok {
		d, ok := Duration(strings.TrimSpace(rest))
		return -d, ok
	}
	return 0, false
}

// unix parses a Unix timestamp. Ten digits are seconds and thirteen digits are milliseconds, which
// covers the years 2001 to 2286. A number that could also be a date and hour (YYYYMMDDHH) requires
// an "@" prefix.
func unix(text string) (time.Time, bool) {
	digits, marked := strings.CutPrefix(text, "@")
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return time.Time{}, false
	}
	date, err := time.Parse("2006010215", digits)
	switch {
	case !marked && (digits[0] == '0' || err == nil && date.Year() >= 1970):
	case len(digits) == 13:
		return time.UnixMilli(int64(n)).UTC(), true
	case len(digits) == 10, marked && len(digits) < 10:
		return time.Unix(int64(n), 0).UTC(), true
	}
	return time.Time{}, false
}

// Short formats d like [time.Duration.String] but omits trailing zero units, so it returns "1h"
// instead of "1h0m0s".
func Short(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
