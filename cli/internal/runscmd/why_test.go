package runscmd

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/why"
)

// TestWhy checks the explanation for each kind of verdict. Virtual time starts at
// 2000-01-01T00:00:00Z.
func TestWhy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		s, stop := clitest.StartPod(t, store, "p", func(ctx context.Context, run core.Run) error {
			switch run.Job {
			case "long":
				return sleepFor(ctx, 150*time.Second)
			case "bad":
				return errors.New("no luck")
			}
			return nil
		})
		begin := time.Now()
		at := func(d time.Duration) string { return begin.Add(d).UTC().Format(time.RFC3339Nano) }
		put := func(j core.Job) {
			t.Helper()
			if j.Handler == "" {
				j.Handler = "work"
			}
			if err := s.Put(t.Context(), j); err != nil {
				t.Fatal(err)
			}
		}
		minutely := core.Every(time.Minute)
		put(core.Job{ID: "good", Schedule: minutely, Jitter: 20 * time.Second})
		put(core.Job{ID: "short", Schedule: minutely, Keep: 1})
		put(core.Job{ID: "long", Schedule: minutely, NotAfter: begin.Add(3 * time.Minute)})
		put(core.Job{ID: "queue", Schedule: core.Every(time.Hour), Overlap: core.OverlapQueue})
		put(core.Job{ID: "bad", Schedule: minutely, Retry: core.Retry{Max: 3, Delay: 10 * time.Minute}})
		put(core.Job{ID: "orphan", Schedule: minutely, Handler: "nowhere"})
		put(core.Job{ID: "elsewhere", Schedule: minutely, Queue: "gpu"})
		put(core.Job{ID: "paused", Schedule: minutely})
		put(core.Job{ID: "once", Schedule: minutely, MaxRuns: 1})
		time.Sleep(90 * time.Second)
		if err := s.Pause(t.Context(), "paused", "freeze", time.Time{}); err != nil {
			t.Fatal(err)
		}
		manual, err := s.RunNow(t.Context(), "short")
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(160 * time.Second) // it is 00:04:10
		for _, c := range []struct{ name, ask, verdict, wantText string }{
			{"a success", "good@" + at(2*time.Minute), "succeeded", "schedule: every 1m matches this time|s by the job's jitter|pods: 1. p (|claim: by p, session|attempt 1|first in the claim order|started: "},
			{"the latest", "once", "succeeded", "once@" + at(time.Minute)},
			{"not yet", "good@" + at(6*time.Minute), "not yet", "not yet: due in|pods: 1. p ("},
			{"none", "good@" + at(6*time.Minute+time.Second), "no fire time", "does not match this time; the nearest fire times are " + at(6*time.Minute) + " and " + at(7*time.Minute)},
			{"before the job", "good@" + at(-time.Hour), "no fire time", "the job did not exist yet"},
			{"forgotten", "short@" + at(time.Minute), "no longer known", "holds 1 outcomes"},
			{"manual", manual.String(), "no longer known|no fire time", "schedule: "},
			{"overlap", "long@" + at(2*time.Minute), "skipped-overlap", "this fire time was due during the run of " + at(time.Minute) + " (succeeded|the job's overlap policy is skip"},
			{"waits for a retry", "bad@" + at(time.Minute), "waiting", "retry: attempt 2|waits: until "},
			{"during a retry", "bad@" + at(2*time.Minute), "waits for a run", "for the run of " + at(time.Minute) + " (waiting"},
			{"no handler", "orphan", "overdue", "nobody: no live pod on the queue default has the handler nowhere|overdue: no pod has claimed this fire time for "},
			{"no queue", "elsewhere", "overdue", "pods: no pod is known to have served queue gpu|nobody: no live pod serves the queue gpu"},
			{"paused", "paused@" + at(3*time.Minute), "paused", "job: paused since |freeze|belfry job resume paused"},
			{"before the pause", "paused@" + at(time.Minute), "succeeded", "claim: by p"},
			{"finished", "once@" + at(10*time.Minute), "finished", "reached its max_runs limit of 1"},
			{"never fired", "queue", "not yet", "not yet: due in 55m50s"},
		} {
			facts, err := why.Gather(t.Context(), admin.New(s), explain.ResolveRun(t.Context(), s, c.ask))
			if err != nil {
				t.Fatal(err)
			}
			e := facts.Explain()
			if !strings.Contains("|"+c.verdict+"|", "|"+e.Verdict+"|") {
				t.Errorf("%s: the verdict is %q, want %q", c.name, e.Verdict, c.verdict)
			}
			text := e.Title() + "\n" + chainText(e)
			for part := range strings.SplitSeq(c.wantText, "|") {
				if !strings.Contains(text, part) {
					t.Errorf("%s: %q is not in\n%s", c.name, part, text)
				}
			}
		}
		stop()
	})
}

