package schedule

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/storetype"
)

// TestCronDialects checks that an expression from another scheduler either keeps its original
// meaning or is rejected with a suggested replacement.
func TestCronDialects(t *testing.T) {
	for _, c := range []struct{ expr, problem, remedy string }{
		// AWS: six fields with the year last
		{"0/15 * * * ? *", `"?" is allowed only in the two day fields`, `write "0/15 * * * *"`},
		{"0 12 * * ? *", `"?" is allowed only in the two day fields, and the last field looks like a year`, `write "0 12 * * *"`},
		{"0 8 1 * ? *", "looks like a year", `write "0 8 1 * *"`},
		{"0 12 ? * MON-FRI *", "ends with a year field", `write "0 12 * * MON-FRI"`},
		{"15 10 ? * 6L 2027-2030", "ends with a year field", `write "15 10 * * FRIL", and limit the years with the job's not_before and not_after`},
		{"0 12 ? * 2,4 *", "looks like a year", `write "0 12 * * MON,WED"`},
		{"cron(0 12 * * ? *)", "ends with a year field", `write "0 12 * * *"`},
		{"rate(5 minutes)", "is a duration", `write "every 5m"`},
		{"rate(1 day)", "is a duration", `write "every 24h"`},
		// Quartz: seven fields
		{"0 0 12 * * ? 2027", "has 7 fields, but the year field is not supported", `write "0 12 * * *", and limit the years with the job's not_before and not_after`},
		{"30 0 12 ? * 2-6 *", "has 7 fields", `write "30 0 12 * * MON-FRI"`},
		{"0 0 12 ? * L", "day of week", "SAT"},
		// durations
		{"5 minutes", "is a duration", `write "every 5m"`},
		{"@every 1h30m", "is a duration", `write "every 1h30m"`},
		{"every 5 minutes", "is a duration", `write "every 5m"`},
		{"PT15M", "is a duration", `write "every 15m"`},
		// systemd
		{"Mon..Fri 09:00", "is not in crontab format", `write "0 9 * * MON-FRI"`},
		{"Sat,Sun *-*-* 08:05:30", "not in crontab format", `write "30 5 8 * * SAT,SUN"`},
		{"*-*-01 04:00:00", "not in crontab format", `write "0 4 1 * *"`},
		{"*:0/15", "not in crontab format", `write "0/15 * * * *"`},
		{"weekly", "not in crontab format", `write "0 0 * * MON"`},
		{"hourly", "not in crontab format", `write "@hourly"`},
		// plain English
		{"every weekday at 9am", "not in crontab format", `write "0 9 * * MON-FRI"`},
		{"every night at 2:00", "not in crontab format", `write "0 2 * * *"`},
		{"nightly at 2", "not in crontab format", `write "0 2 * * *"`},
		{"Mondays 17:30", "not in crontab format", `write "30 17 * * MON"`},
		{"daily at 12:05am", "not in crontab format", `write "5 0 * * *"`},
		// typos
		{"0 9 * * 1, 3", "a space inside a field", `write "0 9 * * 1,3", with no spaces in a list`},
		{"0 9 * * MON - FRI", "a space inside a field", `write "0 9 * * MON-FRI", with no spaces`},
		{"0 9 * JUNE Monday", "month", `write "0 9 * JUN MON"`},
		{"'0 9 * * *'", "field 1", `write "0 9 * * *"`},
		{"0~30 3 * * *", "field 1", `write "H(0-30) 3 * * *"`},
		{"0 */24 * * *", `step "24" is not in the range 1-23`, `write "0 0 * * *"`},
		{"*/60 * * * *", `step "60" is not in the range 1-59`, `write "0 * * * *"`},
		{"*/90 * * * *", `step "90" is not in the range 1-59`, `write "every 1h30m"`},
		{"0 9 * * * /usr/local/bin/backup --all", "a command after the time fields", `write "0 9 * * *"; specify the command`},
		{"@daily root /usr/local/bin/backup", "a command after the time fields", `write "@daily"; specify the command`},
		{"? 9 * * *", `"?" is allowed only in the two day fields`, `write "* 9 * * *"`},
		{"0 0 25 * * *", "field 3 (hour)", "0-23"}, // an invalid hour, not the 25th of the month
	} {
		bad, ok := Cron(c.expr, "UTC").Err().(*storetype.FieldError) //nolint:errorlint // Err returns only this type
		if !ok || !strings.Contains(bad.Problem, c.problem) || !strings.Contains(bad.Remedy, c.remedy) {
			t.Errorf("%s\n got %v\nwant %s; %s", c.expr, bad, c.problem, c.remedy)
		}
	}
}

