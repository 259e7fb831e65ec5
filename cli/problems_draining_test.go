package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// More workers do not help a pod that is shutting down.
func TestAdviceWhileTheOnlyPodShutsDown(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		pod := x.start(core.Options{Name: "a", Drain: time.Hour})
		x.inject(siteFaults{work: take(30 * time.Minute)})
		x.addJob("long --schedule manual")
		x.run("job run long")
		x.wait(5 * time.Second)
		pod.drain()
		x.wait(5 * time.Second)
		x.addJob("late --every 1m")
		x.enqueue(1, core.Task{ID: "1"})
		x.wait(20 * time.Minute)

		const cause = "every suitable pod is shutting down and starts no new runs: a (1 run left)"
		for command, wants := range map[string][]string{
			"doctor":     {cause, "a run of long, which cannot be repeated", "belfry job cancel long --run"},
			"why late":   {cause, "start another pod"},
			"why work~1": {cause, "start another pod"},
		} {
			_, out := x.try(command)
			for _, want := range wants {
				if !strings.Contains(out, want) {
					x.t.Errorf("%s lacks %q:\n%s", command, want, out)
				}
			}
			if strings.Contains(out, "--concurrency") || strings.Contains(out, "free worker") {
				x.t.Errorf("%s blames the number of workers:\n%s", command, out)
			}
		}
	})
}