// TestWhyMisfire checks the explanations for fire times that were missed because no pod was
// running, or dropped by a pause.
func TestWhyMisfire(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		client, err := core.New(store.Connect(), nil)
		if err != nil {
			t.Fatal(err)
		}
		job := core.Job{ID: "j", Handler: "work", Schedule: core.Every(time.Minute), Misfire: core.Misfire{Mode: core.MisfireSkip, After: 90 * time.Second}}
		gone := core.Job{ID: "gone", Handler: "work", Schedule: core.Every(time.Minute)}
		if err := client.Put(t.Context(), job, gone); err != nil {
			t.Fatal(err)
		}
		begin := time.Now().UTC()
		time.Sleep(5 * time.Minute)
		early := whyOf(t, client, "j", begin.Add(time.Minute))
		if early.Verdict != "overdue" || !strings.Contains(chainText(early), "no pod is running") {
			t.Errorf("%s\n%s", early.Verdict, chainText(early))
		}
		if err := client.Pause(t.Context(), "gone", "by ann", time.Time{}); err != nil {
			t.Fatal(err)
		}
		_, stop := clitest.StartPod(t, store, "p", func(context.Context, core.Run) error { return nil })
		time.Sleep(5 * time.Second)
		latest := whyOf(t, client, "j", begin.Add(4*time.Minute))
		if latest.Verdict != core.Succeeded.String() || !strings.Contains(chainText(latest), "pods: 1. p (") || !strings.Contains(chainText(latest), ", not at the due time") {
			t.Errorf("%s\n%s", latest.Verdict, chainText(latest))
		}
		for job, wantText := range map[string]string{
			"j":    "a delay over 1m30s is a misfire, and the misfire policy (skip) skipped it",
			"gone": "the fire time was still unclaimed when the job was paused: by ann",
		} {
			e := whyOf(t, client, job, begin.Add(2*time.Minute))
			if e.Verdict != core.SkippedMisfire.String() || !strings.Contains(chainText(e), wantText) {
				t.Errorf("%s: %s\n%s", job, e.Verdict, chainText(e))
			}
		}
		stop()
	})
}

// TestWhyClaimedByLatePod checks the explanation for a fire time that is claimed by a pod that
// started after it was due.
func TestWhyClaimedByLatePod(t *testing.T) {
	t.Parallel()
	for _, late := range []time.Duration{100 * time.Millisecond, 700 * time.Millisecond, 900 * time.Millisecond, 1500 * time.Millisecond} {
		bubble.Test(t, func(t *testing.T) {
			store := memory.New()
			client, err := core.New(store.Connect(), nil)
			if err != nil {
				t.Fatal(err)
			}
			fire := time.Now().UTC().Add(time.Minute)
			if err := client.Put(t.Context(), core.Job{ID: "j", Handler: "work", Schedule: core.Every(time.Minute)}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute + late)
			if e := whyOf(t, client, "j", fire); e.Verdict != "overdue" || !strings.Contains(chainText(e), "pods: no pod is known to have served queue default at that time") {
				t.Errorf("%v late, without a pod: %s\n%s", late, e.Verdict, chainText(e))
			}
			_, stop := clitest.StartPod(t, store, "p", func(context.Context, core.Run) error { return nil })
			time.Sleep(5 * time.Second)
			e := whyOf(t, client, "j", fire)
			if e.Verdict != core.Succeeded.String() || !strings.Contains(chainText(e), "pods: 1. p (") || !strings.Contains(chainText(e), "; this is the claim order at ") {
				t.Errorf("%v late: %s\n%s", late, e.Verdict, chainText(e))
			}
			stop()
		})
	}
}

