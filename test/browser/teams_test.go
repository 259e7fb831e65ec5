package browser

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/web"
)

// TestRelease_TeamPages signs in with a named token, rolls back an edit, holds the fleet, cordons a pod and
// creates a token.
func TestRelease_TeamPages(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{Trust: nobody})
	secret, err := admin.New(v.s).CreateToken(t.Context(), admintype.Token{Name: "root", Role: admintype.RoleAdmin})
	if err != nil {
		t.Fatal(err)
	}
	job := hourly("team/report", "work")
	v.put(job)
	job.Timeout = time.Second
	if err := v.s.Put(core.WithActor(t.Context(), "bob"), job); err != nil {
		t.Fatal(err)
	}
	v.do("sign in", desktop(), navigate(v.base+"#/jobs/team~report"), see("Sign in"), typeIn("dialog [name=token]", secret), click("dialog .main"), see("Edited by bob"))
	v.do("roll back", click(`a[href^="#/audit/"]`), see(`timeout: unset → "1s"`), click("[data-do=rollback]"), click("dialog .main"), see("edited by root"), closed)
	v.shot("audit")
	if j, err := v.s.Job(t.Context(), job.ID); err != nil || j.Timeout != 0 {
		t.Errorf("after the rollback: %v, %v", j.Timeout, err)
	}
	v.do("hold", navigate(v.base+"#/admin"), click("[data-do=hold]"), typeIn("dialog [name=reason]", "disk swap"), click("dialog .main"), see("The fleet is on hold: disk swap"), closed)
	v.do("cordon", click("[data-do=cordon]"), click("dialog .main"), see("cordoned, 0 runs"), closed)
	v.do("a token", click("[data-do=token]"), typeIn("dialog [name=name]", "ci"), typeIn("dialog [name=prefixes]", "team/"), click("dialog .main"), see("belfry_ci_"), wait(`document.querySelectorAll("dialog").length === 1`))
	v.do("close the secret", click("dialog .main"), see("viewer, prefixes team/"), closed)
	v.shot("admin")
	v.do("revoke it", click(`[data-do=revoke][data-name=ci]`), click("dialog .main"), see("team/, revoked"), closed)
	v.do("the banner is on every page", click(`header a[href="#/jobs"]`), see("1 job"), see("The fleet is on hold"))
	// That banner may be left over from the Admin page. After a reload, the page has to request it.
	v.do("the banner after a reload", navigate("about:blank"), navigate(v.base+"#/jobs"), see("1 job"), see("The fleet is on hold"), click("#banner a"))
	v.do("resume", click("[data-do=endHold]"), wait(`document.getElementById("banner").textContent === ""`), click("[data-do=uncordon]"), wait(`!document.body.innerText.includes("cordoned")`))
	v.do("sign out", click("[data-do=signOut]"), see("Sign in"))
	v.checkScriptErrors()
}
