package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/termtext"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/why"
)

// TestWhyBackfilled checks that a backfill run can be looked up by its nominal fire time. Users
// know that time, but not the time at which the trigger was created.
func TestWhyBackfilled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		s, stop := clitest.StartPod(t, store, "p", func(_ context.Context, run core.Run) error {
			switch run.Job {
			case "bad":
				return errors.New("no luck")
			case "loud":
				if _, err := io.WriteString(run.Output(), "done"); err != nil {
					return err
				}
			}
			return nil
		})
		begin := time.Now()
		for _, id := range []string{"loud", "bad", "quiet"} {
			if err := s.Put(t.Context(), core.Job{ID: id, Handler: "work", Schedule: core.Every(time.Hour)}); err != nil {
				t.Fatal(err)
			}
			if _, err := s.Backfill(t.Context(), id, begin.Add(-2*time.Hour), begin); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		for _, c := range []struct{ job, verdict, wantText string }{
			{"loud", "succeeded", "for 1999-12-31T23:00:00Z"},
			{"bad", "failed", "for 1999-12-31T23:00:00Z"},
			{"quiet", "succeeded", "for 1999-12-31T23:00:00Z"},
		} {
			facts, err := why.Gather(t.Context(), admin.New(s), core.Trigger{Job: c.job, Fire: begin.Add(-time.Hour)})
			if err != nil {
				t.Fatal(err)
			}
			e := facts.Explain()
			if c.verdict != e.Verdict || !strings.Contains(fmt.Sprint(e.Chain), c.wantText) {
				t.Errorf("%s: %s: %v; want %s, and %q", c.job, e.Verdict, e.Chain, c.verdict, c.wantText)
			}
		}
		job, err := s.Job(t.Context(), "loud")
		if err != nil {
			t.Fatal(err)
		}
		var table strings.Builder
		jobTable(&table, &job, &jobDetails{now: time.Now(), format: termtext.Line.Text})
		if !strings.Contains(table.String(), "for 1999-12-31T23:00:00Z") {
			t.Errorf("job get does not show the nominal fire times:\n%s", table.String())
		}
		stop()
	})
}

func TestGetNamesTheFullJoinOfABackfill(t *testing.T) {
	t.Parallel()
	job := core.JobStatus{
		ID: "orders", Schedule: core.Every(time.Hour),
		Fills: []jobtype.Fill{{Count: 2}, {Count: 3, FullJoin: "report", WaitsFor: "stock"}},
	}
	var table strings.Builder
	jobTable(&table, &job, &jobDetails{format: termtext.Line.Text})
	before, after, _ := strings.Cut(table.String(), "3 fire times left")
	const want = "waiting\tfor stock, because the join report is full; backfill stock for the same times, or pause report"
	if strings.Contains(before, "waiting") || !strings.Contains(after, want) {
		t.Errorf("want %q for the second backfill only:\n%s", want, table.String())
	}
}
