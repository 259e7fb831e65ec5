package core

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestDay(t *testing.T) {
	d := DayOf(2026, time.December, 25)
	if got, err := ParseDay(d.String()); err != nil || got != d || d.String() != "2026-12-25" {
		t.Errorf("%v is read as %v, %v", d, got, err)
	}
	for _, bad := range []string{"", "25.12.2026", "2026-02-30", "1969-12-31"} {
		if _, err := ParseDay(bad); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestCalendarRefused(t *testing.T) {
	day := DayOf(2026, time.May, 1)
	for want, c := range map[string]Calendar{
		"name":             {},
		"days[0]":          {Name: "a", Days: []DayOff{{Day: day, Last: day - 1}}},
		"is too long":      {Name: "a", Days: []DayOff{{Day: day, Name: strings.Repeat("x", validate.MaxLabel+1)}}},
		"has 2001 entries": {Name: "a", Days: make([]DayOff, jobtype.MaxDaysOff+1)},
	} {
		if err := c.Validate(); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestCalendarOn(t *testing.T) {
	c := Calendar{Days: []DayOff{{Day: 10, Last: 12, Name: "fair"}, {Day: 20}}}
	var off []Day
	for d := Day(9); d < 22; d++ {
		if _, is := c.On(d); is {
			off = append(off, d)
		}
	}
	if !slices.Equal(off, []Day{10, 11, 12, 20}) {
		t.Errorf("days off: %v", off)
	}
}
