// Package browser tests the dashboard of a running pod in a real browser.
package browser

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

// A visitor drives a pod's dashboard in a real browser.
type visitor struct {
	t    *testing.T
	s    *core.Scheduler
	ctx  context.Context //nolint:containedctx // chromedp stores the browser in the context
	base string

	mu             sync.Mutex
	errors         []string // script errors and Content-Security-Policy violations
	failedRequests []string // often expected, so they are only logged
}

// startPod runs a pod on store until the test ends. Its handlers are work (succeeds), bad (fails),
// long (runs until cancelled or the test ends), later (snoozes), flaky (fails once) and colored
// (fails with coloredError).
func startPod(t *testing.T, store core.Store) *core.Scheduler {
	t.Helper()
	s, err := core.New(store, &core.Options{Name: "p", SessionTTL: waitfor.Limit, OnEvent: func(core.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("work", func(_ context.Context, run core.Run) error {
		_, err := io.WriteString(run.Output(), "done with "+string(run.Payload.Bytes()))
		return err
	})
	var tried atomic.Bool
	s.Handle("flaky", func(_ context.Context, run core.Run) error {
		if !tried.Swap(true) {
			return errors.New("no luck yet")
		}
		_, err := io.WriteString(run.Output(), "luck at last")
		return err
	})
	s.Handle("long", func(ctx context.Context, run core.Run) error {
		slog.New(slog.NewTextHandler(run.Output(), nil)).InfoContext(ctx, "copied <b>half</b> of it")
		select {
		case <-ctx.Done():
		case <-t.Context().Done():
		}
		return context.Cause(ctx)
	})
	s.Handle("later", func(context.Context, core.Run) error { return core.Snooze(time.Hour) })
	s.Handle("bad", func(context.Context, core.Run) error { return errors.New("no luck") })
	s.Handle("colored", func(context.Context, core.Run) error { return errors.New(coloredError) })
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := errors.Join(<-ended, store.Close()); err != nil {
			t.Error(err)
		}
	})
	return s
}

// hourly returns a job whose first fire time is long after the test has ended.
func hourly(id, handler string) core.Job {
	first := time.Now().Add(50 * time.Minute).Truncate(time.Minute)
	return core.Job{ID: id, Handler: handler, Schedule: core.Every(time.Hour).From(first)}
}

// distantHour returns the hour of the day, in a zone, that is furthest from now. A cron job at that
// hour does not fire during the test.
func distantHour(zone *time.Location) int { return time.Now().Add(12 * time.Hour).In(zone).Hour() }

func (v *visitor) put(jobs ...core.Job) {
	v.t.Helper()
	if err := v.s.Put(v.t.Context(), jobs...); err != nil {
		v.t.Fatal(err)
	}
}

func newVisitor(t *testing.T, opts web.Options) *visitor {
	t.Helper()
	return visit(t, memory.New(), opts)
}

// visit starts a pod on store and opens a browser window. It closes the store when the test ends.
func visit(t *testing.T, store core.Store, opts web.Options) *visitor {
	t.Helper()
	return visitBehind(t, store, opts, func(h http.Handler) http.Handler { return h })
}

// nobody is a value for web.Options.Trust. Without it or a shared token, a visitor is trusted.
func nobody(*http.Request) bool { return false }

// visitBehind is like visit, but serves the dashboard through a middleware.
func visitBehind(t *testing.T, store core.Store, opts web.Options, middleware func(http.Handler) http.Handler) *visitor {
	t.Helper()
	findBrowser(t)
	v := &visitor{t: t, s: startPod(t, store)}
	opts.Logger = slog.New(slog.DiscardHandler)
	if opts.Trust == nil && opts.Token == "" && opts.ReadToken == "" {
		opts.Trust = func(*http.Request) bool { return true }
	}
	streams, stop := context.WithCancel(t.Context())
	server := httptest.NewUnstartedServer(middleware(http.StripPrefix("/belfry", web.Handler(v.s, &opts))))
	server.Config.BaseContext = func(net.Listener) context.Context { return streams }
	server.Start()
	t.Cleanup(func() { stop(); server.Close() })
	v.base = server.URL + "/belfry/"
	v.ctx = newWindow(t)
	v.do("prepare the window", addPageScript, emulateFocus)
	err := chromedp.Listen(v.ctx, func(ev any) {
		v.mu.Lock()
		defer v.mu.Unlock()
		switch ev := ev.(type) {
		case *runtime.EventExceptionThrown:
			d := ev.ExceptionDetails
			v.errors = append(v.errors, d.Text)
			if d.Exception != nil {
				v.errors = append(v.errors, d.Exception.Description)
			}
		case *log.EventEntryAdded:
			switch {
			case string(ev.Entry.Level) != "error":
			case string(ev.Entry.Source) == "network":
				v.failedRequests = append(v.failedRequests, ev.Entry.URL+": "+ev.Entry.Text)
			default:
				v.errors = append(v.errors, ev.Entry.Text)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// do runs browser steps and fails the test on an error. Steps wait for page content and never sleep.
func (v *visitor) do(what string, steps ...step) {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, waitfor.Limit)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		last, stop := context.WithTimeout(v.ctx, waitfor.Limit)
		defer stop()
		v.shot("failed")
		v.checkScriptErrors()
		text, _ := chromedp.Run(last, chromedp.Evaluate[string](`document.body.innerText`)) // the page may not exist
		v.t.Fatalf("%s: %v; the page has:\n%s", what, err, text)
	}
}

// evaluate evaluates a JavaScript expression on the page.
func evaluate[T any](v *visitor, expression string) T {
	v.t.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, waitfor.Limit)
	defer cancel()
	result, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		v.t.Fatalf("%s: %v", expression, err)
	}
	return result
}

// shot saves a screenshot if BELFRY_SHOTS is set to a directory.
func (v *visitor) shot(name string) {
	dir := os.Getenv("BELFRY_SHOTS")
	if dir == "" {
		return
	}
	png, err := chromedp.Run(v.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name+".png"), png, 0o600)
	}
	if err != nil {
		v.t.Error(err)
	}
}

