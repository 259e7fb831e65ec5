package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// upcoming returns the fire times in a command's JSON output, as times of day.
func (f *virtualFleet) upcoming(command string) (times []string) {
	f.t.Helper()
	var out struct {
		Times []struct {
			UTC time.Time `json:"utc"`
		} `json:"next_times"`
	}
	if err := json.Unmarshal([]byte(f.run(0, command+" -o json")), &out); err != nil {
		f.t.Fatal(err)
	}
	for _, fire := range out.Times {
		times = append(times, fire.UTC.Format("15:04"))
	}
	return times
}

func TestDryRunShowsTheFireTimesThatFollowTheUpdate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pods    int
		wait    time.Duration
		prepare string
		change  string
		want    []string
	}{
		"skipped":            {0, 0, "job skip j", "update j --timeout 1m", []string{"02:00", "03:00", "04:00"}},
		"skip is forgotten":  {0, 0, "job skip j", "update j --every 30m", []string{"00:30", "01:00", "01:30"}},
		"replaced":           {0, 0, "job skip j", "add j --replace --every 1h", []string{"02:00", "03:00", "04:00"}},
		"paused":             {0, 0, "job pause j", "update j --every 30m", nil},
		"overdue":            {0, 70 * time.Minute, "job get j", "update j --every 30m", []string{"01:00", "01:30", "02:00"}},
		"at its due time":    {0, 70 * time.Minute, "job get j", "update j --at 2000-01-01T01:00:00Z", []string{"01:00"}},
		"earlier runs count": {1, 130 * time.Minute, "job get j", "update j --max-runs 3", []string{"03:00"}},
	} {
		withFleet(t, c.pods, noWork, func(f *virtualFleet) {
			f.run(0, "job add j --handler work --every 1h")
			time.Sleep(c.wait)
			f.run(0, c.prepare)
			preview := f.upcoming("job " + c.change + " --dry-run")
			f.run(0, "job "+c.change)
			if stored := f.upcoming("job get j"); !slices.Equal(preview, c.want) || !slices.Equal(stored, c.want) {
				f.t.Errorf("%s: the dry run shows %v and job get shows %v, want %v", name, preview, stored, c.want)
			}
		})
	}
}

func TestImportShowsTheStoredNextFireTime(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "jobs.yaml")
	withFleet(t, 0, noWork, func(f *virtualFleet) {
		importJob := func(fields, want string) {
			if err := os.WriteFile(file, []byte("jobs: [{id: j, handler: work, "+fields+"}]"), 0o600); err != nil {
				f.t.Fatal(err)
			}
			f.runArgs(0, []string{"job", "import", file, "--dry-run"}, want)
			f.runArgs(0, []string{"job", "import", file}, want)
		}
		importJob("schedule: every 1h, not_before: 2000-01-01T02:00:00Z", "next Sat 1 Jan 02:00")
		time.Sleep(130 * time.Minute)
		importJob("schedule: every 30m", "next Sat 1 Jan 02:00")
		f.run(0, "job update j --timeout 1m --dry-run", "2000-01-01T02:00:00Z")
		f.run(ExitUsage, "job update j --at 2000-01-01T01:00:00Z --dry-run", "is in the past")
	})
}
