package browser

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

// visitArchive archives the given number of runs of the job team/export, and starts a browser. Each
// run prints the given number of lines of 50 bytes.
func visitArchive(t *testing.T, runs, lines int) *visitor {
	t.Helper()
	store := memory.New()
	v := visit(t, store, web.Options{Archive: archive.NewFinder(store, nil)})
	a, err := archive.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	w, opts := archive.NewWriter(a, nil), core.Options{Name: "archiving", Queues: []string{"big"}, SessionTTL: waitfor.Limit, OnEvent: func(core.Event) {}}
	w.Attach(&opts)
	s, err := core.New(store, &opts)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var left atomic.Int64
	left.Store(int64(runs))
	s.Handle("print", func(ctx context.Context, run core.Run) error {
		for i := range lines {
			fmt.Fprintf(run.Output(), "<b>row</b> %06d %031d\n", i+1, 0)
		}
		if left.Add(-1) == 0 {
			stop()
			return nil
		}
		_, err := s.RunNow(ctx, run.Job)
		return err
	})
	job := core.Job{ID: "team/export", Handler: "print", Schedule: core.Manual(), Queue: "big", Overlap: core.OverlapQueue}
	v.put(job)
	w.Start(ctx, s, store)
	_, err = s.RunNow(ctx, job.ID)
	if err = errors.Join(err, s.Run(ctx), w.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	return v
}

// TestArchivedRunsHavePages follows the link to the next page, and then the browser's Back button.
func TestArchivedRunsHavePages(t *testing.T) {
	t.Parallel()
	v := visitArchive(t, 57, 1)
	rows := func(n int) step { return wait(fmt.Sprintf(`document.querySelectorAll(".needs li").length === %d`, n)) }
	v.do("the first page", desktop(), navigate(v.base+"#/history/team~export"), rows(50))
	v.do("the second page", click(`a[href*="after="]`), rows(7))
	evaluate[bool](v, `history.back(); true`)
	v.do("the first page again", rows(50))
	v.checkScriptErrors()
}

// TestLogPage pages through a 5 MB log, goes to a line, searches the log and downloads it.
func TestLogPage(t *testing.T) {
	t.Parallel()
	v := visitArchive(t, 1, 100_000)
	v.do("the tail", desktop(), navigate(v.base+"#/jobs/team~export"), see("last 16 KiB of 5.0 MB"), click(`a[href^="#/log/"]`))
	v.do("the first page", see("100,000 lines, 5.0 MB"), see("<b>row</b> 000200"), click(`a.button[href$="line=201"]`), see("row</b> 000400"))
	v.do("go to a line", typeIn("#seek [name=line]", "1200"), click("#seek button"), wait(`document.querySelector(".log div")?.textContent.startsWith("1200<b>row</b> 001200")`))
	v.shot("log")
	v.do("search", typeIn("#seek [name=q]", "ROW</b> 07777"), click("#seek button"), see("077779"), wait(`document.querySelectorAll(".log div").length === 10`))
	if size := evaluate[int](v, `fetch(document.querySelector("a[download]").href).then(r => r.text()).then(text => text.length)`); size != 5_000_000 {
		t.Errorf("the download has %d bytes", size)
	}
	v.do("the archived runs", click("h1 a"), click(`a[href^="#/history/"]`), see("Archived runs of team/export"), click(`.needs a[href^="#/log/"]`), see("100,000 lines"))
	v.checkScriptErrors()
}
