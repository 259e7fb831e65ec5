package schedule

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var scheduleSeed = flag.Uint64("schedule-seed", 1, "seed of the random schedules in the property tests")

// The oracle is a reference implementation of cron that is independent of spans, bit sets and the
// parser library. It steps through real time, reads the zone's clock at each step, and checks
// whether the expression matches that wall-clock time according to the documented rules.

// oracleChanges lists times at which a zone's UTC offset changed, plus UTC as a control.
var oracleChanges = []struct{ zone, at string }{
	{"UTC", "2026-03-08T07:00:00Z"},
	{"America/New_York", "2026-03-08T07:00:00Z"},
	{"America/New_York", "2026-11-01T06:00:00Z"},
	{"America/New_York", "2044-03-13T07:00:00Z"}, // beyond the zone's transition table
	{"America/New_York", "2041-01-01T05:00:00Z"}, // the local end of a leap year
	{"Europe/London", "2026-03-29T01:00:00Z"},
	{"Europe/London", "2026-10-25T01:00:00Z"},
	{"Australia/Lord_Howe", "2026-04-04T15:00:00Z"},
	{"Australia/Lord_Howe", "2026-10-03T15:30:00Z"},
	{"America/Santiago", "2026-04-05T03:00:00Z"},
	{"America/Santiago", "2026-09-06T04:00:00Z"},
	{"Antarctica/Troll", "2026-03-29T01:00:00Z"}, // two hours
	{"Antarctica/Troll", "2026-10-25T01:00:00Z"},
	{"Pacific/Apia", "2011-12-30T10:00:00Z"},      // a day forward
	{"Pacific/Kwajalein", "1993-08-21T12:00:00Z"}, // a day forward
	{"America/Juneau", "1983-10-30T10:00:00Z"},    // two hours back
	{"Asia/Kathmandu", "1985-12-31T18:30:00Z"},    // a quarter of an hour
	{"Asia/Manila", "1990-07-28T16:00:00Z"},
}

func TestCronOracle(t *testing.T) {
	seed := *scheduleSeed
	r := rand.New(rand.NewPCG(seed, 0))
	compared := 0
	for _, c := range oracleChanges {
		at := instant(t, c.at)
		days := walkOracle(t, c.zone, at.Add(-40*time.Hour), at.Add(40*time.Hour), time.Minute)
		for range 30 {
			compared += compareOracle(t, seed, randomCron(r, at, c.zone, false), c.zone, days)
		}
		hours := walkOracle(t, c.zone, at.Add(-30*time.Minute), at.Add(70*time.Minute), time.Second)
		for range 10 {
			compared += compareOracle(t, seed, randomCron(r, at, c.zone, true), c.zone, hours)
		}
	}
	t.Logf("seed %d: %d fire times compared", seed, compared)
	if compared < 10_000 {
		t.Errorf("seed %d: only %d fire times compared: the expressions are too rare", seed, compared)
	}
}

func compareOracle(t *testing.T, seed uint64, expr, zone string, w *oracleWalk) int {
	t.Helper()
	s := Cron(expr, zone)
	if err := s.Err(); err != nil {
		if strings.Contains(err.Error(), "never fires") {
			return 0
		}
		t.Fatalf("seed %d: %s: %v", seed, expr, err)
	}
	var got []time.Time
	for f := range s.After(w.from) {
		if f.After(w.times[len(w.times)-1]) {
			break
		}
		got = append(got, f)
	}
	want := w.fires(expr)
	if !slices.EqualFunc(got, want, time.Time.Equal) {
		t.Errorf("seed %d: %q in %s from %s: got %d fires, want %d\n%v\n%v", seed, expr, zone, w.from.Format(time.RFC3339),
			len(got), len(want), firstDifferences(got, want), firstDifferences(want, got))
	}
	return len(want)
}

func firstDifferences(a, b []time.Time) []string {
	var only []string
	for _, t := range a {
		if !slices.ContainsFunc(b, t.Equal) && len(only) < 5 {
			only = append(only, t.Format(time.RFC3339))
		}
	}
	return only
}

// An oracleWalk is a range of real time, divided into steps, with a zone's wall-clock time at each
// step.
type oracleWalk struct {
	from  time.Time // only later fire times count; the walk starts much earlier so that it can detect repeated wall-clock times
	step  time.Duration
	times []time.Time
	walls []time.Time
}

func walkOracle(t *testing.T, zone string, from, to time.Time, step time.Duration) *oracleWalk {
	t.Helper()
	loc, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	begin := from.Add(-27 * time.Hour)
	if step < time.Minute {
		begin = from.Add(-4 * time.Hour)
	}
	w := &oracleWalk{from: from, step: step}
	for u := begin; !u.After(to); u = u.Add(step) {
		l := u.In(loc)
		w.times = append(w.times, u)
		w.walls = append(w.walls, time.Date(l.Year(), l.Month(), l.Day(), l.Hour(), l.Minute(), l.Second(), 0, time.UTC))
	}
	return w
}

