package cli

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// workFor returns a handler that succeeds after d.
func workFor(d time.Duration) core.Handler {
	return func(ctx context.Context, _ core.Run) error {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return nil
	}
}

func TestUnionCommands(t *testing.T) {
	t.Parallel()
	withFleet(t, 0, nil, func(f *virtualFleet) {
		add := []string{"job", "add", "a", "--schedule", "cron 0 9 * * *; every 12h", "--schedule", "cron 0 13 * * *", "--tz", "Europe/Paris"}
		f.runArgs(0, add, "next 2000-01-01T08:00:00Z")
		f.run(0, "job get a", "2000-01-01T12:00:00Z", "2000-01-02T00:00:00Z")
		f.run(0, "job skip a --until +13h", "2 fire times", "next 2000-01-02T00:00:00Z")
		f.run(0, "job unskip a", "2000-01-01T08:00:00Z to 2000-01-01T12:00:00Z")
		f.run(0, "job backfill a --from 1999-12-30T00:00:00Z --to 1999-12-31T00:00:00Z --dry-run", "3 fire times")
		f.run(0, "job update a --tz Asia/Seoul", "cron 0 9 * * * Asia/Seoul; every 12h; cron 0 13 * * * Asia/Seoul")
		f.runArgs(0, []string{"job", "update", "a", "--cron", "0 1 * * *", "--cron", "0 2 * * * UTC"}, "cron 0 1 * * * Asia/Seoul; cron 0 2 * * * UTC")
		f.run(2, "job update a --tz Europe/Paris", "uses several time zones")
		for _, command := range []string{
			"job get a", "job update a --timeout 1m --dry-run", "job backfill a --from 1999-12-30T00:00:00Z --to 1999-12-31T00:00:00Z --dry-run",
		} {
			f.run(0, command, "01:00:00 KST", "02:00:00 UTC")
		}
	})
}

func TestAfterCompletionCommands(t *testing.T) {
	t.Parallel()
	withFleet(t, 1, workFor(10*time.Second), func(f *virtualFleet) {
		f.run(0, "job add poll --handler work --after-completion 1h", "every 1h after completion, next ", "!finished")
		<-time.After(3 * time.Second)
		f.run(0, "job list", "after the current run ends")
		f.run(2, "job skip poll", "unknown until its current run ends")
		f.run(0, "job skip poll --until 2000-01-01T05:00:00Z", "any fire time up to 2000-01-01T05:00:00Z; next after the current run ends")
		<-time.After(15 * time.Second)
		f.run(0, "job get poll", "2000-01-01T05:00:00.001Z", "1h after each run ends")
		f.run(0, "job unskip poll", "2000-01-01T01:00:1", " to 2000-01-01T05:00:00Z")
		f.run(0, "job get poll -o json", `"utc": "2000-01-01T01:00:1`)
		f.run(0, "job update poll --timeout 1m --dry-run", "2000-01-01T01:00:1", "!no further fire times")
		f.run(2, "job backfill poll --from -2h --to -1h --yes", "no fixed fire times", "belfry job run poll")
		f.run(0, "job pause poll")
		f.run(0, "job resume poll")
		f.run(0, "job list", "2000-01-01T01:00:1")
	})
}

func TestJoinCommands(t *testing.T) {
	t.Parallel()
	withFleet(t, 1, workFor(0), func(f *virtualFleet) {
		f.run(0, "job add a --handler work --schedule manual --on-success report")
		f.run(0, "job add b --handler work --schedule manual --on-success report")
		f.run(0, "job add report --handler work --requires a --requires b --requires-within 1h", "waits for a, b", "!warning")
		f.run(0, "job run a")
		<-time.After(5 * time.Second)
		f.run(0, "job get report", "a: succeeded for 2000-01-01T00:00:03", "b: missing", "requires_within 1h", "!manual runs only")
		f.run(0, "job get report", "belfry why report shows the state of each missing job")
		f.run(0, "job list", "waits for b")
		f.run(0, "job run b")
		<-time.After(5 * time.Second)
		f.run(0, "job get report", "1 = 1 succeeded", "a: missing")
		f.run(2, "job backfill report --from -2h --to -1h --yes", "backfill those jobs instead")
		f.run(0, "__complete job update report --requires re", "report")

		const remedy = "belfry job update a --on-success report"
		f.run(0, "job update a --on-success= --dry-run", remedy)
		f.run(0, "job add a --handler work --schedule manual --replace -o json", `"broken_links"`, remedy)
		f.run(0, "job update report --requires=", "no scheduled runs", "requires_within", "!warning")
	})
}
