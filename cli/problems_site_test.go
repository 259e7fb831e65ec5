package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/notify"
	"github.com/belfry-io/belfry/web"
)

// A site is a cluster in simulated time with all outputs of package health. The pod "monitor" runs the
// notifier, and the other pods run the handler "work" in the queue "q".
type site struct {
	t      *testing.T
	data   *memory.Store
	client *core.Scheduler
	web    http.Handler
	pods   map[string]*sitePod

	standby bool

	mu      sync.Mutex
	faults  siteFaults
	notices []notify.Notice
}

// siteFaults holds the behaviour that a test can change while the pods run.
type siteFaults struct {
	work     core.Handler // nil if the handler succeeds at once
	findings []core.Finding
	rollback string
	down     bool
	badKey   string        // reads of this record fail
	latency  time.Duration // of an empty write

	blindPod string // it finds no due work

	electing     bool // the store has no leader
	leader       int  // counts the elections
	silentMember bool // it also hides the findings that only the member can report
}

type sitePod struct {
	*core.Scheduler

	options   core.Options
	configure func(*sitePod) // repeats the pod's fault after a restart; may be nil

	store *siteStore
	drain context.CancelFunc
	done  chan struct{}
}

// A siteStore is one connection to the site's data.
type siteStore struct {
	*memory.Store

	site *site
	pod  string // empty for a client
}

func (s *siteStore) isBlind() bool { return s.pod != "" && s.pod == s.site.current().blindPod }

func (s *siteStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if s.isBlind() {
		return nil, nil
	}
	return s.Store.Due(ctx, q)
}

func (s *siteStore) Watch(ctx context.Context, changed func(core.Change)) error {
	return s.Store.Watch(ctx, func(change core.Change) {
		if !s.isBlind() {
			changed(change)
		}
	})
}

func (s *siteStore) Check(context.Context) ([]core.Finding, error) {
	faults := s.site.current()
	found := slices.Clone(faults.findings)
	switch {
	case faults.electing:
		return nil, core.ErrNoQuorum
	case faults.silentMember:
		found = slices.DeleteFunc(found, func(f core.Finding) bool { return f.Topic != core.TopicMembers })
		found = append(found, core.Finding{Topic: core.TopicMembers, Setting: "member", Problem: "it is unreachable", Remedy: "restart it"})
	}
	return found, nil
}

func (s *siteStore) Rollback(ctx context.Context) (string, error) {
	problem, err := s.Store.Rollback(ctx)
	return cmp.Or(problem, s.site.current().rollback), err
}

func (s *siteStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if slices.Contains(q.Keys, s.site.current().badKey) {
		return nil, core.ErrRefused
	}
	return s.Store.Get(ctx, q)
}

func (s *siteStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	faults := s.site.current()
	switch {
	case faults.down:
		return core.Applied{}, errors.New("connection refused")
	case faults.electing:
		return core.Applied{}, core.ErrNoQuorum
	case len(ops) == 0 && faults.latency > 0:
		<-time.After(faults.latency)
	}
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].Server = "" // an election loses no write
	}
	applied, err := s.Store.Apply(ctx, ops)
	applied.Server = fmt.Sprint("leader ", faults.leader)
	return applied, err
}

// withSite runs a test on a site that has no pods yet.
func withSite(t *testing.T, test func(*site)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		x := &site{t: t, data: memory.New(), pods: map[string]*sitePod{}}
		store := x.connect()
		var err error
		x.client, err = core.New(store, nil)
		x.must(err)
		x.web = web.Handler(x.client, &web.Options{Check: store.Check, User: func(*http.Request) (string, bool) { return "viewer", false }})
		test(x)
	})
}

func (x *site) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// setLevel1 gives the store the metadata of an upgrade that has not been finished.
func (x *site) setLevel1() {
	recs, err := x.data.Get(x.t.Context(), core.GetQuery{Keys: []string{"belfry"}})
	x.must(err)
	state := bytes.Replace(recs[0].State, []byte(`"level":2`), []byte(`"level":1`), 1)
	applied, err := x.data.Apply(x.t.Context(), []core.Op{{Old: recs[0], New: core.Record{State: state}}})
	x.must(err)
	x.must(applied.Results[0].Err)
}

func (x *site) connect() *siteStore { return &siteStore{Store: x.data.Connect(), site: x} }

func (x *site) current() siteFaults {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.faults
}