// fires returns the fire times of expr within the walk.
func (w *oracleWalk) fires(expr string) []time.Time {
	fields := strings.Fields(expr)
	if len(fields) == 5 {
		fields = append([]string{"0"}, fields...)
	}
	byClock := strings.ContainsAny(fields[2], "*/")
	names := oracleFields(fields)
	shown := w.walls[0]
	var list []time.Time
	for i, wall := range w.walls[1:] {
		fire := byClock && names(wall)
		for !byClock && shown.Before(wall) && !fire {
			shown = shown.Add(w.step)
			fire = names(shown)
		}
		if wall.After(shown) {
			shown = wall
		}
		if u := w.times[i+1]; fire && u.After(w.from) {
			list = append(list, u.UTC())
		}
	}
	return list
}

// oracleFields returns a function that reports whether the six fields match a wall-clock time. It
// evaluates each field once per value, because the function is called thousands of times.
func oracleFields(fields []string) func(w time.Time) bool {
	var clock [3][60]bool // second, minute, hour
	for i, high := range []int{59, 59, 23} {
		for v := range high + 1 {
			clock[i][v] = oracleHas(fields[i], v, 0, high)
		}
	}
	return func(w time.Time) bool {
		return clock[0][w.Second()] && clock[1][w.Minute()] && clock[2][w.Hour()] && oracleDay(fields, w)
	}
}

// oracleDay reports whether the fields match the date of w.
func oracleDay(fields []string, w time.Time) bool {
	if !oracleHas(fields[4], int(w.Month()), 1, 12) {
		return false
	}
	date, week := false, false
	for item := range strings.SplitSeq(fields[3], ",") {
		date = date || oracleDate(item, w)
	}
	for item := range strings.SplitSeq(fields[5], ",") {
		week = week || oracleWeekday(item, w)
	}
	if strings.Contains(fields[3], "*") || strings.Contains(fields[5], "*") {
		return date && week
	}
	return date || week
}

func oracleDate(item string, w time.Time) bool {
	last := w.AddDate(0, 1, -w.Day()).Day()
	day, isNearest := strings.CutSuffix(item, "W")
	back, isBack := strings.CutPrefix(item, "L-")
	switch {
	case item == "L":
		return w.Day() == last
	case isBack:
		return w.Day() == last-oracleInt(back)
	case isNearest && day == "L":
		return w.Day() == oracleNearest(last, w)
	case isNearest:
		return oracleInt(day) <= last && w.Day() == oracleNearest(oracleInt(day), w)
	}
	return oracleHas(item, w.Day(), 1, 31)
}

// oracleNearest returns the weekday nearest to day within the same month. It tries the day itself,
// then one and two days away.
func oracleNearest(day int, w time.Time) int {
	for _, d := range []int{0, -1, 1, -2, 2} {
		t := time.Date(w.Year(), w.Month(), day+d, 0, 0, 0, 0, time.UTC)
		if t.Month() == w.Month() && t.Weekday() != time.Saturday && t.Weekday() != time.Sunday {
			return t.Day()
		}
	}
	return 0
}

func oracleWeekday(item string, w time.Time) bool {
	if day, nth, ok := strings.Cut(item, "#"); ok {
		return int(w.Weekday()) == oracleInt(day) && (w.Day()+6)/7 == oracleInt(nth)
	}
	if day, ok := strings.CutSuffix(item, "L"); ok {
		return int(w.Weekday()) == oracleInt(day) && w.AddDate(0, 0, 7).Month() != w.Month()
	}
	if strings.Contains(item, "7") { // 7 means Sunday, also at the end of a range
		return oracleHas(item, int(w.Weekday()), 0, 7) || w.Weekday() == time.Sunday && oracleHas(item, 7, 0, 7)
	}
	return oracleHas(item, int(w.Weekday()), 0, 6)
}

// oracleHas reports whether a field with lists, ranges and steps matches the value v.
func oracleHas(field string, v, low, high int) bool {
	for item := range strings.SplitSeq(field, ",") {
		base, stepText, stepped := strings.Cut(item, "/")
		a, b, step := low, high, 1
		if base != "*" {
			first, last, isRange := strings.Cut(base, "-")
			a, b = oracleInt(first), oracleInt(first)
			if isRange {
				b = oracleInt(last)
			} else if stepped {
				b = high
			}
		}
		if stepped {
			step = oracleInt(stepText)
		}
		for i := a; ; i += step {
			if b < a && i > b+high-low+1 || b >= a && i > b {
				break
			}
			if (i-low)%(high-low+1)+low == v {
				return true
			}
		}
	}
	return false
}

func oracleInt(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		return -1000
	}
	return n
}

