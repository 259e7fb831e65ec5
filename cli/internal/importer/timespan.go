package importer

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var spanPart = regexp.MustCompile(`^(\d*\.?\d+)\s*(\pL*)\s*`)

// spanUnits returns the units of systemd.time(7). Case matters: M is a month and m is a minute.
func spanUnits() map[string]time.Duration {
	return map[string]time.Duration{
		"us,usec,µs,μs": time.Microsecond, "ms,msec": time.Millisecond, ",s,sec,second,seconds": time.Second,
		"m,min,minute,minutes": time.Minute, "h,hr,hour,hours": time.Hour, "d,day,days": 24 * time.Hour,
		"w,week,weeks": 7 * 24 * time.Hour, "M,month,months": 2629800 * time.Second, "y,year,years": 31557600 * time.Second,
	}
}

// timespan parses a systemd time span.
func timespan(text string) (time.Duration, bool) {
	sum := 0.0
	for text != "" {
		m := spanPart.FindStringSubmatch(text)
		if m == nil {
			return 0, false
		}
		n, err := strconv.ParseFloat(m[1], 64)
		size := spanUnit(m[2])
		if sum += n * float64(size); err != nil || size == 0 || sum >= math.MaxInt64 {
			return 0, false
		}
		text = text[len(m[0]):]
	}
	return time.Duration(math.Round(sum)), true
}

func spanUnit(name string) time.Duration {
	for names, size := range spanUnits() {
		if slices.Contains(strings.Split(names, ","), name) {
			return size
		}
	}
	return 0
}

// duration reads a time span directive. It returns 0 if the value is missing, infinite or invalid.
// An invalid value is reported.
func (u *unit) duration(key string) time.Duration {
	text := u.last(key)
	d, ok := timespan(text)
	u.handled[key] = ok || text == "infinity"
	return d
}
