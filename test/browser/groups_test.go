package browser

import (
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

// TestRelease_ControlATenant finds the largest group, throttles, holds and releases it, and limits its queue.
func TestRelease_ControlATenant(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	tasks := slices.Repeat([]core.Task{{Handler: "long", Group: "tenant/acme", GroupLimit: 3}}, 40)
	for _, id := range []string{"1", "2", "3"} {
		tasks = append(tasks, core.Task{Handler: "bad", ID: id, Group: "hooks/globex", Ordered: true, Retry: core.Retry{Delay: time.Hour}})
	}
	if _, err := v.s.EnqueueAll(t.Context(), tasks); err != nil {
		t.Fatal(err)
	}
	const largest = ".groups tbody tr:first-child "
	confirm := click("dialog .main")
	v.do("throttle", desktop(), navigate(v.base+"#/tasks"), click(largest+"[data-do=throttleGroup]"), see("Throttle tenant/acme"),
		typeIn("dialog [name=limit]", "1"), typeIn("dialog [name=reason]", "campaign"), confirm, closed, see("Limit 1: campaign"))
	v.do("hold", click(largest+"[data-do=holdGroup]"), confirm, closed, see("On hold"), see("Waits for bad~1: retrying"), see("no luck"))
	v.do("a queue's rate", click("[data-do=setQueueRate]"), typeIn("dialog [name=rate]", "50/1s"), confirm, closed, see("Rate 50/1s"), clearToasts())
	v.shot("groups")

	v.do("a phone", chromedp.EmulateViewport(390, 1100, chromedp.EmulateMobile), wait(`document.documentElement.scrollWidth <= 390`))
	v.shot("phone-groups")
	v.do("release", click("[data-do=releaseGroup]"), wait(`!document.querySelector("[data-do=releaseGroup]")`), see("Limit 1"), clearToasts())
	v.do("clear", click("[data-do=clearGroup]"), confirm, closed)
	v.do("clear the rate", click("[data-do=clearQueueRate]"), confirm, closed, clearToasts())
	if m, err := admin.New(v.s).Maintenance(t.Context()); err != nil || len(m.Overrides) > 0 {
		t.Errorf("the overrides are %+v: %v", m.Overrides, err)
	}

	v.do("retry the blocking task", click(".groups [data-do=retry]"), see("bad~1 will run again"), clearToasts())
	waitfor.Condition(t, "the retried task to leave the waiting tasks", func() bool {
		task := v.job("bad~1")
		return task.TaskState(time.Now()) == core.TaskRetrying
	})
	v.do("a bulk change keeps to the group", click(`.groups [data-k="hooks/globex"] .title a`), see("Waiting tasks in group hooks/globex"), see("bad~3"),
		click(".listed [data-state=waiting]"), see("2 tasks will be cancelled"))
	v.checkScriptErrors()
}

func TestRelease_ThrottleWarnsOfALiftedQuota(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	task := core.Task{Handler: "work", Group: "acme", GroupRate: core.Rate{Starts: 2, Per: time.Hour}}
	v.must(v.s.EnqueueAll(t.Context(), slices.Repeat([]core.Task{task}, 200)))
	v.do("throttle", desktop(), navigate(v.base+"#/tasks"), click("[data-do=throttleGroup]"), typeIn("dialog [name=rate]", "1/1s"), click("dialog .main"),
		see("The setting is stored, with a warning"), see("allows more starts (up to 3600 in 1h) than the rate 2/1h of the group's tasks"))
	v.shot("lifted-quota")
	v.do("close", click("dialog .main"), closed, see("Rate 1/1s"))
	v.checkScriptErrors()
}
