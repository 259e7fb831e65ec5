package browser

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

//go:embed testdata/overflow.js
var overflowScript string

// unbroken returns a name of the given length in which a browser finds no place to wrap.
func unbroken(start string, length int) string { return start + strings.Repeat("w", length-len(start)) }

// These values are too long for one line on a phone.
var (
	longPrefix  = unbroken("team", 50) + "/"
	longJob     = longPrefix + unbroken("job", 70)
	longQueue   = unbroken("queue", 80)
	longHandler = unbroken("handler", 60)
	longText    = unbroken("text", 150)
)

// fitsPhones checks the page as it is, with its sections expanded, at two widths.
func (v *visitor) fitsPhones(name string) {
	v.t.Helper()
	evaluate[int](v, `[...document.querySelectorAll("details")].map(d => d.open = true).length`)
	for _, width := range []int64{320, 390} {
		v.do(name, chromedp.EmulateViewport(width, 844), wait(fmt.Sprintf(`innerWidth === %d`, width)))
		for _, problem := range evaluate[[]string](v, overflowScript) {
			v.t.Errorf("%s at %d px: %s", name, width, problem)
		}
		v.shot(fmt.Sprintf("phone-%s-%d", name, width))
	}
}

// startLongPod runs a second pod, whose name, version, queue and failing handler are long.
func startLongPod(t *testing.T, store core.Store) {
	t.Helper()
	s, err := core.New(store, &core.Options{
		Name: unbroken("pod", 60), Version: unbroken("v", 40), Queues: []string{longQueue}, SessionTTL: waitfor.Limit, OnEvent: func(core.Event) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle(longHandler, func(_ context.Context, run core.Run) error {
		fmt.Fprintln(run.Output(), longText)
		return errors.New(longText)
	})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		err := <-ended
		if err != nil {
			t.Error(err)
		}
	})
}

// visitLongNames starts a cluster in which every name, reason and error is long.
func visitLongNames(t *testing.T) *visitor {
	t.Helper()
	store := memory.New()
	user := unbroken("user", 60)
	v := visit(t, store, web.Options{
		Archive: &slowingHistory{note: longText},
		User:    func(*http.Request) (string, bool) { return user, true },
	})
	startLongPod(t, store)
	ctx := core.WithActor(t.Context(), user)
	calendar := core.Calendar{Name: unbroken("calendar", 80), Days: []core.DayOff{{Day: core.DayOf(2189, time.May, 1), Name: longText[:90]}}}
	v.must(v.s.PutCalendar(ctx, calendar))
	job := hourly(longJob, longHandler)
	job.Queue = longQueue
	job.Group = unbroken("group", 80)
	job.DaysOff = []string{calendar.Name}
	job.Labels = map[string]string{unbroken("label", 50): longText[:60]}
	v.must(nil, v.s.Put(ctx, job))
	job.Payload = core.JSON(longText)
	upstream := hourly(longJob+"-up", "work")
	upstream.OnSuccess = []string{longJob}
	v.must(nil, v.s.Put(ctx, job, upstream, hourly(longJob+"-busy", "long"), hourly(longJob+"-a", longHandler+"x"), hourly(longJob+"-b", longHandler+"x")))
	v.must(v.s.RunNow(ctx, longJob))
	v.must(v.s.RunNow(ctx, longJob+"-busy"))
	v.must(nil, v.s.Pause(ctx, upstream.ID, longText, time.Time{}))
	v.must(v.s.Enqueue(ctx, core.Task{ID: longJob, Handler: longHandler, Queue: longQueue, Payload: job.Payload, AtMostOnce: true}))
	v.must(v.s.Enqueue(ctx, core.Task{Handler: longHandler + "x", Queue: longQueue}))
	v.must(nil, admin.New(v.s).Hold(ctx, admintype.Hold{Queue: longQueue + "x", Reason: longText}))
	grant := admintype.Grant{Role: admintype.RoleEditor, Prefixes: []string{longPrefix}, Queues: []string{longQueue}}
	v.must(admin.New(v.s).CreateToken(ctx, admintype.Token{Name: unbroken("token", 60), Grant: grant, Expires: time.Now().Add(90 * 24 * time.Hour)}))
	return v
}

