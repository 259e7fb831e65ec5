package schedule

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestScheduleWords(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"every 250ms", "every 250 milliseconds"},
		{"every 5s", "every 5 seconds"},
		{"every 1.5s", "every 1.5s"},
		{"every 1m", "every minute"},
		{"every 90m", "every 90 minutes from 00:00, UTC"},
		{"every 100m", "every 1h40m"},
		{"every 1h", "every hour"},
		{"every 5h", "every 5 hours"},
		{"every 6h", "every 6 hours from 00:00, UTC"},
		{"every 24h", "every 24 hours, at 00:00, UTC"},
		{"every 48h", "every 2 days, at 00:00, UTC"},
		{"every 168h", "every 7 days, on Thursday at 00:00, UTC"},
		{"every 5m from 2026-01-02T03:04:05Z", "every 5 minutes from Fri 2 Jan 2026 at 03:04:05, UTC"},
		{"at 2026-12-24T18:00:00+01:00", "once, on Thu 24 Dec 2026 at 17:00, UTC"},
		{"manual", "manual runs only"},
		{"at 2026-12-24T17:00:00.25Z", "once, on Thu 24 Dec 2026 at 17:00:00.25, UTC"},

		{"cron 0 9 * * MON-FRI Europe/Paris", "at 09:00, Monday to Friday, Europe/Paris"},
		{"cron @daily UTC", "at 00:00, every day, UTC"},
		{"cron @daily Etc/GMT+5", "at 00:00, every day, Etc/GMT+5 (UTC-5)"},
		{"cron @weekly UTC", "at 00:00, every Sunday, UTC"},
		{"cron @yearly UTC", "at 00:00, on the 1st of January, UTC"},
		{"cron * * * * * * UTC", "every second, UTC"},
		{"cron */10 * * * * * UTC", "every 10 seconds, UTC"},
		{"cron 30 * * * * * UTC", "every minute at second 30, UTC"},
		{"cron 5/10 * * * * * UTC", "every 10 seconds from 00:00:05, UTC"},
		{"cron 30 0 9 * * * UTC", "at 09:00:30, every day, UTC"},
		{"cron */20 0 9 * * * UTC", "at 09:00:00, 09:00:20 and 09:00:40, every day, UTC"},
		{"cron * * 9-10 * * * UTC", "every second from 09:00:00 to 10:59:59, every day, UTC"},
		{"cron 5,7 1,8 * * * * UTC", "at the seconds 5 and 7 of the minutes 1 and 8 of every hour, UTC"},
		{"cron * * * * * UTC", "every minute, UTC"},
		{"cron */5 * * * * UTC", "every 5 minutes, UTC"},
		{"cron */5 * * * MON UTC", "every 5 minutes, every Monday, UTC"},
		{"cron 7/15 * * * * UTC", "every 15 minutes from :07, UTC"},
		{"cron */7 * * * * UTC", "every 7 minutes from :00 to :56 of every hour, UTC"},
		{"cron 5,50 * * * * UTC", "at :05 and :50 of every hour, UTC"},
		{"cron 5,50 9-17 * * * UTC", "at :05 and :50 of the hours 9 to 17, every day, UTC"},
		{"cron 0 * * * * UTC", "every hour, UTC"},
		{"cron 12 * * * * UTC", "every hour at :12, UTC"},
		{"cron 0 */2 * * * UTC", "every 2 hours, UTC"},
		{"cron 30 */2 * * * UTC", "every 2 hours from 00:30, UTC"},
		{"cron 0 */6 * * * UTC", "at 00:00, 06:00, 12:00 and 18:00, every day, UTC"},
		{"cron */15 9-17 * * 1-5 UTC", "every 15 minutes from 09:00 to 17:45, Monday to Friday, UTC"},
		{"cron */15 22-2 * * * UTC", "every 15 minutes from 22:00 to 02:45, every day, UTC"},
		{"cron */15 22-2 * * 1 UTC", "every 15 minutes from 00:00 to 02:45 and from 22:00 to 23:45, every Monday, UTC"},
		{"cron 0 8-12,14-18,20 * * * UTC", "every hour from 08:00 to 12:00, from 14:00 to 18:00 and at 20:00, every day, UTC"},

		{"cron 0 9 * * 7 UTC", "at 09:00, every Sunday, UTC"},
		{"cron 0 9 * * 0,6 UTC", "at 09:00, every Saturday and Sunday, UTC"},
		{"cron 0 9 ? * 2-6 UTC", "at 09:00, Tuesday to Saturday, UTC"},
		{"cron 0 9 * * FRI-MON UTC", "at 09:00, Friday to Monday, UTC"},
		{"cron 0 9 * * 1,3,5 UTC", "at 09:00, every Monday, Wednesday and Friday, UTC"},
		{"cron 0 9 * * MON#2 UTC", "at 09:00, on the second Monday of the month, UTC"},
		{"cron 0 9 * * MON#1,MON#3 UTC", "at 09:00, on the first and third Monday of the month, UTC"},
		{"cron 0 9 * 6 SUN,FRIL UTC", "at 09:00, every Sunday in June and on the last Friday of June, UTC"},
		{"cron 0 9 1 * * UTC", "at 09:00, on the 1st of the month, UTC"},
		{"cron 0 9 1-7,22 * * UTC", "at 09:00, on the 1st to 7th and 22nd of the month, UTC"},
		{"cron 0 9 */2 * * UTC", "at 09:00, on the odd days of the month, UTC"},
		{"cron 0 9 */5 * * UTC", "at 09:00, on every 5th day from the 1st to the 31st of the month, UTC"},
		{"cron 0 9 L * * UTC", "at 09:00, on the last day of the month, UTC"},
		{"cron 0 9 L-1 * * UTC", "at 09:00, on the day before the last of the month, UTC"},
		{"cron 0 9 L-3 * * UTC", "at 09:00, on the 3rd day before the last of the month, UTC"},
		{"cron 0 9 LW 12 * UTC", "at 09:00, on the last weekday of December, UTC"},
		{"cron 0 9 15W * * UTC", "at 09:00, on the weekday of the month nearest the 15th, UTC"},
		{"cron 0 18 24 12 * UTC", "at 18:00, on the 24th of December, UTC"},
		{"cron 0 9 * NOV-FEB * UTC", "at 09:00, every day from November to February, UTC"},
		{"cron 0 9 1 */3 * UTC", "at 09:00, on the 1st of January, April, July and October, UTC"},
		{"cron 0 9 1 6-8 * UTC", "at 09:00, on the 1st of every month from June to August, UTC"},
		{"cron 0 9 13 * FRI UTC", "at 09:00, on the 13th of the month and every Friday, UTC"},
		{"cron 0 9 13 * MON-FRI UTC", "at 09:00, on the 13th of the month and every day from Monday to Friday, UTC"},
		{"cron 0 9 1-31 * MON UTC", "at 09:00, every day, UTC"},
		{"cron 0 9 */2 * MON UTC", "at 09:00, every Monday, but only on the odd days of the month, UTC"},

		{"cron H 3 * * * UTC", "at a minute of hour 3 that depends on the job's id, every day, UTC"},
		{"cron H/15 * * * MON UTC", "at minutes of every hour that depend on the job's id, every Monday, UTC"},
		{"cron H H * * * UTC", "at a time of the day that depends on the job's id, every day, UTC"},
		{"cron H H(1-5) * * * UTC", "at a time of the hours 1 to 5 that depends on the job's id, every day, UTC"},
		{"cron H 0 9 * * * UTC", "at a second of minute 0 of hour 9 that depends on the job's id, every day, UTC"},
		{"cron 0 3 H * * UTC", "at 03:00, on days that depend on the job's id, UTC"},
	} {
		s, err := Parse(c.text)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		if got := s.Words(); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.text, got, c.want)
		}
	}
	if got := Cron("H 3 * * *", "UTC").For("job-0").Words(); got != "at 03:52, every day, UTC" {
		t.Errorf("an H for a job: %s", got)
	}
	if got := (Schedule{}).Words() + Every(0).Words() + Cron("x", "UTC").Words(); got != "" {
		t.Errorf("an invalid schedule has the description %s", got)
	}
}

