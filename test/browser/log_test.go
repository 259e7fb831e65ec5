package browser

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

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
	v, wait := visitRuns(t, runs, func(out io.Writer) {
		for i := range lines {
			fmt.Fprintf(out, "<b>row</b> %06d %031d\n", i+1, 0)
		}
	})
	wait()
	return v
}

// visitRuns starts a browser, and runs of the job team/export that call write. The function wait
// returns when all runs have been archived.
func visitRuns(t *testing.T, runs int, write func(io.Writer)) (v *visitor, wait func()) {
	t.Helper()
	return visitWatchedRuns(t, runs, new(watchedArchive), func(out io.Writer) error {
		write(out)
		return nil
	})
}

// A watchedArchive counts the requests for lines, and can pretend that a log has not been uploaded.
type watchedArchive struct {
	archive.Reader

	pending       atomic.Bool
	reads, probes atomic.Int64 // a probe starts beyond the end of the log
}

func (a *watchedArchive) Lines(ctx context.Context, q archive.LinesQuery) (archive.LinesPage, error) {
	if a.pending.Load() {
		return archive.LinesPage{}, archive.ErrNoLog
	}
	if q.From == math.MaxInt32 {
		a.probes.Add(1)
	} else {
		a.reads.Add(1)
	}
	return a.Reader.Lines(ctx, q)
}