func (x *site) inject(faults siteFaults) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.faults = faults
}

// alter changes some faults, and keeps the others.
func (x *site) alter(change func(*siteFaults)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	change(&x.faults)
}

func (x *site) repair() { x.inject(siteFaults{}) }

func (*site) wait(d time.Duration) { <-time.After(d) }

// start starts a pod, by default with two workers for the queue "q". It first stops any pod of that name.
func (x *site) start(opts core.Options) *sitePod {
	if old := x.pods[opts.Name]; old != nil {
		old.stop()
	}
	if opts.Queues == nil {
		opts.Queues = []string{"q"}
	}
	opts.Concurrency = cmp.Or(opts.Concurrency, 2)
	opts.Logger, opts.Standby = slog.New(slog.DiscardHandler), x.standby
	pod := &sitePod{options: opts, store: x.connect(), done: make(chan struct{})}
	pod.store.pod = opts.Name
	var err error
	pod.Scheduler, err = core.New(pod.store, &opts)
	x.must(err)

	notifier, err := notify.New(pod.store, pod.Scheduler, &notify.Config{Receivers: []notify.Receiver{{Handler: "page"}}})
	x.must(err)
	pod.Handle(notify.JobID, notifier.Run)
	pod.Handle("page", x.page)
	pod.Handle("work", func(ctx context.Context, run core.Run) error {
		if work := x.current().work; work != nil && !isDisturbance(&run) {
			return work(ctx, run)
		}
		return nil
	})

	var ctx context.Context
	ctx, pod.drain = context.WithCancel(x.t.Context())
	go func() {
		defer close(pod.done)
		_ = pod.Run(ctx) // a crash or an unfinished drain is an error
	}()
	x.t.Cleanup(pod.stop)
	x.pods[opts.Name] = pod
	return pod
}

func (p *sitePod) stop() {
	p.drain()
	<-p.done
}

func (x *site) crash(pod string) { x.must(x.pods[pod].store.Close()) }

func (x *site) page(_ context.Context, run core.Run) error {
	var message notify.Message
	err := json.Unmarshal(run.Payload.Bytes(), &message)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.notices = append(x.notices, message.Notices...)
	return err
}

// sent returns the notices that the receiver has got.
func (x *site) sent() []notify.Notice {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.notices)
}

// try runs a command line whose arguments have no spaces, and returns its exit code and output.
func (x *site) try(line string) (code int, output string) {
	var out, errs bytes.Buffer
	args := strings.Fields(strings.ReplaceAll(strings.TrimPrefix(line, "belfry "), "'", ""))
	code = Main(x.t.Context(), append(args, "--backend", "site://"), Config{
		Backends: backend.Openers{"site": func(context.Context, string) (core.Store, error) { return x.connect(), nil }},
		Env:      func(string) (string, bool) { return "", false },
		Stdin:    strings.NewReader(""), Stdout: &out, Stderr: &errs,
	})
	return code, out.String() + errs.String()
}

// run runs a command that must succeed, and confirms it if it asks.
func (x *site) run(line string) {
	x.t.Helper()
	code, out := x.try(line)
	if strings.Contains(out, "Cannot ask for confirmation") {
		code, out = x.try(line + " --yes")
	}
	if code != ExitOK {
		x.t.Fatalf("%s: exit code %d: %s", line, code, out)
	}
}

func (x *site) get(path string) string {
	response := httptest.NewRecorder()
	x.web.ServeHTTP(response, httptest.NewRequestWithContext(x.t.Context(), http.MethodGet, "http://localhost"+path, http.NoBody))
	return response.Body.String()
}

// addJob adds a job with the handler "work" in the queue "q".
func (x *site) addJob(arguments string) {
	x.t.Helper()
	x.run("job add " + arguments + ` --handler work --queue q --params [{"name":"customer","default":"all"}]`)
}

// enqueue adds n copies of a task, by default with the handler "work" in the queue "q".
func (x *site) enqueue(n int, task core.Task) {
	x.t.Helper()
	task.Handler, task.Queue = cmp.Or(task.Handler, "work"), cmp.Or(task.Queue, "q")
	for range n {
		_, err := x.client.Enqueue(x.t.Context(), task)
		x.must(err)
	}
}