// TestScheduleWordsAgainstFireTimes checks that descriptions match the actual fire times. It covers
// the kinds of schedule whose description is easy to derive from their fire times.
func TestScheduleWordsAgainstFireTimes(t *testing.T) {
	seed := *scheduleSeed
	r := rand.New(rand.NewPCG(seed, 3))
	from := time.Date(2026, 2, 2, 0, 0, 0, 0, time.UTC).Add(-1)
	for range 500 {
		expr := fmt.Sprintf("%d %d,%d %s", r.IntN(60), r.IntN(24), r.IntN(24),
			[]string{"* * *", "* * 1-5", "? * MON", "* * 7", "1-31 * *", "* 2 0-7", "* * FRI,2", "* * 1-5/1"}[r.IntN(8)])
		s := Cron(expr, "UTC")
		var clocks, days []string
		seen := map[string]bool{}
		for f := range s.After(from) {
			if f.After(from.AddDate(0, 0, 7)) {
				break
			}
			for text, list := range map[string]*[]string{f.Format("15:04"): &clocks, f.Weekday().String(): &days} {
				if !seen[text] {
					*list, seen[text] = append(*list, text), true
				}
			}
		}
		named := "every " + strings.Join(days, " and ")
		switch len(days) {
		case 5:
			named = "Monday to Friday"
		case 7:
			named = "every day"
		}
		if strings.Contains(expr, " 2 ") {
			named += " in February"
		}
		want := "at " + strings.Join(clocks, " and ") + ", " + named + ", UTC"
		if got := s.Words(); got != want {
			t.Errorf("seed %d: %s\n got %s\nwant %s", seed, expr, got, want)
		}
	}
}