// visitWatchedRuns is like visitRuns, but the dashboard reads through watched, and a run can fail.
func visitWatchedRuns(t *testing.T, runs int, watched *watchedArchive, write func(io.Writer) error) (v *visitor, wait func()) {
	t.Helper()
	store := memory.New()
	watched.Reader = archive.NewFinder(store, nil)
	v = visit(t, store, web.Options{Archive: watched})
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
	t.Cleanup(stop)
	var left atomic.Int64
	left.Store(int64(runs))
	s.Handle("print", func(ctx context.Context, run core.Run) error {
		result := write(run.Output())
		if left.Add(-1) == 0 {
			stop()
			return result
		}
		_, err := s.RunNow(ctx, run.Job)
		return err
	})
	job := core.Job{ID: "team/export", Handler: "print", Schedule: core.Manual(), Queue: "big", Overlap: core.OverlapQueue}
	v.put(job)
	w.Start(ctx, s, store)
	if _, err := s.RunNow(ctx, job.ID); err != nil {
		t.Fatal(err)
	}
	var pod sync.WaitGroup
	pod.Go(func() {
		if err := errors.Join(s.Run(ctx), w.Close(context.WithoutCancel(ctx))); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(pod.Wait)
	return v, pod.Wait
}

// TestRelease_ArchivedRunsHavePages follows the link to the next page, and then the browser's Back button.
func TestRelease_ArchivedRunsHavePages(t *testing.T) {
	t.Parallel()
	v := visitArchive(t, 57, 1)
	rows := func(n int) step { return wait(fmt.Sprintf(`document.querySelectorAll(".needs li").length === %d`, n)) }
	v.do("the first page", desktop(), navigate(v.base+"#/history/team~export"), rows(50))
	v.do("the second page", click(`a[href*="after="]`), rows(7))
	evaluate[bool](v, `history.back(); true`)
	v.do("the first page again", rows(50))
	v.checkScriptErrors()
}

// TestRelease_LogPage pages through a 5 MB log, goes to a line, searches the log and downloads it.
func TestRelease_LogPage(t *testing.T) {
	t.Parallel()
	v := visitArchive(t, 1, 100_000)
	v.do("the tail", desktop(), navigate(v.base+"#/jobs/team~export"), see("last 16 KiB of 5.0 MB"), click(`a[href^="#/log/"]`))
	v.do("the first page", see("100,000 lines, 5.0 MB"), see("<b>row</b> 000200"), click(`a.button[href$="line=201"]`), see("row</b> 000400"))
	v.do("go to a line", typeIn("#line", "1200"), click("#jump button"), wait(`document.querySelector(".log [aria-current]")?.textContent.startsWith("1200<b>row</b> 001200")`))
	v.shot("log")
	v.do("search", typeIn("#seek [name=q]", "ROW</b> 07777"), click("#seek button"), see("077779"), wait(`document.querySelectorAll(".log mark").length === 10`))
	if size := evaluate[int](v, `fetch(document.querySelector("a[download]").href).then(r => r.text()).then(text => text.length)`); size != 5_000_000 {
		t.Errorf("the download has %d bytes", size)
	}
	v.do("the archived runs", click("h1 a"), click(`a[href^="#/history/"]`), see("Run history of team/export"), click(`.needs a[href^="#/log/"]`), see("100,000 lines"))
	v.checkScriptErrors()
}

// colorfulOutput writes 5 MB with an error behind a progress bar, and ends with 256 colors.
func colorfulOutput(out io.Writer) {
	rows := func(from, to int) {
		for i := from; i < to; i++ {
			fmt.Fprintf(out, "\x1b[2m12:00:00\x1b[0m \x1b[32mINFO\x1b[0m copied segment %06d of the index\n", i)
		}
	}
	rows(1, 30_001)
	for i := range 25_000 {
		fmt.Fprintf(out, "\rupload \x1b[36m[%-50s]\x1b[0m %d%%", strings.Repeat("#", i/500), i/250)
	}
	fmt.Fprint(out, "\r\x1b[K\x1b[1;31mERROR\x1b[0m: <i>disk</i> quota exceeded\n")
	rows(30_002, 55_000)
	fmt.Fprintln(out, strings.Repeat(`{"id":1234},`, 1000)+"error: far into a long line")
	rows(55_001, 55_100)
	for i := range 256 {
		fmt.Fprintf(out, "\x1b[38;5;%dm%3d\x1b[48;5;%dm%3d\x1b[0m ", i, i, (i*7)%256, i)
	}
	fmt.Fprint(out, "\n\x1b]0;title\a\x1b[7mthe end\x1b[0m\n")
}

// lowestContrast is a script that returns the lowest WCAG contrast ratio of colored output.
const lowestContrast = `{
	const canvas = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
	const luminance = color => {
		canvas.fillStyle = color;
		canvas.fillRect(0, 0, 1, 1);
		const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map(n => ((n / 255 + .055) / 1.055) ** 2.4);
		return .2126 * r + .7152 * g + .0722 * b + .05;
	};
	Math.min(...[...document.querySelectorAll(".t-color")].map(e => {
		const ratio = luminance(getComputedStyle(e).color) / luminance(getComputedStyle(e.closest(".t-background, pre")).backgroundColor);
		return Math.max(ratio, 1 / ratio);
	}));
}`

// TestRelease_LogSearchFindsColoredError finds an error behind a progress bar, on a desktop and on a phone.
func TestRelease_LogSearchFindsColoredError(t *testing.T) {
	t.Parallel()
	v, archived := visitRuns(t, 1, colorfulOutput)
	archived()
	inView := func(selector string) step {
		return wait(fmt.Sprintf(`[document.querySelector(%q)?.getBoundingClientRect()].every(r => r?.top > 0 && r.bottom < innerHeight)`, selector))
	}
	for _, screen := range []struct {
		name        string
		size, theme step
	}{{"desktop", desktop(), light}, {"phone", chromedp.EmulateViewport(390, 844), dark}} {
		v.do("the tail", screen.size, screen.theme, navigate(v.base+"#/jobs/team~export"), see("the end"),
			wait(`document.styleSheets.length > 1 && !document.body.innerText.includes("\x1b")`))
		if ratio := evaluate[float64](v, lowestContrast); ratio < 4.5 {
			t.Errorf("%s: the lowest contrast is %.2f", screen.name, ratio)
		}
		v.do("the log", click(`a[href^="#/log/"]`), see("segment 000200"))
		v.shot("log-first-" + screen.name)
		v.do("search", typeIn("#seek input", "error:"), click("#seek button"), see("2 matching lines"), inView(".log mark"),
			see("ERROR: <i>disk</i> quota exceeded"), see("segment 029999"), see("error: far into a long line"),
			wait(`document.documentElement.scrollWidth <= innerWidth`))
		v.shot("log-search-" + screen.name)
		v.do("the match in the log", click(`.log [data-k="30001"] a`), inView(".log [aria-current] .t-color.t-bold"), see("segment 029990"))
		v.shot("log-line-" + screen.name)
		v.do("the last page", click(`#jump a[href*=selected]`), see("the end"), inView(".log [aria-current]"))
		v.shot("log-last-" + screen.name)
	}
	v.checkScriptErrors()
}

// TestRelease_LogPageFollows checks that new lines appear without disturbing a reader who has scrolled up and
// typed a search.
func TestRelease_LogPageFollows(t *testing.T) {
	t.Parallel()
	parts := make(chan string, 1)
	v, _ := visitRuns(t, 1, func(out io.Writer) {
		for part := range parts {
			fmt.Fprint(out, part)
		}
	})
	end := sync.OnceFunc(func() { close(parts) })
	defer end()
	atEnd := wait(`scrollY > 0 && innerHeight + scrollY >= document.documentElement.scrollHeight - 1`)
	parts <- strings.Repeat("early\n", 300) + "progress 10%"
	v.do("open the log", chromedp.EmulateViewport(390, 844), navigate(v.base+"#/log/team~export"), see("progress 10%"), see("Still running"), atEnd)
	parts <- "\rprogress 99%\n" + strings.Repeat("more\n", 50) + "second\n"
	v.do("follow", see("second"), atEnd, wait(`document.body.innerText.match(/progress.*/g).join() === "progress 99%"`))
	v.shot("log-follow")
	v.do("stop", click("#follow"), wait(`document.getElementById("follow").textContent === "Follow"`))
	v.do("resume", click("#follow"), see("Stop"), typeIn("#seek input", "half typed"), wait(`document.activeElement.blur(), scrollTo(0, 500), true`))
	parts <- "third\n"
	end()
	v.do("the end", see("third"), wait(`!document.getElementById("follow")`))
	if got := evaluate[string](v, `[Math.abs(scrollY - 500) < 60, document.querySelector("#seek input").value].join()`); got != "true,half typed" {
		t.Errorf("the scroll position and the search are %q", got)
	}
	v.checkScriptErrors()
}

// TestRelease_FirstPageOfARunningLogLearnsOfItsEnd also checks that a poll reads no lines that the page does
// not need.
func TestRelease_FirstPageOfARunningLogLearnsOfItsEnd(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	end := sync.OnceFunc(func() { close(ended) })
	defer end()
	var watched watchedArchive
	v, _ := visitWatchedRuns(t, 1, &watched, func(out io.Writer) error {
		fmt.Fprint(out, strings.Repeat("early\n", 300))
		<-ended
		fmt.Fprintln(out, "last")
		return nil
	})
	v.do("the end of the log", desktop(), navigate(v.base+"#/log/team~export"), see("300 lines"), see("Still running"), see("Stop"))
	reads := watched.reads.Load()
	waitfor.Condition(t, "a poll", func() bool { return watched.probes.Load() > 0 })
	v.do("the first page", click(`#jump a[href$="line=1"]`), wait(`!!document.querySelector('.log [data-k="1"]')`))
	end()
	v.do("the run ends", see("301 lines"), wait(`!/Still running|incomplete/.test(document.body.innerText)`))
	if got := watched.reads.Load() - reads; got != 1 {
		t.Errorf("the page read lines %d times, want only once for the first page", got)
	}
	v.checkScriptErrors()
}

// TestRelease_LogPageWaitsForTheUpload opens the log of a run that has ended before its output is archived.
func TestRelease_LogPageWaitsForTheUpload(t *testing.T) {
	t.Parallel()
	var watched watchedArchive
	watched.pending.Store(true)
	v, archived := visitWatchedRuns(t, 1, &watched, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, "short run")
		return err
	})
	archived()
	v.do("too early", desktop(), navigate(v.base+"#/jobs/team~export"), click(`a[href^="#/history/"]`), click(`.needs a[href^="#/log/"]`), see("Checking again"))
	watched.pending.Store(false)
	v.do("the log", see("short run"), see("1 line"))
	v.checkScriptErrors()
}

