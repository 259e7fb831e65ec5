package importer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A calendarField is the range of one component of a systemd calendar time.
type calendarField struct {
	low, high int
	fromEnd   bool // days count back from the end of the month, so a step without an end counts down
}

var calendarItem = regexp.MustCompile(`^(\*|\d{1,4})(?:\.\.(\d{1,4}))?(?:/(\d{1,4}))?$`)

// values returns the sorted values of a component, or nil if the component is invalid.
func (f calendarField) values(text string) []int {
	var values []int
	for item := range strings.SplitSeq(text, ",") {
		m := calendarItem.FindStringSubmatch(item)
		if m == nil {
			return nil
		}
		first, step := numberOr(m[1], f.low), numberOr(m[3], 1)
		last := numberOr(m[2], first)
		if first < f.low || first > f.high || last < first || step == 0 {
			return nil
		}
		if open := m[2] == "" && (m[1] == "*" || m[3] != ""); open && f.fromEnd {
			first = (first-1)%step + 1
		} else if open {
			last = f.high
		}
		if last -= (last - first) % step; last > f.high {
			return nil
		}
		values = append(values, sequence(first, last, step)...)
		slices.Sort(values)
		values = slices.Compact(values)
	}
	return values
}

// cron converts a component to a cron field. It returns "" if the component is invalid.
func (f calendarField) cron(text string) string {
	values := f.values(text)
	if len(values) == f.high-f.low+1 {
		return "*"
	}
	if len(values) > 1 && strings.Contains(text, "/") {
		if step := values[1] - values[0]; slices.Equal(values, sequence(f.low, f.high, step)) {
			return "*/" + strconv.Itoa(step)
		}
	}
	var items []string
	for len(values) > 0 {
		item, n := strconv.Itoa(values[0]), 1
		for n < len(values) && values[n] == values[0]+n {
			n++
		}
		if n > 1 {
			item += "-" + strconv.Itoa(values[n-1])
		}
		items, values = append(items, item), values[n:]
	}
	return strings.Join(items, ",")
}

func sequence(first, last, step int) []int {
	var values []int
	for n := first; n <= last; n += step {
		values = append(values, n)
	}
	return values
}

func numberOr(text string, fallback int) int {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return fallback
}
