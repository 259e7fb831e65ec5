package benchreport

import (
	"fmt"
	"math"
	"strconv"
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
	u := unitFor(v, own)
	return number(v/u.size) + u.suffix
}

// text formats the median of repeated runs, followed by their range if they differ.
func (s spread) text(own string) string {
	if !s.known {
		return notApplicable
	}
	size := unitFor(s.median, own).size
	if low, high := number(s.low/size), number(s.high/size); low != high {
		return fmt.Sprintf("%s (%s-%s)", quantity(s.median, own), low, high)
	}
	return quantity(s.median, own)
}

// number formats v with thousands separators. Fractional values are rounded to about three
// significant digits.
func number(v float64) string {
	if v == math.Trunc(v) || math.Abs(v) >= 100 {
		return thousands(strconv.FormatFloat(v, 'f', 0, 64))
	}
	digits := 2
	switch {
	case math.Abs(v) >= 10:
		digits = 1
	case math.Abs(v) < 0.1:
		digits = 4
	case math.Abs(v) < roundsToOne:
		digits = 3
	}
	return strconv.FormatFloat(v, 'f', digits, 64)
}

func thousands(digits string) string {
	sign := ""
	if rest, negative := strings.CutPrefix(digits, "-"); negative {
		sign, digits = "-", rest
	}
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return sign + digits
}

// threeDigits rounds v to three significant digits, because a throughput search is no more precise
// than that.
func threeDigits(v float64) float64 {
	if v < 1000 {
		return math.Round(v)
	}
	unit := math.Pow(10, math.Floor(math.Log10(v))-2)
	return math.Round(v/unit) * unit
}

// machineText returns a one-line description of m.
func machineText(m figure.Machine) string {
	text := fmt.Sprintf("%d cores", m.Cores)
	if m.CPU != "" {
		text += " of " + m.CPU
	}
	if m.Memory > 0 {
		text += fmt.Sprintf(", %.0f GiB", float64(m.Memory)/(1<<30))
	}
	text += ", " + m.OS + ", " + m.Go
	if m.DiskSyncMS > 0 {
		text += ", disk sync " + quantity(m.DiskSyncMS, "ms")
	}
	return text
}
