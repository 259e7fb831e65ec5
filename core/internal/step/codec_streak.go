package step

import (
	"math"
	"strconv"
)

// These are the positions of the fields in the array that stores a streakMark.
const (
	markFailures = iota
	markSuccesses
	markCount
	markSince
	markAtLeast
)

// appendStreak appends the mark as [failures, successes, count, since, atLeast]. The last three
// fields are omitted if there is no streak, and atLeast is either 1 or omitted.
func appendStreak(b []byte, key string, mark *streakMark) []byte {
	if mark.failures == 0 {
		return b
	}
	b = append(append(b, key...), '[')
	b = strconv.AppendUint(b, mark.failures, 10)
	b = strconv.AppendUint(append(b, ','), mark.successes, 10)
	if mark.Streak != (Streak{}) {
		b = strconv.AppendUint(append(b, ','), mark.Count, 10)
		b = strconv.AppendInt(append(b, ','), int64(mark.Since), 10)
	}
	if mark.AtLeast {
		b = append(b, ",1"...)
	}
	return append(b, ']')
}

// streak reads the result of appendStreak.
func (d *decoder) streak() streakMark {
	var mark streakMark
	for n := 0; d.Item(n, '[', ']'); n++ {
		switch n {
		case markFailures:
			mark.failures = d.Uint(math.MaxUint64)
		case markSuccesses:
			mark.successes = d.Uint(math.MaxUint64)
		case markCount:
			mark.Count = d.Uint(math.MaxUint64)
		case markSince:
			mark.Since = d.instant()
		case markAtLeast:
			mark.AtLeast = d.Uint(1) == 1
		default:
			d.Raw()
		}
		d.WithinItem(n)
	}
	if mark.failures == 0 {
		return streakMark{}
	}
	return mark
}
