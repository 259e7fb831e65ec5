package runscmd

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/why"
)

func TestWhyNamesTheTaskInFront(t *testing.T) {
	t.Parallel()
	for state, handler := range map[string]string{"retrying (snoozed)": "work", "running": "work", "waiting": "unserved"} {
		bubble.Test(t, func(t *testing.T) {
			s, stop := clitest.StartPod(t, memory.New(), "p", func(ctx context.Context, _ core.Run) error {
				if state == "running" {
					return sleepFor(ctx, 15*time.Second)
				}
				return core.Snooze(time.Hour)
			})
			defer stop()
			if _, err := s.EnqueueAll(t.Context(), []core.Task{
				{Handler: handler, ID: "secret", Group: "g", Ordered: true},
				{Handler: "work", ID: "b", Group: "g", Ordered: true},
				{Handler: "ours", ID: "a", Group: "g", Ordered: true},
			}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)

			front := core.TaskID(handler, "secret")
			for id, want := range map[string]bool{front: false, "work~b": true, "ours~a": true} {
				if text := chainText(whyOf(t, s, id, time.Time{})); strings.Contains(text, front+", which is "+state) != want {
					t.Errorf("%s should name the task in front: %t\n%s", id, want, text)
				}
			}

			scoped := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Handlers: []string{"ours"}}})
			facts, err := why.Gather(scoped, admin.New(s), core.Trigger{Job: "ours~a"})
			if err != nil {
				t.Fatal(err)
			}
			if text := chainText(facts.Explain()); strings.Contains(text, "secret") || !strings.Contains(text, "a task outside your scope") {
				t.Errorf("with a limited scope:\n%s", text)
			}
		})
	}
}