// file returns the path of a new file with the given text.
func (x *site) file(text string) string {
	path := filepath.Join(x.t.TempDir(), "file.txt")
	x.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// corrupt replaces a pattern in the stored definition and state of a job.
func (x *site) corrupt(id, pattern, replacement string) {
	x.t.Helper()
	records, err := x.data.Get(x.t.Context(), core.GetQuery{Keys: []string{"job/" + id}, Spec: true})
	x.must(err)
	old, changed := records[0], records[0]
	changed.Spec = regexp.MustCompile(pattern).ReplaceAll(old.Spec, []byte(replacement))
	changed.State = regexp.MustCompile(pattern).ReplaceAll(old.State, []byte(replacement))
	if bytes.Equal(old.Spec, changed.Spec) && bytes.Equal(old.State, changed.State) {
		x.t.Fatalf("%s is not in %s or %s", pattern, old.Spec, old.State)
	}
	applied, err := x.data.Apply(x.t.Context(), []core.Op{{Old: old, New: changed}})
	x.must(err)
	x.must(applied.Results[0].Err)
}

// A shownProblem has the JSON fields that doctor and the dashboard share.
type shownProblem struct {
	Kind     health.Kind     `json:"problem_kind"`
	Severity health.Severity `json:"severity"`
	Remedy   string          `json:"remedy"`
}

func (x *site) doctorProblems() []shownProblem {
	x.t.Helper()
	code, out := x.try("doctor --output json")
	var diagnosis struct {
		Findings []shownProblem `json:"findings"`
	}
	err := json.Unmarshal([]byte(out), &diagnosis)
	if severe := strings.Contains(out, `"severe"`); err != nil || severe != (code == ExitFailed) {
		x.t.Fatalf("doctor exits with %d: %v: %s", code, err, out)
	}
	return diagnosis.Findings
}

func (x *site) dashboardProblems() []shownProblem {
	var overview struct {
		Needs []shownProblem `json:"needs"`
	}
	x.must(json.Unmarshal([]byte(x.get("/api/v1/overview")), &overview))
	return overview.Needs
}

func (x *site) metricProblems() (list []shownProblem) {
	for _, m := range regexp.MustCompile(`belfry_problems{kind="(.*)",severity="(.*)"} [1-9]`).FindAllStringSubmatch(x.get("/metrics"), -1) {
		list = append(list, shownProblem{Kind: health.Kind(m[1]), Severity: health.Severity(m[2])})
	}
	return list
}

func (x *site) whyProblems(job string) (list []shownProblem) {
	_, out := x.try("why " + job) // fails once a remedy has deleted the job
	for _, m := range regexp.MustCompile(`(?m)^ +(severe|notice) +([a-z-]+): .*\n +fix +(.*)`).FindAllStringSubmatch(out, -1) {
		list = append(list, shownProblem{Kind: health.Kind(m[2]), Severity: health.Severity(m[1]), Remedy: m[3]})
	}
	return list
}

// notifiedProblems returns the problems of the notices that no recovery has followed.
func (x *site) notifiedProblems() (list []shownProblem) {
	sent := x.sent()
	for i := range sent {
		n := &sent[i]
		if !slices.ContainsFunc(sent[i:], func(later notify.Notice) bool { return later.Incident == n.Incident && later.Kind == notify.Recovered }) {
			list = append(list, shownProblem{Kind: health.Kind(n.ProblemKind), Severity: health.Severity(n.Severity)})
		}
	}
	return list
}

func failAlways(context.Context, core.Run) error { return errors.New("the database is down") }

// take returns a handler that succeeds after d.
func take(d time.Duration) core.Handler {
	return func(ctx context.Context, _ core.Run) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// startNotifyingSite starts one pod that runs the notifier and the queue "q".
func startNotifyingSite(x *site) {
	x.start(core.Options{Name: "a", Queues: []string{core.DefaultQueue, "q"}})
	x.must(x.client.Put(x.t.Context(), notify.Job()))
}

// startMonitor starts a pod that runs only the notifier.
func startMonitor(x *site) {
	x.start(core.Options{Name: "monitor", Queues: []string{core.DefaultQueue}})
	x.must(x.client.Put(x.t.Context(), notify.Job()))
}

func (x *site) wantNotices(want ...string) {
	x.t.Helper()
	var got []string
	sent := x.sent()
	for i := range sent {
		got = append(got, sent[i].Job+" "+sent[i].Kind)
	}
	if !slices.Equal(got, want) {
		x.t.Errorf("got the notices %q, want %q", got, want)
	}
}