// randomCron makes an expression that is likely to fire near at.
func randomCron(r *rand.Rand, at time.Time, zone string, seconds bool) string {
	loc, err := time.LoadLocation(zone)
	if err != nil {
		return err.Error()
	}
	near := at.In(loc)
	pick := func(options ...string) string { return options[r.IntN(len(options))] }
	n := func(k int) string { return strconv.Itoa(r.IntN(k)) }
	hour := strconv.Itoa((near.Hour() + 21 + r.IntN(5)) % 24)
	fields := []string{
		pick(n(60), "*", "*/"+strconv.Itoa(1+r.IntN(59)), n(60)+","+n(60), n(60)+"-"+n(60), "0", "30", n(30)+"/15", "*/30"),
		pick(hour, hour, hour+","+n(24), "*", "*/"+strconv.Itoa(1+r.IntN(23)), hour+"-"+n(24), "0-23", n(12)+"-23/"+strconv.Itoa(1+r.IntN(8)), n(24)),
		pick("*", "*", "*", strconv.Itoa(near.Day()), "*/2", "L", "LW", "L-"+strconv.Itoa(1+r.IntN(30)), strconv.Itoa(near.Day())+"W", n(28)+"1", "1-"+strconv.Itoa(near.Day())),
		pick("*", "*", strconv.Itoa(int(near.Month())), "1-12", "*/1", "10-4"),
		pick("*", "*", "*", n(7), "1-5", "5-1", strconv.Itoa(int(near.Weekday())), n(7)+"L", n(7)+"#"+strconv.Itoa(1+r.IntN(5)), "*/2", "6,0", "7", "5-7", "0-7", "7,3"),
	}
	if d, _ := strconv.Atoi(fields[2]); d > 31 {
		fields[2] = "28-2"
	}
	if seconds {
		fields = append([]string{pick("0", "*", "*/7", n(60), n(60)+"-"+n(60), "58,59,0")}, fields...)
	}
	return strings.Join(fields, " ")
}

// TestCronSearchBound checks that every valid date recurs within the search limit, from any start
// time.
func TestCronSearchBound(t *testing.T) {
	for _, expr := range []string{"0 0 */28 2 MON", "0 0 29 2 *", "0 0 29W 2 *", "0 0 * 2 MON#5"} {
		s := Cron(expr, "UTC")
		if err := s.Err(); err != nil {
			t.Fatal(err)
		}
		for year := 1970; year < 2400; year++ {
			if s.Next(time.Date(year, 3, 2, 0, 0, 0, 0, time.UTC)).IsZero() {
				t.Errorf("%s has no fire time after %d", expr, year)
			}
		}
	}
}

// TestScheduleProperties checks that Next is strictly increasing from any start time, and that
// After matches repeated calls of Next.
func TestScheduleProperties(t *testing.T) {
	seed := *scheduleSeed
	r := rand.New(rand.NewPCG(seed, 1))
	for range 300 {
		c := oracleChanges[r.IntN(len(oracleChanges))]
		at := instant(t, c.at)
		s := Cron(randomCron(r, at, c.zone, r.IntN(2) == 0), c.zone)
		if s.Err() != nil {
			continue
		}
		if back, err := Parse(s.String()); err != nil || back != s {
			t.Errorf("seed %d: %s came back as %s, %v", seed, s, back, err)
		}
		previous := time.Time{}
		start := at.Add(-time.Duration(r.Int64N(int64(48 * time.Hour))))
		for i := range 50 {
			from := start.Add(time.Duration(i) * 37 * time.Minute)
			next := s.Next(from)
			if !next.After(from) || next.Before(previous) {
				t.Errorf("seed %d: %s after %v is %v, and was %v", seed, s, from, next, previous)
			}
			if again := s.Next(next.Add(-time.Millisecond)); !again.Equal(next) {
				t.Errorf("seed %d: %s: %v is a fire time, but the first from there on is %v", seed, s, next, again)
			}
			previous = next
		}
		walk := start
		for _, f := range fires(s, start, 20) {
			if walk = s.Next(walk); walk.Format(time.RFC3339Nano) != f {
				t.Errorf("seed %d: %s: After gives %s, Next %v", seed, s, f, walk)
			}
		}
	}
}

func TestCronOracleIsStrict(t *testing.T) {
	// The oracle must detect both kinds of daylight saving bug: a fire time that is lost in a gap,
	// and a fire time that is repeated.
	from := instant(t, "2026-10-31T12:00:00Z")
	if n := len(walkOracle(t, "America/New_York", from, from.Add(24*time.Hour), time.Minute).fires("30 1 * * *")); n != 1 {
		t.Errorf("repeated: %d fires, want 1", n)
	}
	from = instant(t, "2026-03-07T12:00:00Z")
	got := walkOracle(t, "America/New_York", from, from.Add(24*time.Hour), time.Minute).fires("30 2 * * *")
	if fmt.Sprint(got) != "[2026-03-08 07:00:00 +0000 UTC]" {
		t.Errorf("skipped: %v", got)
	}
}
