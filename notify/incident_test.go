package notify

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

const pagerDuty = `[{type: pagerduty, url: $WEB/pagerduty, routing_key: $KEY}]`

func (r *rig) clusterID() string {
	r.t.Helper()
	m, err := r.n.load(r.t.Context())
	r.must(err)
	return m.Incidents.Cluster
}

// wantOpen checks the deduplication keys of the incidents that are open at the fake PagerDuty.
func (f *fakes) wantOpen(want ...string) {
	f.t.Helper()
	var open []string
	for _, event := range regexp.MustCompile(`(?m)^(trigger|resolve) (\S+):`).FindAllStringSubmatch(f.text("/pagerduty"), -1) {
		open = slices.DeleteFunc(open, func(key string) bool { return key == event[2] })
		if event[1] == "trigger" {
			open = append(open, event[2])
		}
	}
	if !slices.Equal(open, want) {
		f.t.Errorf("the open incidents are %q, want %q", open, want)
	}
}

func TestClustersResolveOnlyTheirOwnIncidents(t *testing.T) {
	t.Parallel()
	simulate(t, pagerDuty, func(f *fakes, a *rig) {
		b := f.rig(a.t, pagerDuty)
		for _, r := range []*rig{a, b} {
			r.fail(1, 0)
			r.run("")
		}
		f.wantOpen(a.clusterID()+"/job-1", b.clusterID()+"/job-1")
		a.must(a.s.Delete(a.t.Context(), "job-1"))
		a.run("")
		f.wantOpen(b.clusterID() + "/job-1")
	})
}

func TestIncidentsFromBeforeTheUpgradeAreResolved(t *testing.T) {
	t.Parallel()
	simulate(t, pagerDuty, func(f *fakes, r *rig) {
		// An older pod has reported a job and a task, and has queued the failure of another job.
		r.fail(2, 0)
		r.failTasks(1, nil)
		r.run("")
		m, err := r.n.load(r.t.Context())
		r.must(err)
		m.Incidents = incidentNames{}
		m.Pending = map[string]*pending{"1": {Notices: []Notice{{Job: "job-2", Kind: Failing}}}}
		r.must(r.n.save(r.t.Context(), m))
		clear(f.texts)
		f.record("/pagerduty", "trigger job-1:\ntrigger bad~*:")

		r.fail(1, 0)
		r.run("")
		id := r.clusterID()
		f.wantOpen("job-1", "bad~*", "job-2", id+"/job-4")
		for _, job := range []string{"job-1", "job-2", "job-4", "bad~3"} {
			r.must(r.s.Delete(r.t.Context(), job))
		}
		r.run("")
		f.wantOpen()

		r.jobs = 0
		r.fail(1, 0)
		r.run("")
		f.wantOpen(id + "/job-1")
	})
}

func TestLongIncidentNamesDifferBetweenClusters(t *testing.T) {
	t.Parallel()
	a := incidentNames{Cluster: newClusterID()}
	b := incidentNames{Cluster: newClusterID()}
	longest := maxIncidentLength - len(a.Cluster+"/")
	for _, length := range []int{longest, longest + 1} {
		job := strings.Repeat("x", length)
		if a.of(job) == b.of(job) || len(a.of(job)) > maxIncidentLength {
			t.Errorf("the incidents are %q and %q", a.of(job), b.of(job))
		}
	}
}

func TestIncidentIsResolvedAfterAMigration(t *testing.T) {
	t.Parallel()
	f := startFakes(t)
	bubble.Test(t, func(t *testing.T) {
		from := f.rig(t, pagerDuty)
		to := f.rig(t, pagerDuty)
		from.fail(1, 0)
		from.run("")
		f.wantOpen(from.clusterID() + "/job-1")
		_, err := transfer.Migrate(t.Context(), from.s.Store(), to.s.Store(), core.MigrateOptions{})
		to.must(err)
		<-time.After(time.Minute)
		to.must(to.s.Delete(t.Context(), "job-1"))
		to.run("")
		f.wantOpen()
	})
}

func TestNotifierIgnoresAStateThatHasMoved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from := newRig(t, Receiver{URL: "http://hook"})
		to := newRig(t, Receiver{URL: "http://hook"})
		m, err := from.n.load(t.Context())
		from.must(err)
		m.push("1", []Notice{{Job: "a", Kind: Failing}, {Job: "b", Kind: Failing}})
		from.must(from.n.save(t.Context(), m))
		from.must(from.n.saveProgress(t.Context(), m, "1", 1)) // the migration interrupts a delivery
		_, err = transfer.Migrate(t.Context(), from.s.Store(), to.s.Store(), core.MigrateOptions{})
		from.must(err)

		from.run("")
		from.wantLines("hook")
		to.run("")
		to.wantLines("hook", "b failed")
	})
}

func TestTestLeavesNoIncidentOpen(t *testing.T) {
	t.Parallel()
	template := strings.Replace(pagerTemplate, ".Job", ".Incident", 1)
	for _, receivers := range []string{pagerDuty, `[{url: $WEB/pagerduty, ` + template + `}]`} {
		simulate(t, receivers, func(f *fakes, r *rig) {
			replies := r.n.Test(r.t.Context())
			if replies[0].Error != "" {
				t.Error(replies)
			}
			f.wantText("/pagerduty", "trigger test-", 1)
			f.wantOpen()

			f.setRefuse(`"resolve"`)
			replies = r.n.Test(r.t.Context())
			if !strings.Contains(replies[0].Error, "resolve the incident test-") {
				t.Error(replies)
			}
		})
	}
}
