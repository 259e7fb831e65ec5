package report

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/bench/figure"
)

// A displayUnit is the unit in which a value is shown.
type displayUnit struct {
	suffix string
	size   float64 // in the measure's own unit
}

// roundsToOne is the smallest value that is 1 when it is rounded to three significant digits.
const roundsToOne = 0.9995

// unitFor returns the largest unit that does not exceed v after rounding. v is in the measure's own unit.
func unitFor(v float64, own string) displayUnit {
	var scale []displayUnit
	switch own {
	case "s":
		scale = []displayUnit{{" µs", 1e-6}, {" ms", 1e-3}, {" s", 1}}
	case "ms":
		scale = []displayUnit{{" µs", 1e-3}, {" ms", 1}, {" s", 1e3}}
	case "B", "B/s":
		scale = []displayUnit{{" " + own, 1}, {" k" + own, 1e3}, {" M" + own, 1e6}, {" G" + own, 1e9}}
	default:
		return displayUnit{strings.TrimPrefix(own, "1"), 1}
	}
	if v == 0 {
		return displayUnit{" " + own, 1}
	}
	best := scale[0]
	for _, u := range scale {
		if u.size*roundsToOne <= v {
			best = u
		}
	}
	return best
}

// quantity formats a value with a readable unit, such as "1.20 s" for 1,200 ms.
func quantity(v float64, own string) string {
	return cell(figure.Spread{Median: v}, own)
}

// cell formats the median of repeated runs, followed by their range if they differ.
func cell(s figure.Spread, own string) string {
	u := unitFor(s.Median, own)
	median, low, high := number(s.Median/u.size)+u.suffix, number(s.Min/u.size), number(s.Max/u.size)
	if low == high {
		return median
	}
	return fmt.Sprintf("%s (%s-%s)", median, low, high)
}