// TestDashboard adds a job, edits it concurrently with another client, and then runs, pauses,
// resumes and skips it.
func TestDashboard(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("the first page", desktop(), navigate(v.base), see("No jobs yet"), click(`a.button.main`))
	const evil = `<img src=x onerror=alert(1)>`
	hour := distantHour(time.FixedZone("Asia/Seoul", 9*60*60))
	v.do("add a job",
		see("New job"), typeIn("#f-id", "team/backup"), typeIn("#f-schedule", fmt.Sprintf("0 %d * * MON-FRI", hour)), typeIn("#f-zone", "Asia/Seoul"),
		see(fmt.Sprintf("At %02d:00, Monday to Friday", hour)), typeIn("#f-handler", "work"), typeIn("#f-payload", fmt.Sprintf(`{"x": %q}`, evil)))
	v.shot("new")
	v.do("save it", click("form.edit .main"), see("Added team/backup"), see("Next run"), see(evil))
	v.do("edit it", click(`[href^="#/edit"]`), see("Edit team/backup"))
	if err := v.s.Edit(t.Context(), "team/backup", func(j *core.Job) error { j.Timeout = 7 * time.Minute; return nil }); err != nil {
		t.Fatal(err)
	}
	v.do("conflict with another client's change", typeIn("#f-payload", `{"y": 1}`), click("form.edit .main"), see("omeone else changed this job after you opened it: timeout"))
	v.do("replace it", click("form.edit .main"), see("Saved team/backup"))
	v.do("run it", click(`.head [data-do=run]`), see("Run team/backup now?"), click("dialog .main"), see("Explanation"), see(`done with {"y":1}`), see("requested manually"), closed)
	v.shot("job")
	v.do("pause it", click(`.head [data-do=pause]`), typeIn("dialog [name=reason]", "disk "+evil), click("dialog .main"), see("disk "+evil), closed)
	v.do("resume it", click(`.head [data-do=resume]`), see("Next run"))
	v.do("skip the next one", click(`.state [data-do=skip]`), typeIn("dialog [name=reason]", "maintenance"), click("dialog .main"), see("team/backup will skip"), closed)
	v.checkScriptErrors()
}

