package cron

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// sets holds the plain numeric values of each field as a bit set in which bit n represents n.
type sets [len(columns)]uint64

// add parses one list item of field i and adds its values to s or c. Any H must already be
// resolved. Unlike more lenient cron parsers, add rejects empty items, signed numbers and steps
// larger than the field's maximum.
func (c *Spec) add(s *sets, i int, item string) *timetext.Error {
	switch {
	case item == "":
		return &timetext.Error{Problem: "the list has an empty item", Remedy: "remove the extra comma"}
	case i == fieldDom && strings.ContainsAny(item, "LW"):
		return c.addMonthDay(item)
	case i == fieldDow && (strings.Contains(item, "#") || strings.HasSuffix(item, "L")):
		return c.addNthWeekday(item)
	}
	base, step, bad := cutStep(i, item)
	if bad != nil {
		return bad
	}
	f := &columns[i]
	low, high := f.min, f.last()
	if base != "*" && base != "?" {
		if low, high, bad = f.bounds(base, step > 0); bad != nil {
			return bad
		}
	}
	if i == fieldDow && low == 7 {
		low, high = 0, high%7
	}
	if high < low {
		high += f.size() // the range wraps around, as in NOV-FEB
	}
	for n := low; n <= high; n += max(step, 1) {
		s[i] |= 1 << (f.min + (n-f.min)%f.size())
	}
	return nil
}

// cutStep splits "base/step". It returns step 0 if the item has no step. Otherwise the step must be
// between 1 and the field's maximum.
func cutStep(i int, item string) (base string, step int, bad *timetext.Error) {
	base, text, found := strings.Cut(item, "/")
	if !found {
		return base, 0, nil
	}
	f := &columns[i]
	step, ok := number(text)
	if !ok || step < 1 || step > f.max {
		return "", 0, &timetext.Error{
			Problem: fmt.Sprintf("the step %q is not in the range 1-%d", timetext.Clip(text), f.max), Remedy: "in this cron field, use " + f.example,
		}
	}
	return base, step, nil
}

// bounds parses "value" or "low-high". If step is true, a single value starts a range that ends at
// the field's largest value.
func (f *column) bounds(base string, step bool) (low, high int, bad *timetext.Error) {
	first, last, isRange := strings.Cut(base, "-")
	low, bad = f.value(first)
	if bad != nil {
		return 0, 0, bad
	}
	switch {
	case isRange:
		high, bad = f.value(last)
		return low, high, bad
	case step:
		return low, f.last(), nil
	}
	return low, low, nil
}

// last returns the field's largest distinct value. For the day of week it returns 6 (Saturday),
// because 7 is an alias for Sunday.
func (f *column) last() int {
	if f == &columns[fieldDow] {
		return 6
	}
	return f.max
}

// size returns the number of distinct values in the field. Weekdays 0 and 7 count as one value.
func (f *column) size() int { return f.last() - f.min + 1 }

// wrap maps a value above the field's maximum back to the start of the field's range.
func (f *column) wrap(n int) int {
	if n > f.max {
		n -= f.size()
	}
	return n
}

func (f *column) value(text string) (int, *timetext.Error) {
	if n := slices.Index(f.names, text); n >= 0 {
		return f.min + n, nil
	}
	n, ok := number(text)
	if !ok || n < f.min || n > f.max {
		return 0, &timetext.Error{Problem: fmt.Sprintf("%q is not in the range %d-%d", timetext.Clip(text), f.min, f.max)}
	}
	return n, nil
}

// number parses an unsigned decimal number of at most three digits.
func number(text string) (int, bool) {
	if text == "" || len(text) > 3 || strings.Trim(text, "0123456789") != "" {
		return 0, false
	}
	n, err := strconv.Atoi(text)
	return n, err == nil
}

// addMonthDay parses the day-of-month items L, L-n, LW and nW.
func (c *Spec) addMonthDay(item string) *timetext.Error {
	switch item {
	case "L":
		c.fromEnd |= 1
		return nil
	case "LW":
		c.lastWeekday = true
		return nil
	}
	if text, ok := strings.CutPrefix(item, "L-"); ok {
		if n, ok := number(text); ok && n >= 1 && n <= 30 {
			c.fromEnd |= 1 << n
			return nil
		}
		return &timetext.Error{Problem: fmt.Sprintf("%q: the offset from the last day is not in the range 1-30", timetext.Clip(item))}
	}
	if text, ok := strings.CutSuffix(item, "W"); ok {
		if n, ok := number(text); ok && n >= 1 && n <= 31 {
			c.nearest |= 1 << n
			return nil
		}
	}
	return &timetext.Error{Problem: fmt.Sprintf("%q is not one of the special day forms (L, L-1 to L-30, LW, or 1W to 31W)", timetext.Clip(item))}
}

// addNthWeekday parses the day-of-week items n#k, nL and n#L.
func (c *Spec) addNthWeekday(item string) *timetext.Error {
	day, nth, isNth := strings.Cut(item, "#")
	if !isNth {
		day, nth = strings.TrimSuffix(item, "L"), "L"
	}
	d, bad := columns[fieldDow].value(day)
	if bad != nil {
		return &timetext.Error{Problem: fmt.Sprintf("%q: ", timetext.Clip(item)) + bad.Problem}
	}
	k, ok := number(nth)
	switch {
	case nth == "L":
		c.lastDow |= 1 << (d % 7)
	case !ok || k < 1 || k > 5:
		return &timetext.Error{Problem: fmt.Sprintf("%q: the week number is not in the range 1-5", timetext.Clip(item))}
	default:
		c.nth[k] |= 1 << (d % 7)
	}
	return nil
}
