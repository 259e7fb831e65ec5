package why_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/why"
)

func TestWaitForAnOverrideIsNamedAndIsNoProblem(t *testing.T) {
	rate := core.Rate{Starts: 1, Per: time.Hour}
	for want, override := range map[string]core.Override{
		"belfry groups clear acme --hold":  {Group: "acme", Hold: true},
		"rate limit of group acme (1/1h)":  {Group: "acme", Rate: rate},
		"1 of 1 slots are in use":          {Group: "acme", Limit: 1},
		"the rate of queue default (1/1h)": {Queue: core.DefaultQueue, Rate: rate},
	} {
		t.Run(want, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				must := func(_ any, err error) {
					if err != nil {
						t.Fatal(err)
					}
				}
				s, err := core.New(memory.New(), &core.Options{OnEvent: func(core.Event) {}})
				must(s, err)
				s.Handle("work", func(ctx context.Context, _ core.Run) error {
					<-ctx.Done()
					return nil
				})
				must(s.SetOverride(t.Context(), override))
				stopped := make(chan error)
				go func() { stopped <- s.Run(t.Context()) }()
				t.Cleanup(func() { <-stopped })

				task := core.Task{Handler: "work", Group: override.Group}
				if task.Group != "" {
					task.GroupLimit = 5
				}
				for _, task.ID = range []string{"first", "second"} {
					must(s.Enqueue(t.Context(), task))
					time.Sleep(time.Second)
				}
				time.Sleep(6 * time.Minute)

				facts, err := why.Gather(t.Context(), admin.New(s), core.Trigger{Job: "work~second"})
				must(facts, err)
				if text := fmt.Sprint(facts.Explain()); !strings.Contains(text, want) || strings.Contains(text, "tasks-stalled") {
					t.Errorf("explanation: %s", text)
				}
			})
		})
	}
}
