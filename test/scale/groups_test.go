//go:build linux

package scale_test

import (
	"fmt"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// groups times the list of groups with an even backlog, and again beside one huge group.
func (b *bench) groups() {
	const tenants = 10_000
	b.enqueueInGroups(func(i int) string { return fmt.Sprint("tenant-", i%tenants) })
	b.timeGroups("evenly spread", admin.GroupQuery{})

	b.enqueueInGroups(func(int) string { return "huge" })
	first := b.timeGroups("with one huge group", admin.GroupQuery{})
	exact := !first.Estimated && !first.AtLeast
	if first.Name != "huge" || exact && first.Waiting != b.jobs {
		b.t.Errorf("the first group is %+v", first)
	}
	b.add("count of the huge group", float64(first.Waiting), "tasks", 0, nil)
	b.timeGroups("one group by name", admin.GroupQuery{Name: "huge"})
}

func (b *bench) enqueueInGroups(groupOf func(i int) string) {
	const writers, chunk = 4, 5000
	var wg sync.WaitGroup
	for writer := range writers {
		wg.Go(func() {
			for from := writer * chunk; from < b.jobs; from += writers * chunk {
				tasks := make([]core.Task, min(chunk, b.jobs-from))
				for i := range tasks {
					tasks[i] = core.Task{Handler: jobHandler, Queue: "mail", Group: groupOf(from + i), GroupLimit: 5}
				}
				if _, err := b.client.EnqueueAll(b.t.Context(), tasks); err != nil {
					b.t.Errorf("enqueue the tasks: %.1000v", err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// timeGroups reports the slowest of five calls, and returns the first group.
func (b *bench) timeGroups(name string, q admin.GroupQuery) (first admin.GroupBacklog) {
	var slowest time.Duration
	for range 5 {
		began := time.Now()
		list, err := admin.New(b.client).Groups(b.t.Context(), q)
		must(b.t, err)
		slowest = max(slowest, time.Since(began))
		first = list.Groups[0]
	}
	b.duration(name, slowest, time.Second, nil)
	return first
}
