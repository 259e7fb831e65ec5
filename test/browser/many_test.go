package browser

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

const (
	manyJobs    = 10_000
	manyPods    = 200
	maxNodes    = 6000      // maximum number of elements on a page
	maxResponse = 300 << 10 // maximum response size in bytes, before a reverse proxy compresses it
)

// fakePods opens sessions that imitate many more pods, each with a copy of the real pod's info.
// That many real pods would overload a small machine.
func fakePods(t *testing.T, store core.Store) {
	t.Helper()
	awaitFirstPod(t, store)
	ctx := t.Context()
	sessions := make([]core.Session, manyPods-1)
	info, err := firstPodInfo(ctx, store)
	if err != nil {
		t.Fatal(err)
	}
	for i := range sessions {
		sessions[i], err = store.OpenSession(ctx, core.Session{ID: fmt.Sprintf("s%03d", i), Pod: fmt.Sprintf("pod-%03d", i), TTL: 10 * time.Minute, Info: info})
		if err != nil {
			t.Fatal(err)
		}
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for tick := time.NewTicker(time.Second); ; {
			select {
			case <-ctx.Done():
				tick.Stop()
				return
			case <-tick.C:
			}
			if err := renewAll(ctx, store, sessions); err != nil && ctx.Err() == nil {
				t.Error(err)
				return
			}
		}
	}()
	t.Cleanup(func() { <-ended })
}

// renewAll renews the sessions with the real pod's current info.
func renewAll(ctx context.Context, store core.Store, sessions []core.Session) error {
	info, err := firstPodInfo(ctx, store)
	if err != nil {
		return err
	}
	for i := range sessions {
		sessions[i].Info = info
		if sessions[i], err = store.RenewSession(ctx, sessions[i]); err != nil {
			return err
		}
	}
	return nil
}

// firstPodInfo returns the info in the session of the pod that startPod runs.
func firstPodInfo(ctx context.Context, store core.Store) ([]byte, error) {
	all, err := store.Sessions(ctx)
	if err != nil {
		return nil, err
	}
	for i := range all {
		if all[i].Pod == "p" && len(all[i].Info) > 0 {
			return all[i].Info, nil
		}
	}
	return nil, errors.New("the pod has no session")
}

func awaitFirstPod(t *testing.T, store core.Store) {
	t.Helper()
	waitfor.Success(t, "the first pod has a session", func() error {
		_, err := firstPodInfo(t.Context(), store)
		return err
	})
}

// TestRelease_ManyJobsAndPods checks that lists, search and paging work with 10,000 jobs and 200 pods, and
// that page sizes stay bounded.
func TestRelease_ManyJobsAndPods(t *testing.T) {
	t.Parallel()
	store := memory.New()
	v := visit(t, store, web.Options{})
	fakePods(t, store)
	jobs := make([]core.Job, manyJobs)
	for i := range jobs {
		jobs[i] = hourly(fmt.Sprintf("team-%d/job-%04d", i%10, i), "work")
	}
	v.put(jobs...)
	v.do("now", desktop(), navigate(v.base+"#/"), see("10,000 jobs on"), see("200 pods, "))
	v.bounded("now")
	v.do("the list", navigate(v.base+"#/jobs"), see("10,000 jobs"), see("Show more (9,900 left)"))
	v.bounded("the list")
	v.do("its next page", click("[data-do=more]"), see("Show more (9,800 left)"), wait(`document.querySelectorAll("a.row").length === 200`))
	v.do("a filter", typeIn("#q", "job-77"), see("100 jobs"), typeIn("#q", "team-7/job-7777"), see("1 job"))
	v.do("a search", navigate(v.base+"#/day"), see("Current time"), click("#search"), chromedp.KeyEvent("job-4242"), firstResult("team-2/job-4242"))
	v.bounded("day")
	v.do("a job", click("#found li"), see("Definition"), see("team-2/job-4242"), loaded())
	v.bounded("a job")
	v.checkScriptErrors()
}

// bounded fails the test if the page has too many elements or an API response is too large.
func (v *visitor) bounded(name string) {
	v.t.Helper()
	v.shot("many-" + name)
	if n := evaluate[int](v, `document.querySelectorAll("*").length`); n > maxNodes {
		v.t.Errorf("%s has %d elements", name, n)
	}
	size := evaluate[int](v, `Promise.all(["overview", "jobs", "day", "pods"].map(u => fetch("api/v1/" + u).then(r => r.text()))).then(all => Math.max(...all.map(t => t.length)))`)
	if size > maxResponse {
		v.t.Errorf("%s: a response has %d bytes", name, size)
	}
}