// TestWhySnoozed checks that a snooze is never described as a failure, a retry or a cancellation,
// apart from the name of the task's state.
func TestWhySnoozed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, stop := clitest.StartPod(t, memory.New(), "p", func(_ context.Context, run core.Run) error {
			if run.Attempt == 1 {
				return core.Snooze(time.Hour)
			}
			return nil
		})
		defer stop()
		task, err := s.Enqueue(t.Context(), core.Task{Handler: "work", ID: "a"})
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []struct{ verdict, health, task string }{
			{"waiting", "waiting", "retrying (snoozed)"},
			{"succeeded", "finished", "finished (succeeded)"},
		} {
			time.Sleep(40 * time.Minute)
			job, err := s.Job(t.Context(), task.Job)
			if err != nil {
				t.Fatal(err)
			}
			pods, err := s.Pods(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			e, health := whyOf(t, s, task.Job, time.Time{}), (&health.Judge{Now: time.Now(), Pods: pods}).Health(&job)
			text := chainText(e) + health.Problem
			for i := range job.Pending {
				text += jobtext.LiveRemark(&job.Pending[i])
			}
			if e.Verdict != want.verdict || health.State != want.health {
				t.Errorf("the verdict is %q and the health is %q, want %+v", e.Verdict, health.State, want)
			}
			before, after, hasState := strings.Cut(text, "task: "+want.task+";")
			if !regexp.MustCompile(`attempt 1: snoozed after 0s on p\nsnooze: the handler postponed the run; attempt 2 (starts in|was due at)`).MatchString(text) ||
				!hasState || regexp.MustCompile(`fail|retr|cancelled|did not succeed`).MatchString(before+after) {
				t.Errorf("wrong explanation of a %s task:\n%s", want.task, text)
			}
		}
	})
}

// TestWhyRateLimited checks runs that wait for a rate limit, including those that no pod holds.
func TestWhyRateLimited(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, stop := clitest.StartPod(t, memory.New(), "p", func(ctx context.Context, _ core.Run) error { return sleepFor(ctx, time.Minute) })
		defer stop()
		var ids []string
		enqueue := func(n int, group string, limit int, rate core.Rate) {
			for range n {
				task, err := s.Enqueue(t.Context(), core.Task{Handler: "work", Group: group, GroupLimit: limit, GroupRate: rate})
				if err != nil {
					t.Fatal(err)
				}
				ids = append(ids, task.Job)
			}
		}
		enqueue(100, "slow", 0, core.Rate{Starts: 2, Per: time.Hour})
		enqueue(3, "narrow", 1, core.Rate{Starts: 100, Per: time.Hour})
		time.Sleep(30 * time.Second)
		var text strings.Builder
		for _, id := range ids {
			text.WriteString(chainText(whyOf(t, s, id, time.Time{})))
		}
		for part, want := range map[string]int{
			"for the rate limit of group slow (2/1h); starts in the current window: 2;": 98,
			"for a slot in concurrency group narrow; 1 of 1 slots are in use":           2,
			"task: running;": 3,
		} {
			if got := strings.Count(text.String(), part); got != want {
				t.Errorf("%d explanations contain %q, want %d", got, part, want)
			}
		}
		time.Sleep(5 * time.Minute) // let the handlers return
	})
}

func whyOf(t *testing.T, s *core.Scheduler, job string, fire time.Time) *why.Explanation {
	t.Helper()
	facts, err := why.Gather(t.Context(), admin.New(s), core.Trigger{Job: job, Fire: fire})
	if err != nil {
		t.Fatal(err)
	}
	return facts.Explain()
}

func chainText(e *why.Explanation) string {
	var text strings.Builder
	for _, l := range e.Chain {
		text.WriteString(l.About + ": " + l.Text + "\n")
	}
	return text.String()
}

func sleepFor(ctx context.Context, d time.Duration) error {
	ctxtime.Sleep(ctx, d)
	return ctx.Err()
}

func TestWhyAfterRollback(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		client, err := core.New(store, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := client.Put(t.Context(), core.Job{ID: "j", Handler: "work", Schedule: core.Every(time.Minute)}); err != nil {
			t.Fatal(err)
		}
		begin := time.Now().UTC()
		time.Sleep(90 * time.Second)
		if _, err := store.Adopt(t.Context()); err != nil {
			t.Fatal(err)
		}
		_, stop := clitest.StartPod(t, store, "p", func(context.Context, core.Run) error { return nil })
		defer stop()
		time.Sleep(5 * time.Second)
		if text := chainText(whyOf(t, client, "j", begin.Add(time.Minute))); !strings.Contains(text, "may already have run") {
			t.Errorf("the explanation is\n%s", text)
		}
	})
}
