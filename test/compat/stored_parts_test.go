package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A storedPart checks the data of one feature in a stored store. recordedParts shows what that data is.
type storedPart struct {
	adapt   func(*fixture) // edits the views where later versions show the same data differently
	prepare func(*fixture) // runs before the first pod starts
	runs    string         // the jobs that the pod must then execute, with one word for each execution
	then    func(*podRun)  // runs after the executions of all parts
}

// storedParts has the parts that a manifest can list. Stored files keep their names for ever.
var storedParts = map[string]storedPart{
	"jobs": {runs: "long overdue"},
	"lapsed-schedule": {
		adapt:   func(f *fixture) { f.listed("job list", "z")["schedule"] = "cron 0 12 * * * * UTC" }, // stored with "?"
		prepare: (*fixture).importLapsedSchedule,
	},
	"features": {
		adapt:   (*fixture).omitRemainingDates,
		prepare: (*fixture).editExcluded,
		runs:    "down down waiter cleanup",
		then:    (*podRun).useFeatures,
	},
	"secrets":         {runs: "secret"},
	"secret-tasks":    {runs: "exec~secret"},
	"literal-secrets": {runs: "literal exec~literal"},
	"operations":      {prepare: (*fixture).editOperations, runs: "exec~queued exec~failed exec~future", then: (*podRun).useOperations},
	"backlog": {
		// A due task with a rate counts as pending before a pod has seen it.
		adapt: func(f *fixture) {
			maps.Copy(f.listed("task list", "exec~backlog3")["counts"].(map[string]any), map[string]any{"fires": 1.0, "pending": 1.0})
		},
		runs: "exec~backlog0 exec~backlog1 exec~backlog2 exec~backlog3 exec~backlog4",
	},
	"declarations": {then: (*podRun).expectDeclared},
	"lanes": {
		prepare: (*fixture).continueLanes,
		runs: "stock report late-poll late-union exec~plain exec~urgent exec~limited exec~deadline exec~debounced " +
			"exec~one exec~two exec~three exec~four",
		then: (*podRun).expectLaneOrder,
	},
	"overrides": {
		runs: "stored/resend stored/steady exec~stored-free",
		then: func(r *podRun) { r.step(r.bin, "groups clear stored --hold", "exec~stored-held") },
	},
	"problems": {prepare: (*fixture).expectProblems},

	// The views show all that these parts store.
	"erasure": {}, "irregular-runs": {}, "roster": {},
}

// listed returns the job or task with the given ID in one of the fixture's views.
func (f *fixture) listed(line, id string) map[string]any {
	for _, job := range f.Views[line].([]any) {
		if job := job.(map[string]any); job["id"] == id {
			return job
		}
	}
	f.t.Fatalf("the stored output of belfry %s does not list %s", line, id)
	return nil
}

// prepare runs the steps of the fixture's parts that need no pod.
func (f *fixture) prepare() {
	f.unblock()
	for _, name := range f.Parts {
		if prepare := storedParts[name].prepare; prepare != nil {
			prepare(f)
		}
	}
}

// A podRun is a fixture whose stored work a pod is running.
type podRun struct {
	*fixture

	pod  *proctest.Pod
	pods int    // how many have started
	http string // the pod's address
	hook *webhook
	want map[string]int // all executions so far
}

// run checks that a pod executes the stored work exactly once.
func (f *fixture) run() {
	r := &podRun{fixture: f, http: proctest.QuietAddr(f.t), hook: f.startWebhook(""), want: map[string]int{}}
	f.write("declared.yaml", declaredJobs("declared/new"))
	r.startPod(f.bin)
	var runs []string
	for _, name := range f.Parts {
		runs = append(runs, strings.Fields(storedParts[name].runs)...)
	}
	runs = slices.DeleteFunc(runs, func(job string) bool { return slices.Contains(f.skipped, job) })
	r.step(f.bin, "", strings.Join(runs, " "))
	for _, name := range f.Parts {
		if then := storedParts[name].then; then != nil {
			then(r)
		}
	}
	r.pod.Stop()
	f.expect(r.want)
}

func (r *podRun) startPod(bin string) {
	r.pods++
	line := fmt.Sprintf("pod --name reader-%d --queues default,later,held,stored --secret-allow env:STORED_PW --http %s --http-token-file %s",
		r.pods, r.http, sharedTokenFile(r.t))
	for _, name := range r.Parts {
		line += " " + podFlags[name]
	}
	r.pod = r.start(bin, line)
}