const coloredError = "10%\r\x1b[31mdisk\x1b[0m full"

// TestRelease_ColoredErrorsInLists shows an error with escape sequences in the run history and in a list of
// tasks, whose JSON keeps the original text.
func TestRelease_ColoredErrorsInLists(t *testing.T) {
	t.Parallel()
	v, archived := visitWatchedRuns(t, 1, new(watchedArchive), func(io.Writer) error { return errors.New(coloredError) })
	archived()
	colored := wait(`document.querySelector("li .t-color")?.parentElement.textContent === "disk full"`)
	v.do("the history", desktop(), navigate(v.base+"#/history/team~export"), colored)

	task := core.Task{Handler: "colored", Retry: core.Retry{Max: 1, Delay: time.Hour}}
	if _, err := v.s.EnqueueAll(t.Context(), []core.Task{task}); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"jobs/team~export/archived-runs", "tasks?handler=colored"} {
		v.do(path, wait(fmt.Sprintf(`fetch("api/v1/%s").then(r => r.json()).then(list => window.first = (list.runs || list.tasks)[0]), window.first?.error === %q`, path, coloredError)),
			wait(`window.first = null, true`))
	}
	v.do("the tasks", navigate(v.base+"#/tasks?state=retrying&handler=colored"), see("tasks of colored"), colored)
	v.checkScriptErrors()
}
