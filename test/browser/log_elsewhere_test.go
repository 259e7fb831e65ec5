package browser

import (
	"context"
	"fmt"
	"io"
	"iter"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// A farArchive reports that every log is on other machines.
type farArchive struct {
	archive.Reader

	err atomic.Pointer[archive.ElsewhereError]
}

func (a *farArchive) Lines(context.Context, archive.LinesQuery) (archive.LinesPage, error) {
	return archive.LinesPage{}, a.err.Load()
}

func (*farArchive) Outcomes(context.Context, archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return func(func(core.Outcome, error) bool) {}
}

func TestRelease_LogPageLinksToAnotherMachine(t *testing.T) {
	t.Parallel()
	other, archived := visitRuns(t, 1, func(out io.Writer) { fmt.Fprintln(out, "the whole log") })
	archived()
	const command = "belfry job logs --full --run 2026-01-02T03:00:00Z --attempt 1 team/export"
	hosts := []archive.LogHost{{Name: "db-7", URL: other.base + "#/log/team~export?attempt=1"}, {Name: "db-8"}}
	var far farArchive
	v := visit(t, memory.New(), web.Options{Archive: &far})

	far.err.Store(&archive.ElsewhereError{Hosts: hosts, Command: command})
	v.do("several machines", chromedp.EmulateViewport(390, 844), navigate(v.base+"#/log/team~export"), see("may be on db-7 or db-8"), see(command), see("--http-url"))
	v.shot("log-elsewhere-phone")

	far.err.Store(&archive.ElsewhereError{Hosts: hosts[:1], Certain: true, Command: command})
	v.do("one machine", desktop(), navigate(v.base+"#/log/team~export?q=whole"), see("This log is on db-7"))
	v.shot("log-elsewhere")
	v.checkScriptErrors()
	link := evaluate[string](v, `document.querySelector(".elsewhere a").href`)
	other.do("the link keeps the search", navigate(link), see("1 matching line"))
}
