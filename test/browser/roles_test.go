package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/web"
)

// actionsIn returns a step that waits until the elements that match selector offer exactly the given
// actions, which are sorted and separated by spaces. The links to the job form count as "edit".
func actionsIn(selector, want string) step {
	return wait(fmt.Sprintf(`(() => {
		const roots = [...document.querySelectorAll(%q)];
		const controls = roots.flatMap(e => [...e.querySelectorAll('[data-do]:not([data-do=chart]), [href^="#/new"], [href^="#/edit"]')]);
		return roots.length > 0 && [...new Set(controls.map(e => e.dataset.do || "edit"))].sort().join(" ") === %q;
	})()`, selector, want))
}

func (v *visitor) must(_ any, err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// addTeam adds a failed job, a running job, a failed task, an edit, an override and a calendar with the given prefix.
func (v *visitor) addTeam(prefix, failingHandler string) {
	v.t.Helper()
	ctx := core.WithActor(v.t.Context(), "setup")
	job := hourly(prefix+"job", failingHandler)
	v.must(nil, v.s.Put(ctx, job, hourly(prefix+"busy", "long")))
	job.Priority = 1
	v.must(nil, v.s.Put(ctx, job))
	v.must(v.s.RunNow(ctx, job.ID))
	v.must(v.s.RunNow(ctx, prefix+"busy"))
	v.must(v.s.Enqueue(ctx, core.Task{ID: prefix + "task", Handler: "bad", AtMostOnce: true}))
	v.must(v.s.SetOverride(ctx, core.Override{Group: prefix + "group", Limit: 2}))
	v.must(v.s.PutCalendar(ctx, core.Calendar{Name: prefix + "holidays"}))
}

func (v *visitor) signIn(name string, grant admintype.Grant) {
	v.t.Helper()
	secret, err := admin.New(v.s).CreateToken(v.t.Context(), admintype.Token{Name: name, Grant: grant})
	v.must(nil, err)
	v.do("sign in as "+name, see("Sign in"), typeIn("dialog [name=token]", secret), click("dialog .main"), signedInAs(name+"Sign out"))
}

func signedInAs(text string) step {
	return wait(fmt.Sprintf(`document.querySelector("main h1") && document.getElementById("account").textContent === %q`, text))
}

func hasTokensLink(want bool) step {
	return wait(fmt.Sprintf(`document.querySelector('header [href="#/tokens"]').checkVisibility() === %v`, want))
}

func TestRelease_EachRoleSeesItsActions(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Trust: nobody})
	v.addTeam("billing/", "bad")
	const tasks = "bulk clearGroup holdGroup retry"
	pages := []struct {
		hash, text string
		actions    [4]string // for a viewer, an operator, an editor and an admin
	}{
		{"#/jobs/billing~job", "no luck", [4]string{"", "backfill pause run skip", "backfill delete edit pause run skip", "backfill delete edit pause run skip"}},
		{"#/", "no luck", [4]string{"", "pause run", "edit pause run", "edit pause run"}},
		{"#/jobs", "2 jobs", [4]string{"", "choose pause run", "choose edit pause run", "choose edit pause run"}},
		{"#/tasks", "Limit 2", [4]string{"", tasks + " throttleGroup", tasks + " throttleGroup", tasks + " setQueueRate throttleGroup"}},
		{"#/calendars", "holidays", [4]string{"", "", "calendar remove", "calendar remove"}},
		{"#/audit", "edited by", [4]string{"", "", "rollback", "rollback"}},
		{"#/admin", "in progress", [4]string{"", "", "", "cordon hold revoke token"}},
	}
	v.do("open", desktop(), navigate(v.base))
	for role := admintype.RoleViewer; role <= admintype.RoleAdmin; role++ {
		v.signIn(role.String(), admintype.Grant{Role: role})
		for _, p := range pages {
			// The Now page lists a run, with its Cancel button, only after some seconds.
			v.do(role.String()+" on "+p.hash, navigate(v.base+p.hash), see(p.text), actionsIn("main > :not([data-k=two])", p.actions[role-1]))
		}
		v.do("delete all tasks", navigate(v.base+"#/tasks"), see("no luck"),
			wait(fmt.Sprintf(`document.body.innerText.includes("Delete all") === %v`, role >= admintype.RoleEditor)))
		v.do("the link to the tokens", hasTokensLink(role == admintype.RoleAdmin))
		v.do("the shortcut", navigate(v.base+"#/jobs/billing~job"), see("Definition"), chromedp.KeyEvent("r"))
		if role == admintype.RoleViewer {
			v.do("is refused", see("does not permit this action"), closed)
			v.do("the form", navigate(v.base+"#/new"), see("You may not add jobs"))
			v.do("the tokens", navigate(v.base+"#/tokens"), see("needs the admin role"))
		} else {
			v.do("asks", see("Run billing/job now?"), wait(fmt.Sprintf(`!!document.querySelector("dialog [name=payload]") === %v`, role >= admintype.RoleEditor)),
				click("dialog .acts [type=button]"), closed)
		}
		v.do("sign out", navigate(v.base+"#/jobs"), click("[data-do=signOut]"))
	}
	v.do("signed out", see("Sign in"))
	v.checkScriptErrors()
}