// podFlags has the flags that the pods of both versions need for a part.
var podFlags = map[string]string{
	"features":     "--label zone=a --notify-file notify.yaml",
	"declarations": "--jobs-file declared.yaml --prune",
}

// step runs commands, and waits for one more execution of each job in runs.
func (r *podRun) step(bin, script, runs string) {
	r.t.Helper()
	r.do(bin, script)
	for job := range strings.FieldsSeq(runs) {
		r.want[job]++
	}
	r.expect(r.want)
}

// importLapsedSchedule checks that a job file with an existing job can still be imported, even if the
// job's schedule is rejected for new jobs.
func (f *fixture) importLapsedSchedule() {
	f.write("jobs.yaml", `jobs: [{id: z, schedule: "cron 0 12 * * ? * UTC", handler: log}]`)
	if a := f.must(f.bin, "job import jobs.yaml"); !strings.Contains(a.out, "same") {
		f.t.Errorf("the import did not report the job as unchanged: %s%s", a.out, a.errors)
	}
}

// omitRemainingDates removes the summary of the calendar "shutdowns", which counts only the dates from
// today on. The view "calendar get shutdowns" has all of its dates.
func (f *fixture) omitRemainingDates() {
	for _, row := range f.Views["calendar list"].([]any) {
		if row := row.(map[string]any); row["name"] == "shutdowns" {
			delete(row, "days")
			delete(row, "next")
			delete(row, "last")
		}
	}
}

// editExcluded makes the current version compute the next fire time of a job from its stored excluded
// dates, which last until farFuture.
func (f *fixture) editExcluded() {
	f.do(f.bin, "job pause excluded\njob resume excluded")
	if next := fmt.Sprint(f.field(f.bin, "job get excluded", "next")); !strings.HasPrefix(next, "2100-") {
		f.t.Errorf("the next fire time is %s, which is an excluded date", next)
	}
}

// useFeatures checks that the stored chain, group, every_pod job and notification state keep working.
func (r *podRun) useFeatures() {
	for i, bin := range r.bins() {
		if i > 0 {
			r.pod.Stop()
			r.startPod(bin)
		}
		r.step(bin, "job run up\njob run waiter\njob run everywhere\njob run belfry:notify", "up down waiter everywhere")
		waitfor.Condition(r.t, "the runs have ended", func() bool {
			return !slices.ContainsFunc(r.must(bin, "job list -o json").json(r.t).([]any), func(v any) bool {
				job := v.(map[string]any)
				return job["pending"] != nil && slices.Contains([]any{"up", "down", "cleanup", "holder", "waiter", "everywhere"}, job["id"])
			})
		})
		r.pending(bin, 0, "belfry:notify")
		if got := r.hook.notices(); !maps.Equal(got, map[string]int{"unreported": 1}) {
			r.t.Errorf("the notices are %v, want only the one that the release could not deliver", got)
		}
	}
}

// A webhook is a notification receiver that counts the notices it accepts, by job.
type webhook struct {
	mu       sync.Mutex
	refuse   string // ID of the job whose notices are rejected
	accepted map[string]int
}

// startWebhook starts a receiver for the jobs with the label page=yes, and names it in notify.yaml.
func (x *scenario) startWebhook(refuse string) *webhook {
	hook := &webhook{refuse: refuse, accepted: map[string]int{}}
	server := httptest.NewServer(hook)
	x.t.Cleanup(server.Close)
	x.write("notify.yaml", `receivers: [{url: "`+server.URL+`", each: true, labels: {page: "yes"}, body: "{{json (index .Notices 0).Job}}"}]`)
	return hook
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var job string
	if err := json.NewDecoder(r.Body).Decode(&job); err != nil || job == h.refuse {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	h.accepted[job]++
}

func (h *webhook) notices() map[string]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.accepted)
}

// editOperations changes the stored tasks, and rolls jobs back to definitions in the stored audit log.
// The finished task must count as a duplicate.
func (f *fixture) editOperations() {
	f.do(f.bin, `task enqueue --id done -- sh DIR/program
		task retry exec~failed
		task reschedule exec~future --at +0s`)
	for job, timeout := range map[string]string{"billing/report": "1h0m0s", "deleted": "7s"} {
		f.do(f.bin, "job rollback "+job)
		if got := f.field(f.bin, "job get "+job, "timeout"); got != timeout {
			f.t.Errorf("job %s has the timeout %v after a rollback, want %s", job, got, timeout)
		}
	}
}

