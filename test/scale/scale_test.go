//go:build linux

package scale_test

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A config selects what to measure.
type config struct {
	backend string
	other   string
	jobs    int
	phases  string
	dir     string

	pods    int
	members int
	profile bool

	count  time.Duration
	notify time.Duration
	idle   time.Duration
	limit  time.Duration

	sessionTTL time.Duration // of the pods in a burst; 0 selects the default
}

var flags config

func defineFlags() {
	flag.StringVar(&flags.backend, "backend", "redis", "redis, redis-cluster, raft or etcd")
	flag.StringVar(&flags.other, "other", "raft", "the backend that the transfer phase restores and migrates to")
	flag.IntVar(&flags.jobs, "jobs", 0, "number of jobs; 0 skips TestScale")
	flag.StringVar(&flags.phases, "phases", "load,requests,outage,burst", "comma-separated list of load, requests, stream, outage, burst, transfer and groups")
	flag.StringVar(&flags.dir, "dir", "../../bin/bench-scale", "directory for the reports")
	flag.IntVar(&flags.pods, "pods", 2, "number of pods that run a burst")
	flag.IntVar(&flags.members, "members", 3, "number of Raft members")
	flag.BoolVar(&flags.profile, "profile", false, "write a CPU profile of each pod in a burst to -dir")
	flag.DurationVar(&flags.count, "count", 10*time.Minute, "how long to wait for the first census; 0 does not wait")
	flag.DurationVar(&flags.notify, "notify", time.Minute, "how long to wait for a failure to be visible and notified; 0 skips the failure")
	flag.DurationVar(&flags.idle, "idle", 20*time.Second, "how long to measure idle CPU use; 0 skips the measurement")
	flag.DurationVar(&flags.limit, "limit", 5*time.Minute, "time limit for one command")
}

// TestScale is the benchmark behind "make bench-scale".
func TestScale(t *testing.T) {
	if flags.jobs <= 0 {
		t.Skip(`run "make bench-scale", or set -jobs`)
	}
	measure(t, &flags)
}

// TestRelease_SmallFleet keeps the benchmark working. At this size every request must succeed.
func TestRelease_SmallFleet(t *testing.T) {
	t.Parallel()
	for _, phases := range []string{"requests,stream", "outage,burst", "transfer", "groups"} {
		t.Run(phases, func(t *testing.T) {
			t.Parallel()
			r := measure(t, &config{
				backend: "redis", other: "redis", jobs: 1000, phases: phases, dir: t.TempDir(), pods: 2,
				idle: 100 * time.Millisecond, limit: waitfor.Limit, sessionTTL: waitfor.Limit,
			})
			for _, f := range r.Figures {
				switch {
				case errors.Is(f.cause, errProbeSkipped):
					timing.Reportf(t, "%s, %s: %s", f.Phase, f.Name, f.Problem)
				case f.cause != nil:
					t.Errorf("%s, %s: %s", f.Phase, f.Name, f.Problem)
				}
			}
		})
	}
}

// A bench is one run of the benchmark on one store.
type bench struct {
	*config
	*report

	t      *testing.T
	store  *store
	client *core.Scheduler
	belfry string // path of the binary, if a phase needs it
}

// measure runs the selected phases. The order is fixed, because each phase reuses the jobs of the
// previous phases, and a job cannot fire at a time before its last run.
func measure(t *testing.T, c *config) *report {
	t.Helper()
	proctest.SkipIfShort(t, "starts servers")
	order := []string{"load", "requests", "stream", "outage", "burst", "transfer", "groups"}
	selected := strings.Split(c.phases, ",")
	for _, name := range selected {
		if !slices.Contains(order, name) {
			t.Fatalf("unknown phase %q; choose from %s", name, strings.Join(order, ", "))
		}
	}
	b := &bench{config: c, t: t}
	if slices.Contains(selected, "requests") || slices.Contains(selected, "stream") || slices.Contains(selected, "transfer") {
		b.belfry = proctest.BuildBelfry(t)
		selected = append(selected, "load")
	}
	name := fmt.Sprintf("%s-%d-%s", c.backend, c.jobs, strings.ReplaceAll(c.phases, ",", "-"))
	b.report = newReport(t, filepath.Join(c.dir, name), c)
	b.store = startStore(t, c)
	b.client = newScheduler(t, b.store.client, nil)
	run := map[string]func(){
		"load": b.load, "requests": b.requests, "stream": b.stream, "transfer": b.transfer, "groups": b.groups,
		"outage": func() { b.burst(true) }, "burst": func() { b.burst(false) },
	}
	for _, b.phase = range order {
		if slices.Contains(selected, b.phase) {
			run[b.phase]()
		}
	}
	return b.report
}

func newScheduler(t *testing.T, s core.Store, o *core.Options) *core.Scheduler {
	t.Helper()
	scheduler, err := core.New(s, o)
	must(t, err)
	return scheduler
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
