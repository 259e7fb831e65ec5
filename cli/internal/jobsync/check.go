package jobsync

import (
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/jobfile"
)

// CheckOptions configures [Check].
type CheckOptions struct {
	SelfContained bool // a reference to a job or a calendar outside the files is an error
}

// An offlineCheck holds the state of one call of [Check].
type offlineCheck struct {
	CheckOptions

	batch    Batch // its calendars include empty substitutes for those that no file defines
	report   CheckReport
	external map[string]bool // references outside the files that have been reported
}

// Check validates job files without a cluster. It makes a dry run of their import into an empty
// store in memory, so it applies the rules of a real import. Faults in the files are in the report.
func Check(ctx context.Context, env *cmdutil.Env, args []string, o CheckOptions) (*CheckReport, error) {
	c := &offlineCheck{CheckOptions: o, external: map[string]bool{}}
	defer c.batch.Close()
	unreadable := c.batch.open(ctx, env, args)
	c.addErrors(unreadable)
	c.addErrors(c.batch.combine())
	c.report.Jobs = c.batch.Len
	if unreadable != nil { // the jobs of an unreadable file would appear to be missing
		c.report.NotChecked.add("payloads and links, until every file can be read")
		return &c.report, ctx.Err()
	}

	c.report.NotChecked.add(
		"the stored jobs and the token's scope; compare with them using belfry job import --dry-run",
		"the pods' versions, queues, handlers, programs and secrets, and the payloads of custom handlers",
	)
	for _, f := range c.batch.files {
		if err := f.eachJob(ctx, func(job *core.Job) { c.checkReferences(f, job) }); err != nil {
			return nil, err
		}
	}

	store := memory.New()
	defer store.Close() //nolint:errcheck // the store is discarded
	s, err := env.NewClient(store)
	if err != nil {
		return nil, err
	}
	return &c.report, c.dryRun(ctx, s)
}

// addErrors reports each line of err, which may be nil.
func (c *offlineCheck) addErrors(err error) {
	if err != nil {
		c.report.Errors.add(strings.Split(err.Error(), "\n")...)
	}
}

// checkReferences finds the jobs and calendars that job needs and no file defines.
func (c *offlineCheck) checkReferences(f *stream, job *core.Job) {
	for _, id := range slices.Concat(job.Requires, joblinks.Downstream(job)) {
		if c.batch.fileOf(id) == nil {
			c.addExternal(f, job, "the job "+id)
		}
	}
	for _, name := range job.DaysOff {
		if indexOfCalendar(c.batch.calendars, name) < 0 {
			c.batch.calendars = append(c.batch.calendars, core.Calendar{Name: name})
			c.addExternal(f, job, "the calendar "+name)
		}
	}
}

// addExternal reports the first reference to a target that no file defines.
func (c *offlineCheck) addExternal(f *stream, job *core.Job, target string) {
	switch {
	case c.external[target]:
	case c.SelfContained:
		c.report.Errors.addf("%s: job %q: no file defines %s; correct the name, or add the file that defines it", f.displayName, job.ID, target)
	default:
		c.report.NotChecked.addf("%s, which %s refers to but no file defines", target, job.ID)
	}
	c.external[target] = true
}

// dryRun previews the import of all files into the empty store of s, and then checks the joins.
func (c *offlineCheck) dryRun(ctx context.Context, s client.Client) error {
	err := c.batch.Preview(ctx, s, func(_ jobfile.Change, rejection error) error {
		if rejection != nil {
			c.report.Errors.add(rejection.Error())
		}
		return nil
	})
	if err != nil {
		return err
	}
	found, err := c.batch.CheckJoins(ctx, nil)
	if err != nil {
		return err
	}
	alreadyReported := func(link joblinks.Broken) bool {
		return c.batch.fileOf(link.Upstream) == nil || c.batch.notApplied[link.Upstream]
	}
	broken := joblinks.Findings{BrokenLinks: slices.DeleteFunc(found.BrokenLinks, alreadyReported), MissingValues: found.MissingValues}
	c.report.Errors.add(broken.Warnings()...)
	c.report.Warnings.add(joblinks.Findings{WideWindows: found.WideWindows}.Warnings()...)
	return ctx.Err()
}
