package health

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

func joinNow() time.Time { return time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC) }

// partWayJoin returns a join that received a success of "a" an hour ago and waits for "b".
func partWayJoin() *core.JobStatus {
	return &core.JobStatus{
		ID: "report", Schedule: core.Manual(), Requires: []string{"a", "b"},
		Join: &jobtype.JoinStatus{
			Succeeded: []jobtype.UpstreamSuccess{{Job: "a", Nominal: joinNow().Add(-time.Hour)}},
			Missing:   []string{"b"},
		},
	}
}

func TestJoinHealth(t *testing.T) {
	t.Parallel()
	running := []core.RunStatus{{State: core.RunStarted}}
	failed := []core.Outcome{{Kind: core.Failed, Error: "secret"}}
	once := &jobtype.FailureStreak{Times: 1}
	retryIn := func(d time.Duration) []core.RunStatus {
		return []core.RunStatus{{Attempt: 2, State: core.RunWaiting, At: joinNow().Add(d)}}
	}
	outbox := &jobtype.DownstreamBacklog{Runs: map[string]int{"report": 1}}
	for _, c := range []struct {
		name    string
		change  func(join, b *core.JobStatus)
		problem string
		remedy  string // empty if the join is not blocked
	}{
		{"not run yet", func(_, _ *core.JobStatus) {}, "waiting for b (not run yet, next fire time 2026-03-01T04:00:00Z)", ""},
		{"has run before", func(_, b *core.JobStatus) { b.Counts.Fires = 5 }, "b (no new success, next fire time", ""},
		{"awaits a retry", func(_, b *core.JobStatus) { b.Pending = retryIn(time.Minute) }, "b (the last attempt failed, retry at 2026-03-01T03:01:00Z)", ""},
		{"retry is due", func(_, b *core.JobStatus) { b.Pending = retryIn(-time.Minute) }, "retry due since 2026-03-01T02:59:00Z", ""},
		{"snoozed", func(_, b *core.JobStatus) {
			b.Pending = retryIn(time.Minute)
			b.Pending[0].Attempts = []jobtype.Attempt{{Snoozed: true}}
		}, "b (a run is waiting to start)", ""},
		{"overdue", func(_, b *core.JobStatus) { b.Next = joinNow().Add(-time.Minute) }, "overdue since", ""},
		{"manual", func(_, b *core.JobStatus) { b.Next = time.Time{} }, "starts only manually or after another job", ""},
		{"running", func(_, b *core.JobStatus) { b.Pending = running }, "b (running)", ""},
		{"failing", func(_, b *core.JobStatus) { b.Recent, b.FailureStreak = failed, once }, "b (failing, next fire time", "belfry why b"},
		{"failing and running", func(_, b *core.JobStatus) {
			b.Recent, b.FailureStreak = failed, once
			b.Pending = running
		}, "b (failing, running)", "belfry why b"},
		{"failing before any success", func(join, b *core.JobStatus) {
			b.Recent, b.FailureStreak = failed, once
			join.Join.Succeeded = nil
		}, "b (failing", ""},
		{"paused", func(_, b *core.JobStatus) { b.Paused = &core.Paused{Reason: "secret"} }, "b (paused)", "belfry job resume b"},
		{"finished", func(_, b *core.JobStatus) { b.Finished = true }, "b (finished", "give b a new schedule"},
		{"last run is active", func(_, b *core.JobStatus) {
			b.Finished = true
			b.Pending = running
		}, "b (running)", ""},
		{"last success is in the outbox", func(_, b *core.JobStatus) {
			b.Finished = true
			b.Downstream = outbox
		}, "still in its outbox", ""},
		{"one-off jobs have been joined", func(join, b *core.JobStatus) {
			b.Finished = true
			join.Join.Succeeded = nil
			join.Counts.Fires = 1
		}, "b (finished", ""},
		{"unlinked", func(_, b *core.JobStatus) { b.OnSuccess = []string{"x"} }, "has no on_success link to report", "belfry job update b --on-success x --on-success report"},
		{"unlinked in a file", func(_, b *core.JobStatus) {
			b.OnSuccess = nil
			b.Source = &jobtype.Source{Name: "jobs.yaml"}
		}, "has no on_success link", "add report to on_success of b in jobs.yaml"},
		{"deleted during a run", func(_, b *core.JobStatus) {
			b.Deleted = true
			b.Pending = running
		}, "b (does not exist)", "create b with --on-success report"},
		{"unreadable", func(_, b *core.JobStatus) {
			b.OnSuccess = nil
			b.Problem = "secret"
		}, "waiting for b", ""},
		{"linked by on_end", func(_, b *core.JobStatus) {
			b.OnEnd = b.OnSuccess
			b.OnSuccess = nil
		}, "not run yet", ""},
		{"window open", func(join, _ *core.JobStatus) { join.RequiresWithin = time.Hour }, "not run yet", ""},
		{"not due in the window", func(join, _ *core.JobStatus) { join.RequiresWithin = time.Minute }, "not run yet", ""},
		{"window ended during a run", func(join, b *core.JobStatus) {
			join.RequiresWithin = time.Minute
			b.Pending = running
		}, "b (running)", ""},
	} {
		join := partWayJoin()
		b := &core.JobStatus{ID: "b", OnSuccess: []string{"report"}, Next: joinNow().Add(time.Hour)}
		c.change(join, b)
		judge := Judge{Now: joinNow(), Required: KnownJobs{"b": b}}
		h := judge.Health(join)
		want := StateBlocked
		if c.remedy == "" {
			want = StateWaiting
		}
		matches := h.State == want && strings.Contains(h.Problem, c.problem) && strings.Contains(h.Remedy, c.remedy)
		if !matches || strings.Contains(h.Problem, "secret") {
			t.Errorf("%s: got %+v, want %s with %q and %q", c.name, h, want, c.problem, c.remedy)
		}
	}
}

