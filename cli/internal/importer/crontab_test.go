package importer

import (
	"errors"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/cli/handlers"
)

func TestPercentSigns(t *testing.T) {
	for line, want := range map[string][2]string{
		`mail joe%Dear Joe,%%bye%`: {"mail joe", "Dear Joe,\n\nbye\n"},
		`date +\%F`:                {"date +%F", ""},
		`a \\ b\n`:                 {`a \\ b\n`, ""},
		`cat %50\% \x%`:            {"cat", "50% \\x\n"},
		`%`:                        {"", ""},
	} {
		command, input := cutInput(line)
		if got := [2]string{command, input}; got != want {
			t.Errorf("%q is %q, want %q", line, got, want)
		}
	}
}

// TestCrontabKind checks that the user column is parsed only in system crontabs.
func TestCrontabKind(t *testing.T) {
	const line = "0 3 * * * root /opt/backup\n"
	for _, c := range []struct {
		name, text string
		kind       Kind
		want       string
	}{
		{"", line, Guess, "/opt/backup"},
		{"", line, User, "root /opt/backup"},
		{"", "0 3 * * * root -b -q fit.C\n", Guess, "root -b -q fit.C"}, // here root is the name of a program
		{"", "0 3 * * * joe /opt/backup\n", Guess, "joe /opt/backup"},
		{"", "0 3 * * * joe /opt/backup\n", System, "/opt/backup"},
		{"/etc/cron.d/x", "0 3 * * * joe /opt/backup\n", Guess, "/opt/backup"},
		{"", "# 0 3 * * * root /opt/backup\n@daily joe\n", Guess, "joe"},
	} {
		r, err := Crontab(c.name, strings.NewReader(c.text), c.kind, Options{Zone: "UTC"})
		if err != nil || len(r.Entries) != 1 {
			t.Fatalf("%q: %v, %v", c.text, r, err)
		}
		var p handlers.ExecPayload
		if err := r.Entries[0].Job.Payload.Decode(&p); err != nil || p.Argv[0] != c.want {
			t.Errorf("%s %q runs %q (%v), want %q", c.name, c.text, p.Argv, err, c.want)
		}
	}
}

// TestMaybeUser checks the hint for a system crontab that cannot be detected, because it was copied
// out of /etc/cron.d and has no line for root.
func TestMaybeUser(t *testing.T) {
	for command, want := range map[string]bool{
		"list [ -x /opt/check ] && /opt/check": true,
		"www-data /usr/bin/php /srv/cron.php":  true,
		"php /srv/cron.php":                    false,
		"nice /usr/bin/updatedb":               false,
	} {
		for _, kind := range []Kind{Guess, User} {
			r, err := Crontab("", strings.NewReader("0 3 * * * "+command+"\n"), kind, Options{Zone: "UTC"})
			if err != nil {
				t.Fatal(err)
			}
			told := strings.Contains(strings.Join(r.Summary(), "\n"), "add --system")
			if told != (want && kind == Guess) {
				t.Errorf("%s, kind %d: the summary is %q", command, kind, r.Summary())
			}
		}
	}
}

// TestLeftOutIsReportedOnce checks that the summary gives only the reason, and no other remarks,
// for a line that is not imported.
func TestLeftOutIsReportedOnce(t *testing.T) {
	r, err := Crontab("", strings.NewReader("@reboot root /opt/warm\n"), System, Options{})
	if err != nil {
		t.Fatal(err)
	}
	said := 0
	for _, line := range r.Summary() {
		if strings.HasPrefix(line, "line 1: ") {
			said++
		}
	}
	if said != 1 {
		t.Errorf("the summary is %q", r.Summary())
	}
}

func TestZoneOfCrontab(t *testing.T) {
	_, err := Crontab("", strings.NewReader("\n@daily x\n"), Guess, Options{})
	if !errors.Is(err, ErrZone) || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("without a zone: %v", err)
	}
	r, err := Crontab("", strings.NewReader("CRON_TZ=Asia/Tokyo\n0 9 * * * x\n"), Guess, Options{})
	if err != nil || r.Entries[0].Job.Schedule.String() != "cron 0 9 * * * Asia/Tokyo" {
		t.Errorf("got %+v, %v", r, err)
	}
	r, err = Crontab("", strings.NewReader("@reboot x\n"), Guess, Options{})
	if err != nil || r.Entries[0].Lost == "" {
		t.Errorf("a line that needs no zone: %+v, %v", r, err)
	}
}
