package browser

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// A oneRunArchive has a single outcome.
type oneRunArchive struct {
	archive.Reader

	outcome core.Outcome
}

func (oneRunArchive) Missing(context.Context, archive.OutcomeQuery) ([]string, error) {
	return nil, nil
}

func (a oneRunArchive) Outcomes(_ context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		if ended := a.outcome.Ended; !ended.Before(q.Since) && (q.Until.IsZero() || ended.Before(q.Until)) {
			yield(a.outcome, nil)
		}
	}
}

func TestRelease_JobPageExplainsAnArchivedRun(t *testing.T) {
	t.Parallel()
	fire := time.Now().UTC().Add(-48 * time.Hour).Truncate(time.Hour)
	v := newVisitor(t, web.Options{Archive: oneRunArchive{outcome: core.Outcome{
		Trigger: core.Trigger{Job: "backup", Fire: fire}, Kind: core.Failed, Pod: "old-pod", Attempt: 1,
		Started: fire, Ended: fire.Add(time.Second), Error: "the disk was full", Output: "copied half of it",
	}}})
	v.put(core.Job{ID: "backup", Handler: "work", Schedule: core.Every(time.Hour).From(fire)})
	v.do("open the run", desktop(), navigate(v.base+"#/jobs/backup?fire="+fire.Format(time.RFC3339)), see("the disk was full"), see("copied half of it"), see("on old-pod"))
	v.shot("archived-run")
	v.checkScriptErrors()
}