func TestCronZoneInExpression(t *testing.T) {
	for _, c := range []struct{ expr, zone, want string }{
		{"TZ=Europe/Rome 0 9 * * *", "", "cron 0 9 * * * Europe/Rome"},
		{"CRON_TZ=Europe/Rome 0 9 * * *", "Europe/Rome", "cron 0 9 * * * Europe/Rome"},
		{"TZ=\"Europe/Rome\"\n0 9 * * *", "", "cron 0 9 * * * Europe/Rome"},
		{"30 6 * * 1 Europe/Stockholm", "", "cron 30 6 * * 1 Europe/Stockholm"},
		{"30 6 * * 1 Europe/Stockholm", "Europe/Stockholm", "cron 30 6 * * 1 Europe/Stockholm"},
		{"0 30 6 * * MON-FRI GB", "", "cron 0 30 6 * * MON-FRI GB"},
		{"@daily Asia/Seoul", "", "cron @daily Asia/Seoul"},
		{"TZ=UTC @daily UTC", "UTC", "cron @daily UTC"},
		{"H 3 * * H Etc/GMT+5", "", "cron H 3 * * H Etc/GMT+5"},
		{"0 9 * * *", "", "schedule: cron time zone is missing"},
		{"0 9 * * MON-FRI", "", "schedule: cron time zone is missing"},
		{"0 9 * * *", "posix/Europe/Paris", "write Europe/Paris"},
		{"0 9 * * *", "localtime", "depends on each machine's settings"},
		{"TZ=Local 0 9 * * *", "", "depends on each machine's settings"},
		{"30 6 * * 1 Europe/Stockholm", "UTC", "cron zone UTC conflicts with the zone Europe/Stockholm in the expression; specify only one zone"},
		{"TZ=UTC 30 6 * * 1 Europe/Stockholm", "", `zone "UTC and Europe/Stockholm" is not known`},
		{"30 6 * * 1 Europe/Stokholm", "", `zone "Europe/Stokholm" is not known`},
		{"30 6 * * 1 Local", "", "depends on each machine's settings"},
	} {
		s := Cron(c.expr, c.zone)
		if err := s.For("job").Err(); err != nil && strings.Contains(err.Error(), c.want) || err == nil && s.String() == c.want {
			continue
		}
		t.Errorf("%q in %q is %s, %v; want %s", c.expr, c.zone, s, s.Err(), c.want)
	}
	for text, want := range map[string]string{
		"cron TZ=Europe/Rome 0 9 * * *":             "cron 0 9 * * * Europe/Rome",
		"cron TZ=Europe/Rome 0 9 * * * Europe/Rome": "cron 0 9 * * * Europe/Rome",
		"0 9 * * mon Europe/Rome":                   "cron 0 9 * * MON Europe/Rome",
		"TZ=Europe/Rome @hourly":                    "cron @hourly Europe/Rome",
	} {
		if s, err := Parse(text); err != nil || s.String() != want {
			t.Errorf("%q is %s, %v; want %s", text, s, err, want)
		}
	}
}

func TestCaution(t *testing.T) {
	for expr, want := range map[string]string{
		"0 9 ? * 2-6":     `counts Sunday as 1 and reads 2-6 as MON-FRI; write the days by name`,
		"0 0 9 ? * 6#3":   `6#3 as FRI#3`,
		"0 9 ? * MON-FRI": "", "0 9 ? * *": "", "0 9 1 * ?": "", "0 9 * * 2-6": "", "0 9 ? * 1-7": "", "0 9 ? * 9": "",
	} {
		if got := Cron(expr, "UTC").Caution(); want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", expr, got, want)
		}
	}
}