// A fakeReader returns the error that it holds for an ID, and otherwise a job.
type fakeReader struct {
	errs map[string]error
	read []string
}

func (r *fakeReader) Job(_ context.Context, id string) (core.JobStatus, error) {
	r.read = append(r.read, id)
	return core.JobStatus{ID: id, OnSuccess: []string{"report"}, Pending: []core.RunStatus{{State: core.RunStarted}}}, r.errs[id]
}

func TestOnlyAReadProvesThatAJobDoesNotExist(t *testing.T) {
	t.Parallel()
	join := partWayJoin()
	join.Join.Missing = []string{"listed", "unlisted", "hidden", "gone", "beyond-limit"}
	join.Requires = join.Join.Missing
	jobs := []core.JobStatus{*join, *join, {ID: "listed"}}
	reader := &fakeReader{errs: map[string]error{"hidden": core.ErrForbidden, "gone": core.ErrNotFound}}
	required, err := ReadRequiredJobs(t.Context(), reader, jobs, 3)
	if err != nil || !slices.Equal(reader.read, []string{"unlisted", "hidden", "gone"}) {
		t.Fatalf("read %v: %v", reader.read, err)
	}
	judge := Judge{Now: joinNow(), Required: required}
	const want = "waiting for listed (has no on_success link to report), gone (does not exist), unlisted (running), hidden and beyond-limit"
	if got := judge.Join(join).Problem; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}

	reader.errs["unlisted"] = context.DeadlineExceeded
	if _, err := ReadRequiredJobs(t.Context(), reader, jobs, 3); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got the error %v", err)
	}
}

func TestWindowBlocksOnlyAfterALostRun(t *testing.T) {
	t.Parallel()
	night := joinNow().Add(-time.Hour)
	ended := func(kind core.OutcomeKind, after time.Duration) core.Outcome {
		return core.Outcome{Fire: night.Add(after), Kind: kind, Started: night.Add(after), Ended: night.Add(after + time.Second)}
	}
	const backfill = "belfry job backfill b --from 2026-03-01T02:00:00Z --to 2026-03-01T02:00:00.001Z --yes"
	for name, c := range map[string]struct {
		cron    string
		b, join []core.Outcome
		remedy  string
	}{
		"weekly, and not due":    {cron: "0 2 * * 3"},
		"the other job reran":    {cron: "0 2 * * *", b: []core.Outcome{ended(core.Succeeded, 0)}},
		"failed":                 {cron: "0 2 * * *", b: []core.Outcome{ended(core.Failed, 0)}, remedy: backfill},
		"misfired":               {cron: "0 2 * * *", b: []core.Outcome{ended(core.SkippedMisfire, 0)}, remedy: backfill},
		"rerun after the window": {cron: "0 2 * * *", b: []core.Outcome{ended(core.Succeeded, 30*time.Minute), ended(core.Failed, 0)}, remedy: backfill},
		"the join has run since": {cron: "0 2 * * *", b: []core.Outcome{ended(core.SkippedMisfire, 0)}, join: []core.Outcome{ended(core.Succeeded, time.Minute)}},
		"never in the window":    {cron: "0 14 * * *", remedy: "raise requires_within of report"},
	} {
		join := partWayJoin()
		join.RequiresWithin, join.Recent = 10*time.Minute, c.join
		judge := Judge{Now: joinNow(), Required: KnownJobs{
			"a": {Job: core.Job{ID: "a", Schedule: core.Cron("0 2 * * *", "UTC"), OnSuccess: []string{"report"}}},
			"b": {Job: core.Job{ID: "b", Schedule: core.Cron(c.cron, "UTC"), OnSuccess: []string{"report"}}, Recent: c.b, FailureStreak: streakOf(c.b)},
		}}
		if w := judge.Join(join); w.Blocked != (c.remedy != "") || !strings.HasSuffix(w.Remedy.String(), c.remedy) {
			t.Errorf("%s: got %+v", name, w)
		}
	}
}