// useOperations ends the stored hold and cordon. It also checks that a server applies the role, the
// scope and the revocation of each stored token.
func (r *podRun) useOperations() {
	r.step(r.bin, "maintenance resume --queue held\nmaintenance uncordon writer", "held")
	for _, c := range []struct {
		token, method, path string
		status              int
	}{
		{"ops", http.MethodGet, "tokens", http.StatusOK},
		{"billing", http.MethodGet, "jobs/billing%2Freport", http.StatusOK},
		{"billing", http.MethodDelete, "jobs/billing%2Freport", http.StatusForbidden},
		{"billing", http.MethodGet, "jobs/nightly", http.StatusForbidden},
		{"revoked", http.MethodGet, "jobs", http.StatusUnauthorized},
	} {
		if a := api("http://"+r.http).requestAs(r.t, r.Tokens[c.token], c.method, "/api/v1/"+c.path, ""); a.code != c.status {
			r.t.Errorf("%s with the token %s: status %d, want %d\n%s", a.line, c.token, a.code, c.status, a.out)
		}
	}
}

func declaredJobs(id string) string {
	return "name: billing\njobs: [{id: " + id + ", schedule: manual, handler: log}]\n"
}

// expectDeclared checks that the pod's declaration has replaced the stored one.
func (r *podRun) expectDeclared() {
	if jobs := list(r.t, r.bin, r.s, "job list --prefix declared/"); len(jobs) != 1 || jobs[0]["id"] != "declared/new" {
		r.t.Errorf("the declared jobs are %v, want only declared/new", jobs)
	}
}

// continueLanes checks that the current version does not rewrite a definition that it stores again
// without a change. It then adds to the stored tasks and the half-complete join, and ends the hold.
func (f *fixture) continueLanes() {
	versions := func() map[any]any {
		all := map[any]any{}
		for _, job := range f.must(f.bin, "job list -o json").json(f.t).([]any) {
			all[job.(map[string]any)["id"]] = job.(map[string]any)["version"]
		}
		return all
	}
	f.do(f.bin, "job pause typed") // the job is overdue, so any request would also write its misfires
	before := versions()
	f.do(f.bin, `job update typed --payload {"message":"a&b"}
		job update orders --handler exec
		job update report --handler exec
		job update poll --handler exec
		job update union --handler exec`)
	if after := versions(); before["typed"] == nil || !maps.Equal(before, after) {
		f.t.Errorf("the jobs were modified: their versions were %v, and are %v", before, after)
	}

	// An import can also write which file owns a job, so the audit log must show that it edits nothing.
	edits := func() int { return strings.Count(f.must(f.bin, auditView+" -o json").out, `"edited"`) }
	n := edits()
	if f.importLaneJobs(f.bin); edits() != n {
		f.t.Error("an import of the same definitions has edited jobs")
	}
	f.do(f.bin, laneSequel+"\nmaintenance resume")
}

// expectLaneOrder checks that the stored ordered tasks ran in order, and before the new one. The times in
// a lane wrap (R28). From maxAge to the end of each cycle, the stored tasks appear to be due after the
// new one, and while they are passing maxAge, they have no order.
func (r *podRun) expectLaneOrder() {
	const (
		cycle  = time.Millisecond << 32
		maxAge = 48 * 24 * time.Hour
		margin = time.Hour // longer than this test
	)
	due, err := time.Parse(time.RFC3339, r.listed("task list", "exec~one")["next"].(string))
	r.check(err)
	minAge := (time.Since(due) - margin) % cycle // the tasks' age in their cycle, before the test began
	switch {
	case minAge+margin < maxAge:
		r.expectOrder("exec~one", "exec~two", "exec~three", "exec~four")
	case minAge > maxAge:
		r.expectOrder("exec~one", "exec~two", "exec~three")
	}
}

// openProblems has a value in every field of format 1.
const openProblems = `[{
	"kind": "pod-failing", "subject": "worker", "severe": true, "cause": "all attempts fail", "remedy": "cordon the pod",
	"since": "2027-01-01T00:00:00Z", "seen": "2027-01-02T00:00:00Z", "absent": "2027-01-03T00:00:00Z",
	"queue": "mail", "handler": "send", "tasks": true, "task": "send~7", "count": 12, "pod": "worker"
}]`

func (f *fixture) expectProblems() {
	survey, err := admin.New(f.scheduler()).Survey(f.t.Context(), admin.SurveyQuery{})
	f.check(err)
	read, err := json.Marshal(survey.OpenProblems)
	f.check(err)
	for _, what := range lacks("$", result{out: openProblems}.json(f.t), result{out: string(read)}.json(f.t), true) {
		f.t.Errorf("open problems: %s", what)
	}
}
