package importer

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/jobfile"
)

// FuzzFiles checks that any input converts to a valid job file with the number of jobs that Count
// reports.
func FuzzFiles(f *testing.F) {
	for ext := range readers {
		files, err := filepath.Glob("testdata/*" + ext)
		if err != nil {
			f.Fatal(err)
		}
		for _, name := range files {
			data, err := os.ReadFile(name)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(string(data))
		}
	}
	f.Add("0 3 * * * /opt/x \ufffe \u2028- id: y\n") // characters that YAML rejects or treats as line breaks, even in a comment
	f.Fuzz(func(t *testing.T, text string) {
		opts := Options{Zone: "UTC"}
		for name, read := range map[string]func() (*Result, error){
			"crontab": func() (*Result, error) { return Crontab("", strings.NewReader(text), Guess, opts) },
			"cronjob": func() (*Result, error) { return CronJob(strings.NewReader(text), opts) },
			"timer":   func() (*Result, error) { return Timers([]Unit{{"x.timer", text}}, opts) },
		} {
			result, err := read()
			if err != nil {
				continue
			}
			var out bytes.Buffer
			if err := result.Write(&out); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			read, err := jobfile.Read("jobs.yaml", bytes.NewReader(out.Bytes()))
			if err != nil {
				t.Fatalf("%s: %v in\n%s", name, err, out.String())
			}
			if n, _ := result.Count(); n != len(read.Jobs) {
				t.Fatalf("%s: %d of %d jobs are read from\n%s", name, len(read.Jobs), n, out.String())
			}
		}
	})
}