// TestRelease_DashboardOnPhone checks that every page and dialog fits a phone, and supports dark mode.
func TestRelease_DashboardOnPhone(t *testing.T) {
	t.Parallel()
	v := visitLongNames(t)
	job := strings.ReplaceAll(longJob, "/", "~")
	due := time.Now().Add(50 * time.Minute).Truncate(10 * time.Minute).UTC().Format(time.RFC3339)
	v.do("wait for the failure", desktop(), dark, navigate(v.base+"#/jobs"), hasRun(longJob))
	for _, p := range []struct {
		name, hash, text string
		dialogs          []string // actions that open a dialog
	}{
		{"jobs", "#/jobs", "5 jobs", nil},
		{"job", "#/jobs/" + job, "Definition", []string{"run", "pause", "skip", "backfill", "delete"}},
		{"running-job", "#/jobs/" + job + "-busy", "Cancel this run", []string{"cancel"}},
		{"paused-job", "#/jobs/" + job + "-up", "It stays paused", nil},
		{"missing-job", "#/jobs/" + job + "-none", "not found", nil},
		{"history", "#/history/" + job, "Run history of", nil},
		{"log", "#/log/" + job, "Download", nil},
		{"tasks", "#/tasks?queue=" + longQueue, "Retry all", []string{"bulk"}},
		{"task", "#/jobs/" + longHandler + "," + job, "Definition", nil},
		{"day", "#/day?at=" + due, "Close", nil},
		{"calendars", "#/calendars", "Next:", []string{"calendar", "remove"}},
		{"new", "#/new", "Schedule", nil},
		{"edit", "#/edit/" + job, "Save", nil},
		{"maintenance", "#/maintenance", "in progress", []string{"hold", "cordon"}},
		{"tokens", "#/tokens", "editor, prefixes", []string{"token", "revoke"}},
		{"audit", "#/audit", "Roll back", []string{"rollback"}},
		{"admin", "#/admin", "editor, prefixes", nil}, // not after "tokens", which has the same text
		{"job-audit", "#/audit/" + job, "Changes to", nil},
		{"now", "#/", "24-hour timeline", nil},
	} {
		v.do(p.name, navigate(v.base+p.hash), see(p.text), see("is on hold:"), loaded())
		v.fitsPhones(p.name)
		paper := evaluate[string](v, `getComputedStyle(document.body).backgroundColor`)
		if paper != "rgb(19, 21, 25)" {
			t.Errorf("%s is not dark: %s", p.name, paper)
		}
		for _, action := range p.dialogs {
			v.do(action, click("main [data-do="+action+"]"), wait(`document.querySelector("dialog[open]")`))
			v.fitsPhones(p.name + "-" + action)
			v.do("close "+action, click("dialog .acts [type=button]"), closed)
		}
	}

	v.do("the list of running jobs", wait(`document.querySelector(".list [data-do=cancel]")`))
	v.fitsPhones("running")
	if evaluate[bool](v, `[...document.querySelectorAll(".hour")].some(e => e.offsetHeight > 30)`) {
		t.Error("the hours of the timeline wrap")
	}
	v.do("a dialog's error", navigate(v.base+"#/tokens"), click("[data-do=token]"), typeIn("dialog [name=name]", longText),
		click("dialog .main"), wait(`document.querySelector("dialog .problem").textContent`))
	v.fitsPhones("dialog-error")
	v.do("a secret", typeIn("dialog [name=name]", unbroken("new", 60)), click("dialog .main"), see("Save this secret now"))
	v.fitsPhones("secret")
	v.do("a form's error", navigate(v.base+"#/new"), typeIn("#f-id", "a"), typeIn("#f-schedule", longText), wait(`document.querySelector("[aria-invalid]")`))
	v.fitsPhones("form-error")
	v.do("a toast", navigate(v.base+"#/jobs/"+job+"-up"), click(".head [data-do=resume]"), see("-up resumed"))
	v.fitsPhones("toast")
	v.do("search results", wait(`scrollTo(0, 0), true`), typeIn("#search", "team"), firstResult(longJob))
	v.fitsPhones("search")
	v.do("the shortcuts", wait(`document.activeElement.blur(), true`), chromedp.KeyEvent("?"), see("Keyboard shortcuts"))
	v.fitsPhones("shortcuts")
	v.checkScriptErrors()
}

func TestRelease_OverflowCheckFindsProblems(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Trust: nobody})
	v.do("the sign-in dialog", navigate(v.base), see("Sign in"))
	v.fitsPhones("sign-in")
	evaluate[bool](v, `document.querySelector("dialog p").style.whiteSpace = "nowrap", true`)
	found := strings.Join(evaluate[[]string](v, overflowScript), "\n")
	if !strings.Contains(found, "Enter the HTTP token") {
		t.Errorf("the text that does not wrap is not among %q", found)
	}
}
