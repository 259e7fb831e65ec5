package cli

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// followTaskAdvice runs the task command that "belfry why" prints, and returns its verb. It returns
// "" if there is none.
func (f *virtualFleet) followTaskAdvice(id string) string {
	f.t.Helper()
	advice := regexp.MustCompile(`belfry (task (\w+) .*)`).FindStringSubmatch(f.run(0, "why "+id))
	if advice == nil {
		return ""
	}
	f.run(0, "job get "+id, advice[0])
	f.run(0, strings.ReplaceAll(advice[1], "'", ""))
	return advice[2]
}

func TestTaskAdviceWorks(t *testing.T) {
	t.Parallel()
	forEachTaskCase(t, func(f *virtualFleet, c *taskCase) {
		want := "cancel"
		switch {
		case strings.Contains(f.t.Name(), "expired"):
			want = "delete"
		case c.state == "failed":
			want = "retry"
		case c.state == "finished":
			want = ""
		}
		if got := f.followTaskAdvice("work~a"); got != want {
			f.t.Errorf("the advice is %q, want %q", got, want)
		}
		if want == "delete" {
			f.run(0, "task enqueue work --id a --queue idle --deadline +1h")
			f.run(0, "task list --state ready", "work~a")
		}
	})
}

func TestTaskAdviceWorksForALostTask(t *testing.T) {
	t.Parallel()
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.run(0, "task enqueue work --id a --at-most-once")
		s, err := core.New(f.store.Connect(), &core.Options{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			f.t.Fatal(err)
		}
		s.Handle("work", (&taskCase{result: errBlocks}).work)
		ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
		defer cancel()
		if s.Run(ctx) == nil {
			f.t.Fatal("the shutdown did not interrupt the task")
		}
		f.run(0, "why work~a", "failed (lost)")
		f.followTaskAdvice("work~a")
		f.run(0, "task list --state ready", "work~a")
	})
}

func TestTaskAdviceWorksForARunWithAPayload(t *testing.T) {
	t.Parallel()
	withFleet(t, 1, (&taskCase{result: errors.New("broken")}).work, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --schedule manual")
		f.run(0, "job run a --payload 1")
		time.Sleep(5 * time.Second)
		id := regexp.MustCompile(`a:run:~\w+`).FindString(f.run(0, "task list --failed"))
		if got := f.followTaskAdvice(id); got != "retry" {
			f.t.Errorf("the advice is %q, want retry", got)
		}
	})
}