// TestScheduleWordsAreComplete checks that schedules with the same description have the same fire
// times.
func TestScheduleWordsAreComplete(t *testing.T) {
	seed := *scheduleSeed
	r := rand.New(rand.NewPCG(seed, 4))
	type fired struct {
		expr string
		hash uint64
	}
	reported := map[string]fired{}
	again := 0
	for range 3000 {
		expr := randomSimpleCron(r)
		s := Cron(expr, "UTC")
		if s.Err() != nil {
			continue // it never fires
		}
		words, hash := s.Words(), hashFires(s)
		if other, ok := reported[words]; ok && other.expr != expr {
			again++
			if other.hash != hash {
				t.Errorf("seed %d: %q and %q are both %q", seed, expr, other.expr, words)
			}
		}
		reported[words] = fired{expr, hash}
	}
	if again < 100 {
		t.Errorf("seed %d: only %d expressions shared a description with another expression", seed, again)
	}
}

// randomSimpleCron builds an expression from a small set of values, so that many expressions are
// equivalent.
func randomSimpleCron(r *rand.Rand) string {
	pick := func(list string) string { f := strings.Fields(list); return f[r.IntN(len(f))] }
	return strings.Join([]string{
		pick("0 0 0 0 0 0 0 0 0 0 0 0 0 30 * */20 0/20 0,20,40 10-50/20 1,2"),
		pick("0 0 0 5 * */15 0/15 0,15,30,45 7/15 */7 0-56/7 5,50 0,1,2,3,4 0-4 0-59 */30 30"),
		pick("9 9 0 * 0-23 */2 0/2 */12 0,12 9-17 9-12,14-17 22-2 22,23,0,1,2 9-17/2 8,10-17 */5"),
		pick("* * * * * ? 1 1-31 */2 1-31/2 1,3-31/2 L L-1 LW 1W 15W 15W,1W 1-7 */10 1,L 2/2"),
		pick("* * * * * * 1-12 6 6-8 6,7,8 11-2 */3 1,4,7,10 2 2,1,12,11"),
		pick("* * * ? 1-5 1,2,3,4,5 MON 1 0-7 5-1 0,1,5,6 MON#2 1#2,MON 5L 5L,1#1 1#1,5L 0,6 6-7 */2 3#5"),
	}, " ")
}

// hashFires hashes all fire times of one day, and the first fire time of each day in a leap year
// and a common year.
func hashFires(s Schedule) uint64 {
	h := fnv.New64a()
	day := s.Next(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).Add(-1)).Truncate(24 * time.Hour)
	for f := range s.After(day.Add(-1)) {
		if f.Sub(day) >= 24*time.Hour {
			break
		}
		fmt.Fprint(h, f.Unix(), " ")
	}
	for end := day.AddDate(2, 0, 0); day.Before(end); {
		f := s.Next(day.Add(-1))
		fmt.Fprint(h, f.Unix(), " ")
		day = f.Truncate(24 * time.Hour).Add(24 * time.Hour)
	}
	return h.Sum64()
}

func BenchmarkScheduleWords(b *testing.B) {
	for _, expr := range []string{"0 9 * * MON-FRI", "*/7 9-17 * * *", "* * * * * *"} {
		b.Run(expr, func(b *testing.B) {
			s := Cron(expr, "UTC")
			for b.Loop() {
				s.Words()
			}
		})
	}
}
