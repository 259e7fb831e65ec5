package cron

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// calendarWords maps systemd shorthands and English words to cron expressions.
func calendarWords() map[string]string {
	return map[string]string{
		"minutely": "* * * * *", "hourly": "@hourly", "daily": "@daily", "weekly": "0 0 * * MON", "monthly": "@monthly",
		"quarterly": "0 0 1 */3 *", "semiannually": "0 0 1 */6 *", "yearly": "@yearly", "annually": "@yearly",
		"minute": "* * * * *", "hour": "@hourly", "day": "@daily", "week": "0 0 * * MON", "month": "@monthly", "year": "@yearly",
		"midnight": "@daily", "noon": "0 12 * * *",
	}
}

// bareHour matches an hour without minutes, such as "at 9".
var bareHour = regexp.MustCompile(`\bat (\d\d?)$`)

// suggestCalendar converts a systemd calendar event ("Mon..Fri *-*-* 09:00") or an English phrase
// ("every weekday at 9am") to a cron expression.
func suggestCalendar(text string) suggestion {
	const problem = "is not in crontab format"
	words := strings.Fields(bareHour.ReplaceAllString(strings.ToLower(text), "at $1:00"))
	words = slices.DeleteFunc(words, func(w string) bool { return w == "every" || w == "each" || w == "on" || w == "at" })
	if len(words) == 1 && calendarWords()[words[0]] != "" {
		return suggestion{expr: calendarWords()[words[0]], problem: problem}
	}
	second, clock, date, day := "0", "", "* *", "*"
	for _, word := range words {
		switch s, c := calendarClock(word); {
		case c != "":
			second, clock = s, c
		case calendarDate(word) != "":
			date = calendarDate(word)
		default:
			if day = calendarDay(word); day == "" {
				return suggestion{}
			}
		}
	}
	if clock == "" {
		return suggestion{}
	}
	expr := clock + " " + date + " " + day
	if second != "0" {
		expr = second + " " + expr
	}
	return suggestion{expr: expr, problem: problem}
}

// calendarClock converts a time such as 09:00, 09:00:30, *:0/15 or 9am to cron fields. It returns
// the second field, and the minute and hour fields separated by a space.
func calendarClock(word string) (second, clock string) {
	for _, layout := range []string{"3pm", "3:04pm"} {
		if t, err := time.Parse(layout, word); err == nil {
			return "0", t.Format("4 ") + strings.TrimPrefix(t.Format("15"), "0")
		}
	}
	parts := regexp.MustCompile(`^([\d*/,.]+):([\d*/,.]+)(?::([\d*/,]+))?$`).FindStringSubmatch(word)
	if len(parts) == 0 {
		return "", ""
	}
	for i, text := range parts {
		parts[i] = regexp.MustCompile(`\b0+(\d)`).ReplaceAllString(strings.ReplaceAll(text, "..", "-"), "$1")
	}
	if parts[3] == "" {
		parts[3] = "0"
	}
	return parts[3], parts[2] + " " + parts[1]
}

// calendarDate converts a date such as *-*-01 to the day-of-month and month fields. It does not
// accept a specific year, because cron has no year field.
func calendarDate(word string) string {
	parts := regexp.MustCompile(`^(?:\*-)?(\*|\d\d?)-(\*|\d\d?)$`).FindStringSubmatch(word)
	if len(parts) == 0 {
		return ""
	}
	return strings.TrimPrefix(parts[2], "0") + " " + strings.TrimPrefix(parts[1], "0")
}

// calendarDay converts a word such as "mon..fri", "monday" or "weekdays" to a day-of-week field.
func calendarDay(word string) string {
	word = strings.TrimSuffix(word, ",")
	switch strings.TrimSuffix(word, "s") {
	case "day", "daily", "night", "nightly":
		return "*"
	case "weekday":
		return "MON-FRI"
	case "weekend":
		return "SAT,SUN"
	}
	word = strings.ToUpper(strings.ReplaceAll(word, "..", "-"))
	word = regexp.MustCompile(`\b(SUN|MON|TUE|WED|THU|FRI|SAT)[A-Z]*DAYS?\b`).ReplaceAllString(word, "$1")
	var none sets
	wrong := func(item string) bool { return new(Spec).add(&none, fieldDow, item) != nil }
	if slices.ContainsFunc(strings.Split(word, ","), wrong) || word[0] < 'A' {
		return ""
	}
	return word
}
