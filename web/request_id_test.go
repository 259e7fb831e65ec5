package web

import (
	"context"
	"iter"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestPercentEncodedIDsWithAScope(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Trust: nobody})
		token := b.as("web", admintype.RoleEditor, admintype.Grant{Prefixes: []string{"web/", "web-"}})
		for _, own := range []string{"web/mail-1", "web-1"} {
			b.enqueue(1, core.Task{Handler: "bad", ID: own, AtMostOnce: true})
			id := strings.ReplaceAll(url.QueryEscape("bad~"+own), "~", "%7E")
			b.want(200, "no luck", "GET", "tasks/"+id+"/outcome", "", token...)
			b.want(200, "no luck", "GET", "runs/"+id, "", token...)
			b.want(204, "", "DELETE", "jobs/"+id, "", token...)
			b.want(404, "bad~"+own, "GET", "jobs/"+id+"0", "", token...)
		}
		b.enqueue(1, core.Task{Handler: "bad", ID: "other"})
		b.want(403, "", "GET", "jobs/bad~other", "", token...)
		b.want(403, "", "GET", "jobs/bad~missing", "", token...)

		b.put(hourly("web/job", "work"))
		for _, body := range []string{"", `{"payload": 1}`} {
			run := b.read("POST", "/api/v1/jobs/web%2Fjob/runs", body, token...)["run"].(string)
			advanceTime(2 * time.Second)
			b.want(200, "done with", "GET", "runs/"+url.QueryEscape(run)+"/output", "", token...)
		}
	})
}

func TestSegmentThatNamesAJobAndATask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.enqueue(1, core.Task{Handler: "work", ID: "1", At: time.Now().Add(time.Hour)})
		b.want(404, "work/1", "DELETE", "jobs/work~1", "")
		tag := b.want(200, `"id":"work~1"`, "GET", "jobs/work~1", "").Get("ETag")
		const definition = `{"handler": "work", "schedule": "at 2001-01-01T00:00:00Z"}`
		b.want(200, `"id":"work~1"`, "PUT", "jobs/work~1", definition, "If-Match", tag)
		b.want(201, `"id":"work/1"`, "PUT", "jobs/work~1", definition)
		b.want(200, `"id":"work/1"`, "GET", "jobs/work~1", "")
		b.want(200, `"id":"work~1"`, "GET", "jobs/work,1", "")
		b.want(204, "", "DELETE", "tasks/work~1", "")
		b.want(200, `"id":"work/1"`, "GET", "jobs/work%2F1", "")
	})
}

// An archiveOf has one outcome of each of its jobs.
type archiveOf struct {
	archive.Reader

	jobs map[string]bool
}

func (archiveOf) Missing(context.Context, archive.OutcomeQuery) ([]string, error) { return nil, nil }

func (a archiveOf) Outcomes(_ context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		if a.jobs[q.Job] {
			yield(core.Outcome{Job: q.Job, Kind: core.Succeeded}, nil)
		}
	}
}

func TestIDOfAnExpiredTask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Archive: archiveOf{jobs: map[string]bool{"work~1": true, "work~2": true, "work/2": true}}})
		b.want(200, `"job":"work~1"`, "GET", "jobs/work~1/archived-runs", "")
		b.want(200, `"job":"work/2"`, "GET", "jobs/work~2/archived-runs", "")
	})
}
