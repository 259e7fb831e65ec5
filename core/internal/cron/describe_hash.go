package cron

import (
	"math/bits"
	"strconv"
	"strings"
	"time"
)

// HashWords describes an expression that contains an H when the job ID, and therefore the hash, is
// not known yet. The description omits the time zone.
//
// The example argument is expr compiled with any hash. It supplies the number of values in each
// field.
func HashWords(expr string, example *Spec) string {
	possible, hashed := possibleTimes(expr)
	days := possible.dayWords()
	if hashed[fieldDom] || hashed[fieldMonth] || hashed[fieldDow] {
		days = "on days that depend on the job's id"
	}
	hours := unitWords("hour", uint64(possible.hour), 24)
	var times string
	switch {
	case hashed[fieldHour]:
		if possible.hour == allHours {
			hours = "the day"
		}
		times = describeHashed("time", bits.OnesCount32(example.hour)*bits.OnesCount64(example.minute), hours)
	case hashed[fieldMinute]:
		times = describeHashed("minute", bits.OnesCount64(example.minute), hours)
	case hashed[fieldSecond]:
		times = describeHashed("second", bits.OnesCount64(example.second), unitWords("minute", possible.minute, 60)+" of "+hours)
	default:
		times, _ = possible.timeWords(false)
	}
	return times + ", " + days
}

// describeHashed describes n times that depend on the hash, for example "at a minute of hour 3 that
// depends on the job's id". It uses the plural if n is not 1.
func describeHashed(unit string, n int, of string) string {
	if n == 1 {
		return "at a " + unit + " of " + of + " that depends on the job's id"
	}
	return "at " + unit + "s of " + of + " that depend on the job's id"
}

// possibleTimes returns a Spec that matches every time at which expr could fire for any job. It
// also reports which fields contain an H.
func possibleTimes(expr string) (spec Spec, hashed [len(columns)]bool) {
	fields, _ := split(expr)
	for i, text := range fields {
		items := strings.Split(text, ",")
		for n, item := range items {
			if !isHash(item) {
				continue
			}
			base, _, _ := strings.Cut(item, "/")
			low, high, _ := hashRange(i, base)
			items[n], hashed[i] = strconv.Itoa(low)+"-"+strconv.Itoa(high), true
		}
		fields[i] = strings.Join(items, ",")
	}
	spec, _, _ = Compile(strings.Join(fields, " "), time.UTC, nil) // cannot fail, because expr has already compiled
	return spec, hashed
}
