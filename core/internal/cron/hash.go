package cron

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A Hash returns the hash for the H at a given position in an expression. Each position gets a
// different hash so that, for example, the minute and the hour are independent.
type Hash func(place uint64) uint64

// Resolve replaces each H in expr with the values that hash selects. The expression must be
// canonical and valid.
func Resolve(expr string, hash Hash) string {
	fields := strings.Fields(expr)
	for n, text := range fields {
		i := n
		if len(fields) == 5 {
			i++
		}
		resolved, _, bad := resolveField(i, text, hash)
		if bad != nil {
			return expr // unreachable, because expr has already compiled
		}
		fields[n] = resolved
	}
	return strings.Join(fields, " ")
}

// resolveField replaces each H in field i and reports whether the field contained an H.
func resolveField(i int, text string, hash Hash) (resolved string, hashed bool, bad *timetext.Error) {
	if !strings.Contains(text, "H") {
		return text, false, nil
	}
	items := strings.Split(text, ",")
	for n, item := range items {
		if !isHash(item) {
			continue // for example, the H is part of a name such as THU
		}
		hashed = true
		if items[n], bad = resolveItem(i, item, hash(uint64(i*1000+n+1))); bad != nil {
			return "", false, bad
		}
	}
	return strings.Join(items, ","), hashed, nil
}

// pick maps a hash to a number below n, which must be positive.
func pick(hash uint64, n int) int {
	return int(hash % uint64(n))
}

func isHash(item string) bool {
	return item == "H" || strings.HasPrefix(item, "H(") || strings.HasPrefix(item, "H/")
}

// resolveItem resolves H, H/n, H(a-b) or H(a-b)/n. Without a step, the hash selects one value in
// the range. With a step n, the hash selects one of the first n values as the start of the
// sequence.
func resolveItem(i int, item string, hash uint64) (string, *timetext.Error) {
	base, step, bad := cutStep(i, item)
	if bad != nil {
		return "", bad
	}
	low, high, bad := hashRange(i, base)
	if bad != nil {
		return "", bad
	}
	size := high - low + 1
	if size <= 0 {
		size += columns[i].size()
	}
	if step == 0 {
		return strconv.Itoa(columns[i].wrap(low + pick(hash, size))), nil
	}
	if step > size {
		return "", &timetext.Error{
			Problem: fmt.Sprintf("%q: the step is longer than the range %d-%d", timetext.Clip(item), low, high), Remedy: "use H without a step",
		}
	}
	first := columns[i].wrap(low + pick(hash, step))
	return fmt.Sprintf("%d-%d/%d", first, high, step), nil
}

// hashRange returns the range from which an H selects its value. A bare H in the day-of-month field
// uses 1 to 28, because every month has those days.
func hashRange(i int, base string) (low, high int, bad *timetext.Error) {
	f := &columns[i]
	if base == "H" {
		if i == fieldDom {
			return 1, 28, nil
		}
		return f.min, f.last(), nil
	}
	inner, ok := strings.CutPrefix(base, "H(")
	inner, closed := strings.CutSuffix(inner, ")")
	if !ok || !closed || !strings.Contains(inner, "-") {
		return 0, 0, &timetext.Error{Problem: fmt.Sprintf("%q is not a valid use of H (a hashed value)", timetext.Clip(base)), Remedy: `write H, H/15, H(0-29) or H(0-29)/10`}
	}
	return f.bounds(inner, false)
}

// OverEnd reports whether the expression has an H whose range wraps around the end of its field,
// such as H(22-2).
func OverEnd(expr string) bool {
	fields, _ := split(expr)
	for i, text := range fields {
		for item := range strings.SplitSeq(text, ",") {
			base, _, _ := strings.Cut(item, "/")
			if low, high, bad := hashRange(i, base); isHash(item) && bad == nil && low > high {
				return true
			}
		}
	}
	return false
}
