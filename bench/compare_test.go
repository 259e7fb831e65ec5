package bench

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestParseEntrant(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text  string
		start bool
		want  Entrant
	}{
		{"memory", false, Entrant{Name: "memory", Address: "memory"}},
		{"redis", false, Entrant{Name: "redis", Address: "redis"}},
		{"redis", true, Entrant{Name: "redis", Address: "start:redis"}},
		{"redis-aof", true, Entrant{Name: "redis-aof", Address: "start:redis-aof"}},
		{"etcd", true, Entrant{Name: "etcd", Address: "start:etcd"}},
		{"etcd:3", true, Entrant{Name: "etcd, 3 members", Address: "start:etcd:3"}},
		{"raft:3", true, Entrant{Name: "raft, 3 voters", Address: "raft:3"}},
		{"raft:1", false, Entrant{Name: "raft, 1 voter", Address: "raft:1"}},
		{"raft://h:1?dir=x", false, Entrant{Name: "raft://h:1", Address: "raft://h:1?dir=x"}},
		{"redis://u:secret@h:1/0?prefix=a", false, Entrant{Name: "redis://u:xxxxx@h:1/0", Address: "redis://u:secret@h:1/0?prefix=a"}},
		{"far=redis://h:1?prefix=a", false, Entrant{Name: "far", Address: "redis://h:1?prefix=a"}},
		{"x=raft:1", true, Entrant{Name: "x", Address: "raft:1"}},
	} {
		got, err := ParseEntrant(c.text, c.start)
		if err != nil || got != c.want {
			t.Errorf("%s: got %+v, %v", c.text, got, err)
		}
		if s := got.Scheme(); s != "memory" && s != "redis" && s != "etcd" && s != "raft" {
			t.Errorf("%s is opened by %q", c.text, s)
		}
	}
	for text, want := range map[string]string{"redis-aof": "--start", "etcd:3": "--start", "mysql": "is not a known backend", "": "is not a known backend", "x=": "is not a known backend"} {
		if _, err := ParseEntrant(text, false); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func comparisonForTest() *Comparison {
	w := workloadForTest()
	w.Window = time.Second
	return &Comparison{
		Config: configForTest(""), Version: "v0", Workload: w, Repeats: 2,
		Entrants: []Entrant{{Name: "memory", Address: "memory"}, {Name: "redis", Address: "start:redis"}, {Name: "raft:1", Address: "raft:1"}},
	}
}

// TestSearchIsPlanned checks that the time estimate for a search with many jobs includes their
// longer warm-up.
func TestSearchIsPlanned(t *testing.T) {
	t.Parallel()
	c := comparisonForTest()
	c.Ceiling = true
	v := newComparisonRun(c)
	tasks := c.tasks()
	search := tasks[slices.IndexFunc(tasks, func(x task) bool { return x.part == figure.Ceiling })]
	few := v.taskDuration(search)
	cheap := v.emptyFigure(search)
	cheap.Part, cheap.Measures = figure.Base, figure.Measures{figure.Executions: 1, figure.PodsCPU: 0.001}
	v.file.Figures = append(v.file.Figures, cheap)
	if many := v.taskDuration(search); many-few < ceilingTrials*(maxWarmup-ceilingWarmup) {
		t.Errorf("%v for %d jobs, after %v for %d", many, v.initialJobs(search), few, search.workload.Jobs)
	}
}

// TestTasks checks that repeats are interleaved across systems, that sweeps ascend, and that
// unsupported runs are omitted.
func TestTasks(t *testing.T) {
	t.Parallel()
	c := comparisonForTest()
	c.Rates, c.Jobs, c.Pods, c.Idle = []float64{20, 40, 10, 40, 20}, []int{200}, []int{1}, time.Second
	c.SweepArrivals = []Arrival{Boundary, Evenly}
	c.Limits, c.Ceiling, c.TakeOver, c.Stall = time.Second, true, true, time.Second
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	var got []string
	counts := map[figure.Part]int{}
	v := newComparisonRun(c)
	for _, x := range c.tasks() {
		counts[x.part]++
		if x.part == figure.Base && !x.workload.Spread {
			got = append(got, x.system.Name)
		}
		if v.taskDuration(x) <= 0 {
			t.Errorf("%+v takes no time", x)
		}
	}
	if want := []string{"memory", "redis", "raft:1", "memory", "redis", "raft:1"}; !slices.Equal(got, want) {
		t.Errorf("order %v", got)
	}
	want := map[figure.Part]int{
		figure.Limit: 3, figure.Base: 12, figure.Rate: 12, figure.Jobs: 3, figure.Pods: 6, figure.Ceiling: 6, figure.TakeOver: 2, figure.Stall: 2,
	}
	for _, p := range figure.Parts() {
		if counts[p] != want[p] {
			t.Errorf("%s: %d runs, want %d", p, counts[p], want[p])
		}
	}
	c.SweepArrivals = nil
	if n := len(c.tasks()); n != 46-12/2-6/2 {
		t.Errorf("%d runs with sweeps in one arrival", n)
	}
	points := c.sweeps()
	if r := points[0].points; r[0].Jobs != 10 || r[len(r)-1].Jobs != 40 {
		t.Errorf("rates %+v", r)
	}
	if j := points[1].points[0]; j.Jobs != 200 || j.Every != 10*time.Second || !j.Spread || j.Idle != time.Second {
		t.Errorf("jobs %+v", j)
	}
}

// TestOrderOfTasks checks that the most important runs come first and that throughput searches for
// additional arrival patterns come last.
func TestOrderOfTasks(t *testing.T) {
	t.Parallel()
	c := comparisonForTest()
	c.Entrants = []Entrant{{Name: "redis", Address: "start:redis"}, {Name: "cron", Program: "/bin/cron"}}
	c.Repeats, c.Rates, c.Jobs = 1, []float64{40}, []int{200}
	c.Limits, c.Ceiling, c.TakeOver, c.Stall = time.Second, true, true, time.Second
	var got []string
	for _, x := range c.tasks() {
		text := x.system.Name + " " + string(x.part)
		if x.workload.Spread {
			text += " spread"
		}
		got = append(got, text)
	}
	want := []string{
		"redis base", "cron base", "redis base spread", "cron base spread", "redis limit", "redis ceiling", "cron ceiling", "redis take-over spread",
		"redis stall spread", "redis rate", "redis jobs spread", "redis ceiling spread", "cron ceiling spread",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// TestTaskRepeats checks that TaskRepeats applies only to the benchmark that Tasks enables.
func TestTaskRepeats(t *testing.T) {
	t.Parallel()
	for _, x := range []struct{ taskRepeats, others, mixed, named int }{{0, 0, 1, 1}, {0, 2, 2, 2}, {3, 0, 3, 1}, {1, 2, 1, 2}} {
		c := comparisonForTest()
		c.Entrants = []Entrant{{Name: "redis", Address: "start:redis"}}
		c.Repeats, c.TaskRepeats, c.Others = 0, x.taskRepeats, x.others
		c.Tasks, c.TaskLoads = 100, []TaskLoad{{Name: "drain", Tasks: 100}}
		runs := map[string]int{}
		for _, run := range c.tasks() {
			runs[run.workload.TaskLoad]++
		}
		if want := map[string]int{"": x.mixed, "drain": x.named}; !maps.Equal(runs, want) {
			t.Errorf("%+v: got %v, want %v", x, runs, want)
		}
	}
}

func TestComparisonRefuses(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(c *Comparison){
		"backends: the list is empty":                      func(c *Comparison) { c.Entrants = nil },
		"backends: memory is listed twice":                 func(c *Comparison) { c.Entrants[1].Name = "memory" },
		"backends: 2 pods are too few for raft:3":          func(c *Comparison) { c.Entrants[1] = Entrant{Name: "raft:3", Address: "raft:3"} },
		"repeat: 0 is out of range":                        func(c *Comparison) { c.Repeats = 0 },
		"sweep-repeat: 101 is out of range":                func(c *Comparison) { c.Others = 101 },
		"task-repeat: 101 is out of range":                 func(c *Comparison) { c.TaskRepeats = 101 },
		"task-pods: 65 is out of range; use 1 to 64":       func(c *Comparison) { c.TaskPods = 65 },
		`arrival: "often" is not an arrival pattern`:       func(c *Comparison) { c.Arrivals = []Arrival{"often"} },
		"pods: pods: 65 is out of range; use 1 to 64":      func(c *Comparison) { c.Pods = []int{65} },
		"handler-time: handler-time: 2s is not shorter":    func(c *Comparison) { c.Handlers = []time.Duration{2 * time.Second} },
		"payload: payload: -1 is out of range":             func(c *Comparison) { c.Payloads = []int{-1} },
		"rate: jobs: 2000000 is out of range; use 1 to 10": func(c *Comparison) { c.Rates = []float64{2e6} },
	} {
		c := comparisonForTest()
		change(c)
		if _, err := c.Run(t.Context()); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestRatesAboveOverloadAreSkipped checks that a system skips higher rates once every repeat at a
// rate has missed triggers.
func TestRatesAboveOverloadAreSkipped(t *testing.T) {
	t.Parallel()
	c := comparisonForTest()
	c.Workload.Jobs = 10
	c.Rates, c.Others, c.Arrivals = []float64{5, 20, 40}, 2, []Arrival{Boundary}
	v := newComparisonRun(c)
	var ran []string
	for _, x := range c.tasks() {
		if x.part != figure.Rate || v.skip(x) {
			continue
		}
		f := v.emptyFigure(x)
		f.Measures = figure.Measures{figure.Missing: 0}
		if bad := x.system.Name == "redis" && x.workload.Jobs == 20; bad || x.system.Name == "raft:1" && x.repeat == 1 {
			f.Measures[figure.Missing] = 1
		}
		v.file.Figures = append(v.file.Figures, f)
		v.noteOverload(x)
		if x.workload.Jobs == 40 {
			ran = append(ran, x.system.Name)
		}
	}
	if want := []string{"memory", "raft:1", "memory", "raft:1"}; !slices.Equal(ran, want) {
		t.Errorf("systems run at the highest rate: %v, want %v", ran, want)
	}
}

// TestRelease_CompareOnMemoryAndRedis runs a short comparison on the memory store and on a Redis
// server that the comparison starts.
func TestRelease_CompareOnMemoryAndRedis(t *testing.T) {
	t.Parallel()
	c := comparisonForTest()
	c.Config.Programs = map[string]string{"redis-server": proctest.Find(t, "redis", "redis-server")}
	c.Entrants, c.Repeats, c.Arrivals = c.Entrants[:2], 1, []Arrival{Evenly}
	c.Jobs, c.Idle, c.Limits = []int{40}, 3*time.Second, 100*time.Millisecond
	told := 0
	c.Told = func(p Progress) {
		told++
		if p.Total != 6 || p.Entrant == "" || p.Left < 0 {
			t.Errorf("unexpected progress: %+v", p)
		}
	}
	file, err := c.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := file.Validate(); err != nil {
		t.Error(err)
	}
	if len(file.Figures) != 6 || told != 12 {
		t.Fatalf("got %d figures and %d progress reports", len(file.Figures), told)
	}
	for _, f := range file.Figures {
		want := []figure.Measure{figure.Expected}
		if punctual(f.Measures) {
			want = append(want, figure.LateP99, figure.PodsCPU, figure.Changes, figure.LeastShare)
		}
		switch {
		case f.Part == figure.Limit:
			want = []figure.Measure{figure.LimitRate, figure.LimitCPU, figure.CommitP50, figure.CommitP99}
		case f.Part == figure.Jobs && f.Subject.Store == "redis":
			want = append(want, figure.StoreMemory, figure.IdleStoreOps, figure.IdleCalls, figure.IdlePodsCPU)
		}
		for _, m := range want {
			if _, ok := f.Measures[m]; !ok || f.Failed != "" {
				t.Errorf("%s, %s: no %s in %v; %s", f.Subject, f.Part, m, f.Measures, f.Failed)
			}
		}
		if f.Part == figure.Base {
			checkTriggers(t, f.Measures, 20)
		}
	}
	if s := file.Figures[5].Subject; s.StoreIs == "" || s.Version != "v0" || len(s.Settings) == 0 {
		t.Errorf("subject %+v", s)
	}
}

// TestRelease_Budget checks that runs beyond the time budget are marked as left out, and that a
// system that fails to start does not abort the comparison.
func TestRelease_Budget(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "runs a benchmark with pod processes")
	c := comparisonForTest()
	c.Entrants = []Entrant{{Name: "redis", Address: "start:redis"}, {Name: "memory", Address: "memory"}}
	c.Config.Programs = map[string]string{"redis-server": "/nowhere/redis-server"}
	c.Repeats, c.Arrivals = 1, []Arrival{Boundary}
	file, err := c.Run(t.Context())
	if err != nil || len(file.Figures) != 2 || !strings.Contains(file.Figures[0].Failed, "start redis") || file.Figures[1].Failed != "" {
		t.Errorf("got %+v, %v", file, err)
	}
	c.Budget = time.Millisecond
	file, err = c.Run(t.Context())
	if err != nil || len(file.Figures) != 2 || file.Figures[0].LeftOut != "not enough time remained" || file.Figures[0].Failed != "" {
		t.Errorf("got %+v, %v", file, err)
	}
}

// TestInitialJobs checks that a search starts at the load that would saturate the CPU, or lower if
// the base runs were already late.
func TestInitialJobs(t *testing.T) {
	t.Parallel()
	c := comparisonForTest()
	c.Ceiling = true
	v := newComparisonRun(c)
	v.file.Machine.Cores = 2
	told := map[string]figure.Measures{
		"memory": {figure.PodsCPU: 0.05, figure.LateP99: 5, figure.Executions: 1},
		"redis":  {figure.PodsCPU: 0.15, figure.StoreCPU: 0.05, figure.LateP99: 200, figure.Executions: 1},
		"raft:1": {figure.PodsCPU: 1e-9, figure.Executions: 1},
	}
	got := map[string]int{}
	for _, x := range c.tasks() {
		switch {
		case x.workload.Spread:
		case x.part == figure.Base:
			f := v.emptyFigure(x)
			f.Measures = told[x.system.Name]
			v.file.Figures = append(v.file.Figures, f)
		case x.part == figure.Ceiling:
			got[x.system.Name] = v.initialJobs(x)
		}
	}
	if want := map[string]int{"memory": 40_000, "redis": 5, "raft:1": MaxJobs}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if n := newComparisonRun(c).initialJobs(c.tasks()[0]); n != c.Workload.Jobs {
		t.Errorf("without base runs, the search starts with %d jobs", n)
	}
}

// peerForTest creates a fake peers program. The program records its arguments, writes two lines to
// standard error, prints text and exits with code.
func peerForTest(t *testing.T, text string, code int) (program string, asked func() string) {
	t.Helper()
	dir := t.TempDir()
	program, notes := filepath.Join(dir, "peer"), filepath.Join(dir, "asked")
	script := fmt.Sprintf("#!/bin/sh\necho \"$@\" >>%s\necho first >&2\necho 'last words' >&2\ncat <<'end'\n%s\nend\nexit %d\n", notes, text, code)
	syscall.ForkLock.RLock() // a concurrent fork would keep the file open for writing and cause ETXTBSY
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return program, func() string {
		all, err := os.ReadFile(notes)
		if err != nil {
			t.Fatal(err)
		}
		return string(all)
	}
}

// TestPeers checks that the peers program is called once per run and that its figures are added to
// the results.
func TestPeers(t *testing.T) {
	t.Parallel()
	const figures = `{"format": "belfry-figures/1", "figures": [{"subject": {"name": "cron", "store": "files"}, "part": "base", "repeat": 1,
"workload": {"pods": 1, "jobs": 7}, "measures": {"executions": 9, "lateness_p99_ms": 100}}]}`
	program, asked := peerForTest(t, figures, 0)
	c := comparisonForTest()
	c.Entrants, c.Arrivals, c.Ceiling = []Entrant{{Name: "cron", Program: program}}, []Arrival{Boundary}, true
	file, err := c.Run(t.Context())
	if err != nil || len(file.Figures) != 3 {
		t.Fatalf("got %+v, %v", file, err)
	}
	for i, f := range file.Figures {
		if f.Subject.String() != "cron, files" || f.Workload.Jobs != c.Workload.Jobs || f.Workload.Pods != c.Workload.Pods || f.Repeat != []int{1, 2, 1}[i] || f.Failed != "" {
			t.Errorf("figure %d: %+v", i, f)
		}
	}
	const base = "-peer cron -pods 2 -jobs 20 -every 1s -arrival boundary -for 1s -warmup 1s -handler-time 0s -concurrency 256 -output json"
	search := strings.Replace(base, "-warmup 1s", "-warmup 5s", 1)
	if want := base + "\n" + base + "\n" + search + " -find-ceiling -within 0.15 -trials 7 -jobs 10\n"; asked() != want {
		t.Errorf("asked\n%swant\n%s", asked(), want)
	}
}

func TestPeersThatFail(t *testing.T) {
	t.Parallel()
	const none = `{"format": "belfry-figures/1", "figures": []}`
	for want, text := range map[string]string{"exit status 3: last words": none, "did not write exactly one result": none, "read figures": "oops"} {
		code := 0
		if strings.HasPrefix(want, "exit") {
			code = 3
		}
		program, _ := peerForTest(t, text, code)
		c := comparisonForTest()
		c.Entrants, c.Arrivals, c.Repeats = []Entrant{{Name: "cron", Program: program}}, []Arrival{Boundary}, 1
		file, err := c.Run(t.Context())
		if err != nil || len(file.Figures) != 1 || !strings.Contains(file.Figures[0].Failed, want) || file.Figures[0].Subject.Name != "cron" {
			t.Errorf("got %+v, %v, want %s", file, err, want)
		}
	}
}
