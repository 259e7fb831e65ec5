package timetext

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// paris returns a Reader whose current time is 17:15 on 2026-12-19 in Paris.
func paris(t *testing.T) Reader {
	t.Helper()
	zone, err := time.LoadLocation("Europe/Paris")
	if err != nil {
		t.Fatal(err)
	}
	return Reader{Zone: zone, Now: time.Date(2026, 12, 19, 17, 15, 0, 0, zone)}
}

func TestTime(t *testing.T) {
	r := paris(t)
	for text, want := range map[string]string{
		"2026-12-24T18:00:00+01:00":        "2026-12-24T17:00:00Z",
		"2026-12-24t18:00:00.25z":          "2026-12-24T18:00:00.25Z",
		"2026-12-24 18:00":                 "2026-12-24T17:00:00Z",
		"2026-12-24T18:00":                 "2026-12-24T17:00:00Z",
		"  2026/12/24  18:00:30,5 ":        "2026-12-24T17:00:30.5Z",
		"2026-7-1 9:05":                    "2026-07-01T07:05:00Z",
		"2026-12-24 at 6 pm":               "2026-12-24T17:00:00Z",
		"2026-12-24 12am":                  "2026-12-23T23:00:00Z",
		"2026-12-24 12:30 PM Europe/Paris": "2026-12-24T11:30:00Z",
		"2026-12-24 18:00Z":                "2026-12-24T18:00:00Z",
		"2026-12-24 18:00-05:00":           "2026-12-24T23:00:00Z",
		"2026-12-24 18:00 +0530":           "2026-12-24T12:30:00Z",
		"today 18:00":                      "2026-12-19T17:00:00Z",
		"Today at 09:00":                   "2026-12-19T08:00:00Z",
		"tomorrow 09:00":                   "2026-12-20T08:00:00Z",
		"09:00 tomorrow":                   "2026-12-20T08:00:00Z",
		"yesterday 23:59":                  "2026-12-18T22:59:00Z",
		"18:00":                            "2026-12-19T17:00:00Z",
		"17:15":                            "2026-12-20T16:15:00Z",
		"9am":                              "2026-12-20T08:00:00Z",
		"+10m":                             "2026-12-19T16:25:00Z",
		"-1h30m":                           "2026-12-19T14:45:00Z",
		"in 10 minutes":                    "2026-12-19T16:25:00Z",
		"2 days ago":                       "2026-12-17T16:15:00Z",
		"1798131600":                       "2026-12-24T17:00:00Z",
		"1798131600500":                    "2026-12-24T17:00:00.5Z",
		"@2026122418":                      "2034-03-16T11:46:58Z",
	} {
		got, err := r.Time(text)
		if err != nil || got.Format(time.RFC3339Nano) != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
	seoul := Reader{Now: r.Now}
	if got, err := seoul.Time("tomorrow 09:00 Asia/Seoul"); err != nil || got.Format(time.RFC3339) != "2026-12-21T00:00:00Z" {
		t.Errorf("tomorrow must be computed in the given zone: got %v, %v", got, err)
	}
}

func TestTimeErr(t *testing.T) {
	r := paris(t)
	bare := Reader{}
	for _, c := range []struct {
		r               Reader
		text            string
		problem, remedy string
	}{
		{r, "", "is not a time", "+10m"},
		{r, "noon", "is not a time", "2026-12-24"},
		{r, "10m", "is not a time", "write +10m"},
		{r, "5 minutes", "is not a time", "write +5m"},
		{r, "24.12.2026 18:00", "is not a time", "2026-12-24"},
		{r, "12/24/2026 18:00", "is not a time", "2026-12-24"},
		{r, "2026122418", "is not a time", "@2026122418"},
		{r, "20261224", "is not a time", "2026-12-24"},
		{r, "13pm", "is not a time", ""},
		{r, "2026-12-24", "has no time of day", `"2026-12-24 00:00"`},
		{r, "tomorrow", "has no time of day", `"tomorrow 00:00"`},
		{r, "2026-12-24 24:00", "is not a valid time of day", "23:59"},
		{r, "2026-02-30 12:00", "is not a valid date", ""},
		{r, "2026-24-12 12:00", "is not a valid date", "month"},
		{r, "2026-12-24 18:00 Europe/Pari", `zone "Europe/Pari" is not known`, "Asia/Seoul"},
		{r, "2026-12-24 18:00 Asia/Seoul", "conflicts with the time zone Europe/Paris", ""},
		{r, "2026-12-24 18:00 Local", "depends on each machine's settings", ""},
		{r, "2026-03-29 02:30", "never", "use another time, such as 2026-03-29T03:00:00+02:00"},
		{r, "2026-10-25 02:30", "twice", "write 2026-10-25T02:30:00+02:00 for the first occurrence or 2026-10-25T02:30:00+01:00 for the second"},
		{r, "2011-12-30 12:00 Pacific/Apia", "conflicts with the time zone", ""},
		{bare, "2011-12-30 12:00 Pacific/Apia", "never", "use another time, such as 2011-12-31T00:00:00+14:00"},
		{bare, "2026-12-24 18:00", "has no time zone", `"2026-12-24 18:00 Europe/Paris"`},
		{bare, "+10m", "is a relative time, which is not allowed here", "date"},
		{bare, "18:00Z", "is a relative time", "date"},
	} {
		got, err := c.r.Time(c.text)
		var bad *Error
		if !errors.As(err, &bad) || !strings.Contains(bad.Problem, c.problem) || !strings.Contains(bad.Remedy, c.remedy) || bad.Remedy == "" {
			t.Errorf("%q: %v, %v; want %q, %q", c.text, got, err, c.problem, c.remedy)
		}
	}
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "5 minutes": 5 * time.Minute, "1 Hour": time.Hour, "1h 30 min": 90 * time.Minute,
		"2d": 48 * time.Hour, "1 week": 168 * time.Hour, "1 hour and 5 minutes": 65 * time.Minute, "PT15M": 15 * time.Minute,
		"0.5 days": 12 * time.Hour, "250 ms": 250 * time.Millisecond,
	} {
		if got, ok := Duration(text); !ok || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "5", "minutes", "-5m", "+5m", "5 apples", "P5M", "1 year", "999999999999 weeks", "0 minutes"} {
		if got, ok := Duration(text); ok {
			t.Errorf("%q is %v", text, got)
		}
	}
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "90s": 90 * time.Second, "1d": 24 * time.Hour, "-1d12h": -36 * time.Hour, "1w1d": 192 * time.Hour,
		"0.7d": 1008 * time.Minute, "30m1d": 1470 * time.Minute,
	} {
		if got, ok := ParseDuration(text); !ok || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "d", ".d", "1", "1d5", "1dd", "1day", "1ds", "1M", "1.5.5d", "1d-1h", "200000d", "100000d100000d"} {
		if got, ok := ParseDuration(text); ok {
			t.Errorf("%q is %v", text, got)
		}
	}
}

