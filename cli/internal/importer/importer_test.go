package importer

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/jobfile"
)

var update = flag.Bool("update", false, "regenerate the golden job files in testdata")

// readers maps each file extension in testdata to its importer.
var readers = map[string]func(name string) (*Result, error){
	".crontab": func(name string) (*Result, error) {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		return Crontab("", bytes.NewReader(data), Guess, Options{Zone: "Europe/Paris"})
	},
	".cronjob": func(name string) (*Result, error) {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		return CronJob(bytes.NewReader(data), Options{})
	},
	".timer": func(name string) (*Result, error) {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		return Timers([]Unit{{name, string(data)}}, Options{Zone: "Europe/Paris"})
	},
}

// TestFiles converts realistic input files and compares the results with the golden job files.
func TestFiles(t *testing.T) {
	for ext, read := range readers {
		files, err := filepath.Glob("testdata/*" + ext)
		if err != nil || len(files) == 0 {
			t.Fatalf("no files %s: %v", ext, err)
		}
		for _, name := range files {
			t.Run(filepath.Base(name), func(t *testing.T) {
				result, err := read(name)
				if err != nil {
					t.Fatal(err)
				}
				checkGolden(t, name+".yaml", result)
			})
		}
	}
}

// checkGolden checks that result matches the named golden file and that all of its jobs can be
// decoded.
func checkGolden(t *testing.T, name string, result *Result) {
	t.Helper()
	var got bytes.Buffer
	if err := result.Write(&got); err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(name, got.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("%s has\n%s\ngot\n%s", name, want, got.String())
	}
	read, err := jobfile.Read(name, &got)
	if err != nil {
		t.Fatal(err)
	}
	if n, _ := result.Count(); n != len(read.Jobs) {
		t.Errorf("%d jobs are read, want %d", len(read.Jobs), n)
	}
}

func TestNames(t *testing.T) {
	for command, want := range map[string]string{
		"/usr/local/bin/backup.sh --full":                    "backup",
		"cd /srv/app && /usr/bin/python3 manage.py clear":    "manage",
		"sudo -u www-data nice -n 19 php /srv/cron.php":      "cron",
		"[ -x /usr/bin/certbot ] && certbot -q renew":        "certbot",
		"LANG=C /opt/report > /var/log/report.log 2>&1":      "report",
		"/bin/bash -c '/opt/été.sh'":                         "été",
		"timeout 30m curl -fsS https://example.com/ping?a=b": "curl",
		"umask 0077; tar czf /backup/etc.tgz etc":            "tar",
		"perl -e 'sleep int(rand(9))' && certbot -q renew":   "certbot",
		"sleep 5":                          "sleep",
		"true":                             "true",
		"":                                 "job",
		"; ; (( )":                         "job",
		"/opt/" + strings.Repeat("x", 300): strings.Repeat("x", 100),
	} {
		if got := nameOf(command); got != want {
			t.Errorf("%q is called %q, want %q", command, got, want)
		}
	}
}
