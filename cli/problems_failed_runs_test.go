package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// commandOfRemedy returns the part of the job's first remedy that begins with start and precedes end.
func (x *site) commandOfRemedy(id, start, end string) string {
	_, rest, _ := strings.Cut(x.whyProblems(id)[0].Remedy, start)
	arguments, _, _ := strings.Cut(rest, end)
	return start + arguments
}

func (x *site) dismissFailedRuns(id string) {
	x.run(x.commandOfRemedy(id, "belfry job cancel", ","))
	x.wait(time.Minute)
}

func failWithDay(_ context.Context, run core.Run) error {
	return fmt.Errorf("no data for day %d", run.Nominal.UTC().Day())
}

func TestMistypedRunIsReportedApartFromTheSchedule(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: func(_ context.Context, run core.Run) error {
			if run.Params.Get("customer") == "typo" || run.Fire.UTC().Minute() == 20 {
				return errors.New("no such customer")
			}
			return nil
		}})
		x.must(x.client.Put(x.t.Context(), nightly("j", "10,20,30 0 * * *")))
		x.run("job run j --param customer=typo")
		x.wait(15 * time.Minute)
		x.wantProblems("notice job-run-failed")
		x.wantOutput("why j", "a run with custom values failed: no such customer")
		if overview := x.get("/api/v1/overview"); !strings.Contains(overview, `"recovered":[]`) {
			t.Errorf("the dashboard lists a recovery: %s", overview)
		}

		x.wait(20 * time.Minute)
		x.run("job run j --param customer=C-1042")
		x.run("job run j")
		x.wait(time.Minute)
		x.wantProblems("notice job-run-failed")

		x.dismissFailedRuns("j")
		x.wantNotices("j (manual run) failing", "j failing", "j recovered", "j (manual run) recovered")
		x.wantProblems()
	})
}

func TestFailedDayOfABackfillStaysOpenUntilItIsDismissed(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: func(ctx context.Context, run core.Run) error {
			if run.Nominal.UTC().Day() == 29 {
				return failAlways(ctx, run)
			}
			return nil
		}})
		x.must(x.client.Put(x.t.Context(), nightly("j", "1 0 * * *")))
		x.run("job backfill j --from -120h --to -1s")
		x.wait(10 * time.Minute)
		x.wantOutput("doctor", "the backfill of 1999-12-29T00:01:00Z failed")
		x.wantNotices("j (manual run) failing")

		x.dismissFailedRuns("j")
		x.wantProblems()
		x.wantNotices("j (manual run) failing", "j (manual run) recovered")
	})
}

func TestEachFailedRunNeedsItsOwnRepetition(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failWithDay})
		x.must(x.client.Put(x.t.Context(), nightly("j", "0 20 * * *")))
		x.run("job run j --param customer=C-1042")
		x.wait(time.Minute)
		x.run("job backfill j --from -120h --to -24h")
		x.wait(time.Minute)
		x.wantOutput("doctor", "the backfill of 1999-12-30T20:00:00Z failed: no data for day 30; 4 earlier runs also failed")
		x.wantOutput("doctor", "dismiss the 5 failures")

		x.repair()
		x.run("job backfill j --from -48h --to -24h")
		x.run("job run j")
		x.wait(time.Minute)
		x.wantOutput("doctor", "the backfill of 1999-12-29T20:00:00Z failed; 3 earlier runs also failed")
		x.wantOutput(x.commandOfRemedy("j", "belfry why", " shows"), "no data for day 29")

		x.runFirstBackfill(x.whyProblems("j"))
		x.run("job run j --param customer=C-7")
		x.wait(time.Minute)
		x.wantOutput("doctor", "a run with custom values failed do: dismiss this failure")
		x.wantNotices("j (manual run) failing")

		x.run("job run j --param customer=C-1042")
		x.wait(time.Minute)
		x.wantProblems()
		x.wantNotices("j (manual run) failing", "j (manual run) recovered")
	})
}

func TestHeavy_ForgottenFailedRunDoesNotMuteLaterOnes(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		x.must(x.client.Put(x.t.Context(), nightly("j", "0 20 * * *")))
		x.run("job run j --param customer=typo")
		x.wait(13 * time.Hour)
		x.wantNotices("j (manual run) failing")
		for _, customer := range []string{"C-1", "C-2"} {
			x.run("job run j --param customer=" + customer)
			x.wait(time.Minute)
			x.wantNotices("j (manual run) failing", "j (manual run) failing")
		}
	})
}

func TestWhyFindsAnOldFailedRunByItsDisplayedTime(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		x.inject(siteFaults{work: failAlways})
		x.addJob("j --schedule manual --keep 1")
		first, err := x.client.RunNow(t.Context(), "j")
		x.must(err)
		x.wait(time.Minute)
		x.run("job run j")
		x.wait(time.Minute)
		x.wantOutput("why j "+first.Fire.Truncate(time.Millisecond).Format(time.RFC3339Nano), "requested manually")
	})
}
