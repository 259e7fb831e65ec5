package importer

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A cronField is the range of one of the five standard fields.
type cronField struct{ low, high int }

func cronFields() []cronField {
	return []cronField{{0, 59}, {0, 23}, {1, 31}, {1, 12}, {0, 6}}
}

// Indexes of the day fields in cronFields.
const (
	dayOfMonth = 2
	dayOfWeek  = 4
)

// withoutStars writes each * as a range, so that belfry treats a day field as restricted.
func (f cronField) withoutStars(text string) string {
	return strings.ReplaceAll(text, "*", fmt.Sprintf("%d-%d", f.low, f.high))
}

var (
	randomRange = regexp.MustCompile(`(\w*)~(\w*)`)
	// extraField matches a time field where the command should start.
	extraField = regexp.MustCompile(`(?i)^(?:[\d*?]|sun|mon|tue|wed|thu|fri|sat)(?:[\d*?,/#L~-]|sun|mon|tue|wed|thu|fri|sat)*(?:\s|$)`)
)

const extraFields = "the line has more than five time fields, and cron programs disagree on their meaning; " +
	"write the job without a year, using five fields or six fields that start with seconds"

// crontabTimes converts the time fields of a crontab line.
func crontabTimes(e *Entry, times string) string {
	fields := strings.Fields(times)
	if len(fields) != len(cronFields()) {
		return times
	}
	for i, f := range cronFields() {
		fields[i] = randomRange.ReplaceAllStringFunc(fields[i], func(item string) string {
			e.remark("cron picked a random time at each start; the job uses H instead, which derives a fixed time from the job's id")
			if item == "~" {
				return "H"
			}
			low, high, _ := strings.Cut(item, "~")
			return "H(" + cmp.Or(low, strconv.Itoa(f.low)) + "-" + cmp.Or(high, strconv.Itoa(f.high)) + ")"
		})
		if step, ok := strings.CutPrefix(fields[i], "*/"); ok && i != dayOfMonth && i != dayOfWeek && numberOr(step, 0) > f.high {
			e.remark("the step of %s is longer than its field, so cron matched only %d", fields[i], f.low)
			fields[i] = strconv.Itoa(f.low)
		}
	}
	for _, i := range []int{dayOfMonth, dayOfWeek} {
		if fields[i][0] != '*' { // cron looks for the star only in the first character.
			fields[i] = cronFields()[i].withoutStars(fields[i])
		}
	}
	return strings.Join(fields, " ")
}
