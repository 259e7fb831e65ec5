package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// Earlier releases cannot parse days and weeks, so the store must have them in hours.
func TestDaysAreStoredInHours(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jobs.yaml")
	const jobs = `jobs: [{id: file, handler: work, schedule: "every 1d; every 1w from 2000-01-03T09:00:00Z", timeout: 2d}]`
	if err := os.WriteFile(file, []byte(jobs), 0o600); err != nil {
		t.Fatal(err)
	}
	withFleet(t, 0, noWork, func(f *virtualFleet) {
		f.run(0, "job add flag --handler work --every 1d --timeout 2d", "every 24h", "00:00, UTC")
		f.run(0, "job add delay --handler work --after-completion 1d --timeout=2d")
		f.runArgs(0, []string{"job", "import", file})

		stored, err := f.store.Connect().List(f.t.Context(), core.ListQuery{Spec: true, Limit: 100})
		if err != nil {
			f.t.Fatal(err)
		}
		var specs strings.Builder
		for i := range stored {
			specs.Write(stored[i].Spec)
		}
		for _, want := range []string{`"every 24h"`, `"every 24h after completion"`, `"every 24h; every 168h from 2000-01-03T09:00:00Z"`, `"timeout":"48h0m0s"`} {
			if !strings.Contains(specs.String(), want) {
				f.t.Errorf("the store lacks %s:\n%s", want, &specs)
			}
		}
		if days := regexp.MustCompile(`every \d+[dw]|"\d+[dw]"`).FindString(specs.String()); days != "" {
			f.t.Errorf("the store has %s:\n%s", days, &specs)
		}
	})
}
