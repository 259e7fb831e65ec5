package browser

import (
	"testing"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/web"
)

// TestRelease_StoreOutage checks that the dashboard keeps its last data during a store outage, shows when
// the outage began, and recovers automatically.
func TestRelease_StoreOutage(t *testing.T) {
	t.Parallel()
	findBrowser(t)
	server := proctest.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
	store, err := all.Openers().Open(t.Context(), server.URL(""))
	if err != nil {
		t.Fatal(err)
	}
	v := visit(t, store, web.Options{})
	v.put(hourly("backup", "work"))
	v.do("before", desktop(), navigate(v.base+"#/jobs"), see("1 job"), see("backup"), wait(`document.getElementById("live").textContent === "live"`))
	server.Stop()
	v.do("away", see("store unreachable since"))
	if !evaluate[bool](v, `document.getElementById("main").innerText.includes("backup")`) {
		t.Error("the page lost its data during the outage")
	}
	v.shot("away")
	v.do("another page meanwhile", navigate(v.base+"#/"), see("The store is not responding"))
	v.do("a form meanwhile", navigate(v.base+"#/edit/backup"), see("The store is not responding"))
	v.do("the page Now, to wait there", navigate(v.base+"#/"), see("The store is not responding"))
	server.Start()
	v.do("back", see("No problems"), wait(`document.getElementById("live").textContent === "live"`))
	v.do("the form", navigate(v.base+"#/edit/backup"), see("Edit backup"))
	v.checkScriptErrors()
}
