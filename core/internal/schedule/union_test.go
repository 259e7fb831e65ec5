package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// unionZones change their clocks on different days, at different times and in both directions.
var unionZones = []string{"America/New_York", "Europe/London", "Australia/Lord_Howe", "Asia/Seoul"}

// unionChanges lists both daylight saving changes of those zones in 2026.
var unionChanges = []string{
	"2026-03-08T07:00:00Z", "2026-11-01T06:00:00Z",
	"2026-03-29T01:00:00Z", "2026-10-25T01:00:00Z",
	"2026-04-04T15:00:00Z", "2026-10-03T15:30:00Z",
}

// TestUnionOracle compares random unions with a walk through time that reads each part's clock once
// a minute. Every other union excludes the date of the change.
func TestUnionOracle(t *testing.T) {
	seed := *scheduleSeed
	random := rand.New(rand.NewPCG(seed, 1))
	shared := 0
	for _, change := range unionChanges {
		at := instant(t, change)
		from := at.Add(-40 * time.Hour)
		to := at.Add(40 * time.Hour)
		walks := map[string]*oracleWalk{}
		for _, zone := range unionZones {
			walks[zone] = walkOracle(t, zone, from, to, time.Minute)
		}

		for round := range 20 {
			var off []string
			if round%2 == 1 {
				off = []string{at.Format(time.DateOnly)}
			}
			texts, all := randomParts(t, random, at, walks, off)
			slices.SortFunc(all, time.Time.Compare)
			want := slices.CompactFunc(slices.Clone(all), time.Time.Equal)
			shared += len(all) - len(want)

			got := firesBetween(mustParseExcluding(t, strings.Join(texts, "; "), off), from, to)
			if !slices.EqualFunc(got, want, time.Time.Equal) {
				t.Errorf("seed %d: %q without %v around %s: extra %v, missing %v, %d instead of %d fire times", seed, texts, off, change,
					firstDifferences(got, want), firstDifferences(want, got), len(got), len(want))
			}
		}
	}
	if shared < 1000 {
		t.Errorf("seed %d: only %d fire times were shared: the parts are too different", seed, shared)
	}
}

// randomParts returns an interval and three cron expressions, and the fire times that the walks find
// for them. A time appears once for each part that fires then.
func randomParts(t *testing.T, random *rand.Rand, at time.Time, walks map[string]*oracleWalk, off []string) (texts []string, fires []time.Time) {
	t.Helper()
	add := func(zone string, times []time.Time) {
		location, err := time.LoadLocation(zone)
		if err != nil {
			t.Fatal(err)
		}
		for _, fire := range times {
			if !slices.Contains(off, fire.In(location).Format(time.DateOnly)) {
				fires = append(fires, fire)
			}
		}
	}

	minutes := int64(15 * (2 + random.IntN(20)))
	walk := walks[unionZones[0]]
	texts = append(texts, fmt.Sprintf("every %dm", minutes))
	add("UTC", slices.DeleteFunc(slices.Clone(walk.times), func(u time.Time) bool {
		return !u.After(walk.from) || u.Unix()%(60*minutes) != 0
	}))

	for len(texts) < 4 {
		zone := unionZones[random.IntN(len(unionZones))]
		expr := randomCron(random, at, zone, false)
		if Cron(expr, zone).Err() == nil { // some random expressions never fire
			texts = append(texts, "cron "+expr+" "+zone)
			add(zone, walks[zone].fires(expr))
		}
	}
	return texts, fires
}

func mustParseExcluding(t *testing.T, text string, off []string) Schedule {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	dates, err := ParseExcludedDates(off)
	if err != nil {
		t.Fatal(err)
	}
	return s.Excluding(dates)
}

func firesBetween(s Schedule, from, to time.Time) []time.Time {
	var fires []time.Time
	for fire := range s.After(from) {
		if fire.After(to) {
			break
		}
		fires = append(fires, fire)
	}
	return fires
}

func TestUnionIsAValue(t *testing.T) {
	hourly := Every(time.Hour)
	office := Cron("*/15 9-16 * * MON-FRI", "Europe/Paris")
	union := Union(hourly, office)
	for name, same := range map[string]Schedule{
		"parsed":     mustParseExcluding(t, union.String(), nil),
		"nested":     Union(Union(hourly), Union(office, hourly)),
		"duplicates": Union(hourly, hourly, office),
	} {
		if same != union {
			t.Errorf("%s: %s differs from %s", name, same, union)
		}
	}
	if Union(hourly, hourly) != hourly || !slices.Equal(union.Parts(), []Schedule{hourly, office}) {
		t.Errorf("parts of %s: %v", union, union.Parts())
	}
	if zone := union.Location().String(); zone != "Europe/Paris" || union.Fast() || !Union(hourly, Every(time.Second)).Fast() {
		t.Errorf("%s: zone %s, fast %t", union, zone, union.Fast())
	}
	now := time.Now()
	if allocations := testing.AllocsPerRun(10, func() { union.Next(now) }); allocations != 0 {
		t.Errorf("Next makes %v allocations", allocations)
	}
}

func TestUnionResolvesEachHash(t *testing.T) {
	first := Cron("H 3 * * *", "UTC")
	second := Cron("0 H(22-2) * * *", "Asia/Seoul")
	union := Union(first, second)
	if union.Err() == nil || !union.Next(time.Now()).IsZero() {
		t.Errorf("%s fires without a job ID", union)
	}
	if got, want := union.For("job"), Union(first.For("job"), second.For("job")); got != want || got.Err() != nil {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestInvalidCombinationsOfSchedules(t *testing.T) {
	intervals := func(n int) string {
		var parts []string
		for i := range n {
			parts = append(parts, fmt.Sprintf("every %dm", i+1))
		}
		return strings.Join(parts, ";")
	}
	mustParseExcluding(t, intervals(MaxUnionParts), nil)

	var long []string
	for hour := range 5 {
		long = append(long, fmt.Sprintf("cron %s0 %d * * * UTC", strings.Repeat("1,", 220), hour))
	}
	for text, want := range map[string]string{
		intervals(MaxUnionParts + 1):                          "17 schedules are combined, and the limit is 16",
		strings.Join(long, ";"):                               "bytes, and the limit is 2000",
		strings.Repeat("every 1m;", 1000):                     "the text has 9000 bytes",
		"every 1m;":                                           "part 2: the schedule is empty",
		";":                                                   "the schedule is missing",
		"every 1m; every 1m; cron 0 9 * * *":                  "part 3: cron",
		"every 1m; manual":                                    `"manual" cannot be combined`,
		"every 1m after completion; every 1h":                 `"after completion" cannot be combined`,
		"cron 0 * * * * UTC after completion":                 "only to an interval",
		"every 1ms after completion":                          "too short",
		"every after completion":                              "requires a duration",
		"every 1m from 2026-01-02T03:04:05Z after completion": `"from" cannot be combined`,
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %q", text, err, want)
		}
	}
}
