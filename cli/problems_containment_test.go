package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// wantOutput checks that a command prints each of the texts, however it wraps its lines.
func (x *site) wantOutput(line string, texts ...string) {
	x.t.Helper()
	_, output := x.try(line)
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			x.t.Errorf("the output of %q lacks %q:\n%s", line, text, output)
		}
	}
}

// waitingTask returns the ID of a task that is not running.
func (x *site) waitingTask(ids ...string) string {
	x.t.Helper()
	for _, id := range ids {
		task, err := x.client.Job(x.t.Context(), id)
		x.must(err)
		if len(task.Pending) == 0 || task.Pending[0].Session == "" {
			return id
		}
	}
	x.t.Fatalf("none of %v waits", ids)
	return ""
}

func TestWhyAndDoctorExplainTheWaitOfASuspect(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		restartPod(x)
		crashBesideTasks(x, 2, 5)
		x.wait(30 * time.Second)
		x.enqueue(1, core.Task{ID: "new"})
		x.wait(10 * time.Second)

		x.wantOutput("doctor", "has its last attempt")
		x.wantOutput("why work~new", "pod a starts no other task")

		x.wait(time.Minute) // the pod may not have looked at the other suspect before the isolation ends
		x.wantOutput("doctor", "wait to start in small batches, in the queue q")
		x.wantOutput("why "+x.waitingTask("work~1", "work~2"), "for its turn among the suspects")
	})
}

func TestWhyAndDoctorExplainTheWaitBesideAnEjectedPod(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.inject(siteFaults{work: func(ctx context.Context, run core.Run) error {
			if run.Pod == "a" {
				return failAlways(ctx, run)
			}
			return take(24*time.Hour)(ctx, run)
		}})
		x.start(core.Options{Name: "b"})
		x.enqueue(2, core.Task{})
		x.wait(5 * time.Second)
		restartPod(x)
		x.wait(5 * time.Second)
		x.enqueue(100, core.Task{Retry: core.Retry{Max: -1}})
		x.wait(5 * time.Minute)
		x.enqueue(1, core.Task{ID: "new", Retry: core.Retry{Max: -1}})
		x.wait(time.Second)

		x.wantOutput("doctor", "it is ejected")
		x.wantOutput("why work~new", "no healthy pod has a free worker", "pod a has left this handler to the other pods")
	})
}

func TestWhyNamesStuckHandlers(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		x.inject(siteFaults{work: func(context.Context, core.Run) error {
			<-x.t.Context().Done()
			return nil
		}})
		restartPod(x)
		x.enqueue(1, core.Task{ID: "hung", Timeout: time.Second, Retry: core.Retry{Delay: time.Second}})
		x.wait(time.Minute)
		x.wantOutput("why work~hung", "pod a has handlers that ignore their cancellation")
	})
}
