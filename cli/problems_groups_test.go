package cli

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// hangFirstOrderedTask lets "work~2" wait behind "work~1", which hangs.
func hangFirstOrderedTask(x *site) {
	x.inject(hang("work~1"))
	x.enqueue(1, core.Task{ID: "1", Group: "hooks", Ordered: true})
	x.enqueue(1, core.Task{ID: "2", Group: "hooks", Ordered: true})
	x.wait(time.Minute)
}

// pauseFirstOrderedTask lets "work~2" wait behind "work~1", which is paused.
func pauseFirstOrderedTask(x *site) {
	x.enqueue(1, core.Task{ID: "1", Group: "hooks", Ordered: true, At: time.Now().Add(5 * time.Second)})
	x.run("job pause work~1")
	x.wait(10 * time.Second)
	x.enqueue(1, core.Task{ID: "2", Group: "hooks", Ordered: true})
	x.wait(time.Minute)
}

func TestBlockedGroupOnHoldIsNoProblem(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.start(core.Options{Name: "a"})
		hangFirstOrderedTask(x)
		blocked := problemCase{kind: health.TasksStalled, why: "work~1", only: []string{"doctor", "why"}}
		x.wait(2 * time.Minute)
		blocked.expect(x, "")
		x.wait(3 * time.Minute)
		blocked.expect(x, health.Severe)
		x.run("groups set hooks --hold")
		blocked.expect(x, "")
	})
}
