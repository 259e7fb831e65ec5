package transfer_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// A run fails just after the migration has begun. The job keeps one outcome, so a later success has
// replaced the failure by the time that the job moves.
func TestMigrationCopiesAnIncidentThatLeftTheHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := pair{newSite(t, core.Options{}).start(), newSite(t, core.Options{Standby: true}).start()}
		flaky := job("flaky", core.Manual(), "fail")
		flaky.Keep = 1
		p[0].put(flaky)
		migrated := make(chan error)
		go func() { migrated <- p[0].migrateTo(p[1]) }()
		for _, step := range []struct {
			site *site
			does string
			wait time.Duration
		}{{p[0], "fail", 200 * time.Millisecond}, {p[0], "", 200 * time.Millisecond}, {p[1], "fail", 3 * time.Second}} {
			time.Sleep(step.wait)
			flaky.Labels = map[string]string{"does": step.does}
			step.site.put(flaky)
			_, err := step.site.RunNow(t.Context(), "flaky")
			must(t, err)
		}
		must(t, <-migrated)

		var incidents []string
		for o, err := range p[1].Outcomes(t.Context(), core.OutcomeQuery{}) {
			must(t, err)
			incidents = append(incidents, o.Error)
		}
		older, newer := fmt.Sprint("failure of ", p[0].ran("flaky")[0].Trigger), fmt.Sprint("failure of ", p[1].ran("flaky")[0].Trigger)
		if len(incidents) != 2 || incidents[0] != newer || incidents[1] != older {
			t.Errorf("the incidents are %q, want %q and %q", incidents, newer, older)
		}
		if recent := p[1].job("flaky").Recent; len(recent) != 1 || recent[0].Error != newer {
			t.Errorf("the history is %+v, want only %q", recent, newer)
		}
	})
}

// A restore ends several runs of a job at once. The job keeps one outcome, so their incidents have the
// same time and the same slot.
func TestTransfersKeepSimultaneousIncidents(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const runs = 3
		a, b, c := newSite(t, core.Options{}).start(), newSite(t, core.Options{}), newSite(t, core.Options{})
		stuck := job("stuck", core.Every(time.Second), "hang")
		stuck.Keep, stuck.Overlap, stuck.MaxRuns = 1, core.OverlapAllow, runs
		a.put(stuck)
		time.Sleep(2 * runs * time.Second)
		_, err := b.restore(a.backup(), transfer.RestoreOptions{})
		must(t, err)
		must(t, b.migrateTo(c))
		lost := 0
		for _, err := range c.Outcomes(t.Context(), core.OutcomeQuery{Kinds: []core.OutcomeKind{core.Lost}}) {
			must(t, err)
			lost++
		}
		if lost != runs {
			t.Errorf("the incident log has %d of the %d lost runs", lost, runs)
		}
	})
}

// Each restore ends seven runs of a job at once, and seven does not divide the size of a page. A page
// of the incident log therefore ends between incidents that have the same time and the same job.
func TestTransfersKeepIncidentsAcrossPages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const jobs, runs = 70, 7
		a := newSite(t, core.Options{Concurrency: jobs * runs}).start()
		for i := range jobs {
			stuck := job("stuck/"+strconv.Itoa(i), core.Every(time.Second), "hang")
			stuck.Keep = 1
			stuck.Overlap = core.OverlapAllow
			stuck.MaxRuns = runs
			a.put(stuck)
		}
		time.Sleep(2 * runs * time.Second)

		source, restored, migrated := newSite(t, core.Options{}), newSite(t, core.Options{}), newSite(t, core.Options{})
		check := func(name string, s *site) {
			t.Helper()
			stored, err := s.Store().Log(t.Context(), core.LogQuery{Limit: core.MaxPage})
			must(t, err)
			listed := 0
			for _, err := range s.Outcomes(t.Context(), core.OutcomeQuery{}) {
				must(t, err)
				listed++
			}
			if len(stored) != jobs*runs || listed != jobs*runs {
				t.Errorf("%s: %d incidents are stored and %d are listed, want %d", name, len(stored), listed, jobs*runs)
			}
		}
		_, err := source.restore(a.backup(), transfer.RestoreOptions{})
		must(t, err)
		check("the source", source)
		_, err = restored.restore(source.backup(), transfer.RestoreOptions{})
		must(t, err)
		check("after a restore", restored)
		must(t, source.migrateTo(migrated))
		check("after a migration", migrated)
	})
}
