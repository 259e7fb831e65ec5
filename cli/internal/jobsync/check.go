package jobsync

import (
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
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

	files  []*Stream
	report CheckReport

	calendars []core.Calendar // from the files, followed by empty substitutes for the other ones in use
	external  map[string]bool // references outside the files that have been reported
}

// Check validates job files without a cluster. It makes a dry run of their import into an empty
// store in memory, so it applies the rules of a real import. Faults in the files are in the report.
func Check(ctx context.Context, env *cmdutil.Env, names []string, o CheckOptions) (*CheckReport, error) {
	c := &offlineCheck{CheckOptions: o, external: map[string]bool{}}
	defer c.close()
	for _, name := range names {
		c.open(ctx, env, name)
	}
	if len(c.files) < len(names) { // the jobs of an unreadable file would appear to be missing
		c.report.NotChecked.add("payloads and links, until every file can be read")
		return &c.report, ctx.Err()
	}

	c.report.NotChecked.add(
		"the stored jobs and the token's scope; compare with them using belfry job import --dry-run",
		"the pods' versions, queues, handlers, programs and secrets, and the payloads of custom handlers",
	)
	for _, f := range c.files {
		if err := f.eachJob(ctx, func(job *core.Job) { c.checkJob(f, job) }); err != nil {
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

func (c *offlineCheck) open(ctx context.Context, env *cmdutil.Env, name string) {
	f, err := Open(ctx, env, name)
	if err != nil {
		c.report.Errors.add(strings.Split(err.Error(), "\n")...)
		return
	}
	if i := slices.IndexFunc(c.files, func(other *Stream) bool { return other.Name == f.Name }); i >= 0 && f.Name != "" {
		c.report.Errors.addf("%s: %s also has the name %q, so each file would prune the other's jobs; give each file a unique name",
			f.displayName, c.files[i].displayName, f.Name)
	}
	c.files = append(c.files, f)
	c.calendars = append(c.calendars, f.Calendars...)
	c.report.Jobs += f.Len
}

func (c *offlineCheck) close() {
	for _, f := range c.files {
		f.Close()
	}
}

// fileOf returns the first file that defines a job, or nil.
func (c *offlineCheck) fileOf(id string) *Stream {
	for _, f := range c.files {
		if f.MayContain(id) {
			return f
		}
	}
	return nil
}

// checkJob finds the faults that an import would not report, and the references outside the files.
func (c *offlineCheck) checkJob(f *Stream, job *core.Job) {
	if _, err := health.SuccessWithin(job.Labels); err != nil {
		c.report.Errors.addf("%s: job %q: %v", f.displayName, job.ID, err)
	}
	if first := c.fileOf(job.ID); first != f {
		c.report.Errors.addf("%s: job %q: %s also defines this ID; rename one of the jobs", f.displayName, job.ID, first.displayName)
	}
	for _, id := range slices.Concat(job.Requires, joblinks.Downstream(job)) {
		if c.fileOf(id) == nil {
			c.addExternal(f, job, "the job "+id)
		}
	}
	for _, name := range job.DaysOff {
		if !slices.ContainsFunc(c.calendars, func(known core.Calendar) bool { return known.Name == name }) {
			c.calendars = append(c.calendars, core.Calendar{Name: name})
			c.addExternal(f, job, "the calendar "+name)
		}
	}
}

// addExternal reports the first reference to a target that no file defines.
func (c *offlineCheck) addExternal(f *Stream, job *core.Job, target string) {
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
	for _, err := range s.PutAll(ctx, nil, core.PutOptions{Calendars: c.calendars}) {
		if err != nil {
			return err
		}
	}
	links := joblinks.NewChecker(s)
	for _, f := range c.files {
		err := f.put(ctx, s, links, true, func(r *result) error {
			if r.invalidPayload != nil {
				c.report.Errors.addf("%s: job %q: %v", f.displayName, r.change.ID, r.invalidPayload)
			}
			switch rejection := r.rejection; {
			case cmdutil.IsType[*jobfile.Error](rejection): // names the file and the line
				c.report.Errors.add(rejection.Error())
			case rejection != nil:
				c.report.Errors.addf("%s: %v", f.displayName, rejection)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return c.checkJoins(ctx, links)
}

func (c *offlineCheck) checkJoins(ctx context.Context, links *joblinks.Checker) error {
	involved := links.Involved(ctx)
	for _, f := range c.files {
		if err := f.assumeStored(ctx, involved); err != nil {
			return err
		}
	}
	found := links.Check(ctx)
	alreadyReported := func(link joblinks.Broken) bool {
		f := c.fileOf(link.Upstream)
		return f == nil || f.notApplied[link.Upstream]
	}
	broken := joblinks.Findings{BrokenLinks: slices.DeleteFunc(found.BrokenLinks, alreadyReported), MissingValues: found.MissingValues}
	c.report.Errors.add(broken.Warnings()...)
	c.report.Warnings.add(joblinks.Findings{WideWindows: found.WideWindows}.Warnings()...)
	return ctx.Err()
}
