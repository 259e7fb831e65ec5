package cron

import (
	"testing"
	"time"
)

// TestWeekdays checks names, numbers, ranges and steps in the day-of-week field. Bit 0 is Sunday.
func TestWeekdays(t *testing.T) {
	const everyDay = 0b1111111
	for field, want := range map[string]uint8{
		"*": everyDay, "?": everyDay, "0-6": everyDay, "0-7": everyDay, "1-7": everyDay, "SUN-SAT": everyDay, "MON-SUN": everyDay,
		"0": 1, "7": 1, "SUN": 1, "7-7": 1, "0-0": 1, "*/7": 1,
		"MON-FRI": 0b0111110, "FRI-MON": 0b1100011, "FRI-MON/2": 0b0100001, "5-7": 0b1100001, "7-2": 0b0000111, "SAT-SUN": 0b1000001,
		"*/2": 0b1010101, "1-7/2": 0b0101011, "1/2": 0b0101010, "7/2": 0b1010101, "1-5/2": 0b0101010, "MON,3,fri": 0b0101010,
	} {
		spec, _, bad := Compile(Canonical("0 0 * * "+field), time.UTC, nil)
		if bad != nil {
			t.Errorf("%s: %v", field, bad)
			continue
		}
		if got := spec.dow; got != want {
			t.Errorf("%s: %07b, want %07b", field, got, want)
		}
	}
}
