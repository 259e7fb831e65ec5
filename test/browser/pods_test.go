package browser

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

// startSecondPod runs a second pod, q, until the test ends. Its handler "bad" succeeds.
func startSecondPod(t *testing.T, store core.Store) {
	t.Helper()
	s, err := core.New(store, &core.Options{Name: "q", SessionTTL: waitfor.Limit, OnEvent: func(core.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	s.Handle("bad", func(context.Context, core.Run) error { return nil })
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	waitfor.Condition(t, "both pods have a session", func() bool {
		all, err := s.Pods(t.Context())
		return err == nil && len(all) == 2
	})
}

// TestRelease_EachPodIsShown checks that the per-pod runs of one fire time are grouped and list their pods,
// and that an excluded date appears among the next fire times.
func TestRelease_EachPodIsShown(t *testing.T) {
	t.Parallel()
	store := memory.New()
	v := visit(t, store, web.Options{})
	awaitFirstPod(t, store)
	startSecondPod(t, store)
	now, err := v.s.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	tomorrow := core.DayOf(now.AddDate(0, 0, 1).UTC().Date())
	if _, err := v.s.PutCalendar(t.Context(), core.Calendar{Name: "de", Days: []core.DayOff{{Day: tomorrow, Name: "Feast"}}}); err != nil {
		t.Fatal(err)
	}
	daily := core.Cron(fmt.Sprintf("0 %d * * *", distantHour(time.UTC)), "UTC")
	v.put(core.Job{ID: "trim", Handler: "bad", Schedule: daily, EveryPod: "all", DaysOff: []string{"de"}})
	if _, err := v.s.RunNow(t.Context(), "trim"); err != nil {
		t.Fatal(err)
	}
	v.do("the job", desktop(), navigate(v.base+"#/jobs/trim"), see("no luck"), see("2 fire times: 1 done, 1 failed"))
	// The explanation comes from a separate request, so it can be newer than the rest of the page.
	v.do("both pods", wait(`[...document.querySelectorAll(".why .list a")].map(a => a.textContent).join() === "p,q"`))
	// The fire times are drawn from the same response as the totals, so they are already final.
	if n := evaluate[int](v, `document.querySelectorAll("#axis li:not(.ahead)").length`); n != 1 {
		t.Errorf("one fire time is shown %d times", n)
	}
	v.shot("each-pod")
	v.do("the other pod", click(".why .list li:last-child a"), see("on q"))
	v.do("the excluded date", wait(`!!document.querySelector('#axis [title$="excluded date"]')`), click(`#axis [title$="excluded date"]`), see("is on an excluded date: Feast"))
	v.shot("day-off")
	v.do("the day", navigate(v.base+"#/day?from="+tomorrow.In(time.UTC).Format(time.RFC3339)), see("is an excluded date for 1 job: Feast"))
	v.shot("day-off-day")
	v.checkScriptErrors()
}