func TestZone(t *testing.T) {
	for name, remedy := range map[string]string{
		"": "Asia/Seoul", "Local": "Asia/Seoul", "localtime": "Asia/Seoul", "posixrules": "Asia/Seoul",
		"posix/Europe/Paris": "write Europe/Paris", "right/Asia/Seoul": "write Asia/Seoul", "right/Mars": "Asia/Seoul",
		"europe/paris": "write Europe/Paris", "America/New York": "write America/New_York", "utc": "write UTC",
		"UTC+2": "Etc/GMT-2", "+05:30": "Asia/Seoul", "GMT+0": "", "UTC+0": "write UTC", "../etc/passwd": "Asia/Seoul",
	} {
		zone, err := Zone(name)
		if remedy == "" {
			if err != nil {
				t.Errorf("%q: %v", name, err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Remedy, remedy) {
			t.Errorf("%q: %v, %v; want %q", name, zone, err, remedy)
		}
	}
	first, _ := Zone("Asia/Tokyo")
	if again, _ := Zone("Asia/Tokyo"); first == nil || first != again {
		t.Error("loading a zone twice returned different pointers")
	}
}

// FuzzTime checks that any input yields either a UTC time or an error with a remedy.
func FuzzTime(f *testing.F) {
	for _, text := range []string{
		"2026-12-24 18:00", "2026-03-29 02:30 Europe/Paris", "tomorrow 9am", "18:00 +01:00", "in 10 minutes", "@0", "1798131600", "2 days ago",
		"0000-01-01 00:00:00.999999999 -15:59", "9999-12-31 23:59 Pacific/Apia", "+99999999999999h",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		zone, _ := Zone("America/New_York")
		at, err := Reader{Zone: zone, Now: time.Date(2026, 11, 1, 6, 30, 0, 0, time.UTC)}.Time(text)
		var bad *Error
		if err != nil && (!errors.As(err, &bad) || bad.Problem == "" || bad.Remedy == "" || len(err.Error()) > 400) {
			t.Fatalf("%q: %v has no remedy", text, err)
		}
		if err == nil && at.Location() != time.UTC {
			t.Fatalf("%q is not in UTC: %v", text, at)
		}
	})
}