// TestDashboardShowsLiveOutput checks that the job page shows a run's output while it runs, and
// afterwards shows who cancelled the run.
func TestDashboardShowsLiveOutput(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{User: func(*http.Request) (string, bool) { return "ann", true }})
	v.put(hourly("copy", "long"))
	v.do("run it", desktop(), navigate(v.base+"#/jobs/copy"), see("Definition"), click(`.head [data-do=run]`), see("Run copy now?"), click("dialog .main"), closed)
	v.do("watch the output", see("Output so far"), see("copied <b>half</b> of it"))
	v.shot("live")
	v.do("cancel it", click(`[data-do=cancel]`), see("Cancel the run of copy?"), click("dialog .main"), closed, see("Run cancelled by ann"))
	v.checkScriptErrors()
}

// TestRelease_DashboardKeyboardShortcuts operates the dashboard without a mouse.
func TestRelease_DashboardKeyboardShortcuts(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.put(hourly("mail/digest", "work"), hourly("mail/bounces", "bad"))
	v.do("find a job", desktop(), navigate(v.base+"#/"), see("2 jobs on 1 pod"), chromedp.KeyEvent("/"), chromedp.KeyEvent("boun"),
		firstResult("mail/bounces"), see("every hour"), chromedp.KeyEvent(kb.Enter), see("Definition"))
	v.do("run it", chromedp.KeyEvent("r"), see("Run mail/bounces now?"), chromedp.KeyEvent(kb.Enter), see("no luck"), closed)
	v.do("pause it", chromedp.KeyEvent("p"), see("Pause mail/bounces"), chromedp.KeyEvent("why not"), chromedp.KeyEvent(kb.Enter), see("why not"), closed)
	v.do("read the keys", chromedp.KeyEvent("?"), see("next job or fire time"), chromedp.KeyEvent(kb.Escape), closed)
	v.checkScriptErrors()
}

// TestDashboardAsksForTheToken checks the sign-in dialog, and that a read-only user sees no action
// buttons.
func TestDashboardAsksForTheToken(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Token: "a-long-token", ReadToken: "a-token-to-read"})
	v.put(hourly("a", "work"))
	v.do("come without a token", desktop(), navigate(v.base+"#/jobs/a"), see("Sign in"))
	v.do("guess", typeIn("dialog [name=token]", "x"), click("dialog .main"), see("The token is unknown or has been revoked"))
	v.do("read", typeIn("dialog [name=token]", "a-token-to-read"), click("dialog .main"), see("Definition"), see("read only"))
	if evaluate[bool](v, `!!document.querySelector("[data-do=run], [href^='#/edit']")`) {
		t.Error("a read-only user sees action buttons")
	}
	v.checkScriptErrors()
}

func TestRelease_SignInLink(t *testing.T) {
	v := newVisitor(t, web.Options{Token: "a-long-token"})
	v.put(hourly("a", "work"))
	// The page replaces its address without an event, for which navigate would wait.
	follow := func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		_, err := chromedp.Navigate(v.base+"#token=a-long-token")(ctx, t)
		return chromedp.Void{}, err
	}
	v.do("follow the link", desktop(), follow, signedInAs("Shared tokenSign out"))
	if address := evaluate[string](v, "location.href"); address != v.base+"#/" {
		t.Errorf("the address is %s", address)
	}
	v.checkScriptErrors()
}

// checkScriptErrors fails the test if the browser has reported any errors, and logs the failed requests.
func (v *visitor) checkScriptErrors() {
	v.t.Helper()
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, e := range v.errors {
		v.t.Errorf("browser error: %s", e)
	}
	for _, request := range v.failedRequests {
		v.t.Log(request)
	}
}