// TestRelease_ActionsFollowTheScope uses a proxy's user, who may read everything but edit only one team's jobs.
func TestRelease_ActionsFollowTheScope(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Identity: func(*http.Request) (string, []string) { return "ann@example.com", nil }})
	v.addTeam("billing/", "bad")
	v.addTeam("shop/", "work")
	elsewhere := hourly("billing/elsewhere", "work")
	elsewhere.Queue = "other"
	v.put(elsewhere)
	for name, grant := range map[string]admintype.Grant{
		"staff":   {Role: admintype.RoleViewer},
		"billing": {Role: admintype.RoleEditor, Prefixes: []string{"billing/"}, Queues: []string{core.DefaultQueue}},
	} {
		v.must(admin.New(v.s).CreateToken(t.Context(), admintype.Token{Name: name, Grant: grant, Users: []string{"ann@example.com"}}))
	}
	v.do("the jobs", desktop(), navigate(v.base+"#/jobs"), signedInAs("ann@example.com"), hasTokensLink(false),
		actionsIn(`[data-k="billing/job"]`, "choose pause run"), actionsIn(`[data-k="shop/job"], [data-k="billing/elsewhere"]`, ""))
	v.do("select all", click("[data-do=choose]"), click("[data-do=all]"), see("2 jobs selected"))
	v.shot("scope")
	v.do("the alerts", navigate(v.base+"#/"), actionsIn(`[data-k="failingbilling/job"]`, "edit pause run"), actionsIn(`[data-k="unservedbilling/elsewhere"]`, ""))
	v.do("her run", navigate(v.base+"#/jobs/billing~busy"), actionsIn(".why", "cancel"))
	v.do("another team's run", navigate(v.base+"#/jobs/shop~busy"), see("Output so far"), actionsIn("main", ""))
	v.do("another team's form", navigate(v.base+"#/edit/shop~job"), see("You may not edit shop/job"))
	v.do("the tasks", navigate(v.base+"#/tasks"), actionsIn(`[data-k="bad~billing/task"]`, "retry"), actionsIn(`[data-k="bad~shop/task"]`, ""))
	v.do("the groups", actionsIn(`[data-k="billing/group"]`, "clearGroup holdGroup throttleGroup"), actionsIn(`[data-k="shop/group"]`, ""))
	v.do("the calendars", navigate(v.base+"#/calendars"), actionsIn(`[data-k="billing/holidays"]`, "calendar remove"), actionsIn(`[data-k="shop/holidays"]`, ""))
	v.do("the audit log", navigate(v.base+"#/audit"), wait(`[...document.querySelectorAll("[data-do=rollback]")].map(b => b.dataset.id).join() === "billing/job"`))

	v.must(nil, admin.New(v.s).RevokeToken(t.Context(), "billing"))
	v.do("her access ends without a reload", actionsIn("main", ""))
	v.checkScriptErrors()
}

func TestRelease_TeamDefaults(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Trust: nobody})
	v.do("open", desktop(), navigate(v.base+"#/new"))
	v.signIn("billing-ci", admintype.Grant{Role: admintype.RoleEditor, Prefixes: []string{"billing/"}, Queues: []string{"money"}, Handlers: []string{"work"}})
	v.do("the form", wait(`document.getElementById("f-id").value === "billing/"`), wait(`document.getElementById("f-queue").checkVisibility()`),
		wait(`document.getElementById("f-does").length === 1`))
	v.shot("team-new")
	v.fitsPhones("team-new")
	v.do("only the prefix", typeIn("#f-schedule", "manual"), loaded(), click("form.edit .main"), see("Add a name after billing/"))
	v.do("save", typeIn("#f-id", "billing/report"), click("form.edit .main"), see("Added billing/report"))
	job, err := v.s.Job(t.Context(), "billing/report")
	if err != nil || job.Queue != "money" || job.Handler != "work" {
		t.Errorf("queue %q, handler %q: %v", job.Queue, job.Handler, err)
	}

	v.must(nil, admin.New(v.s).Hold(t.Context(), admintype.Hold{Reason: "the fleet"}))
	v.do("sign out", desktop(), click("[data-do=signOut]"))
	v.signIn("queue-admin", admintype.Grant{Role: admintype.RoleAdmin, Queues: []string{"money"}})
	v.do("maintenance", click(`header [href="#/maintenance"]`), see("in progress"), actionsIn("main", "hold"), hasTokensLink(false))
	v.do("hold the queue", click("[data-do=hold]"), typeIn("dialog [name=reason]", "audit"), click("dialog .main"), closed,
		actionsIn(`[data-k=hmoney]`, "endHold"), actionsIn(`[data-k=h]`, ""))
	v.checkScriptErrors()
}

func TestRelease_NavigationWithoutAuthentication(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	v.do("nobody is signed in", desktop(), navigate(v.base), signedInAs(""))
	for hash, title := range map[string]string{"#/maintenance": "Maintenance", "#/tokens": "Tokens", "#/audit": "Audit log"} {
		v.do(title, click(fmt.Sprintf(`header [href=%q]`, hash)),
			wait(fmt.Sprintf(`document.querySelector("h1").textContent === %q && document.querySelector("header [aria-current]").hash === %q`, title, hash)))
	}

	// The dashboard matches scopes itself, so it must agree with the Scheduler.
	ids := []string{"a/x", "b/x", "mail", "mail~a/1", "mail~b/1", "b/send~a/1", "a/x:run:~1", "x:run:~a/1", "mail~u" + strings.Repeat("0", 23), "mail~u1"}
	for _, grant := range []admintype.Grant{{}, {Prefixes: []string{"a/", "u"}}, {Queues: []string{core.DefaultQueue}}, {Queues: []string{"q"}}, {Handlers: []string{"mail"}}} {
		grant.Role = admintype.RoleViewer
		scope, err := json.Marshal(grant)
		v.must(nil, err)
		for _, id := range ids {
			got := evaluate[bool](v, fmt.Sprintf(`import("./access.js").then(m => !!m.covers(%s, m.jobTarget(%q, {})))`, scope, id))
			if got != (admin.Access{grant}).AllowsJob(admintype.RoleViewer, &core.Job{ID: id}) {
				t.Errorf("the dashboard reports %v for %s in %s", got, id, scope)
			}
		}
	}
	v.checkScriptErrors()
}
