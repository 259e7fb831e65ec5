package core_test

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestPodReportsItsWorkInAQueueWithoutPods(t *testing.T) {
	job := core.Job{ID: "own", Handler: "work", Schedule: core.Every(time.Hour)}
	ways := map[string]func(*clustertest.Cluster, *clustertest.Pod) error{
		"Put": func(c *clustertest.Cluster, p *clustertest.Pod) error { return p.Put(c.T.Context(), job) },
		"Sync": func(c *clustertest.Cluster, p *clustertest.Pod) error {
			_, err := p.Sync(c.T.Context(), "app", []core.Job{job}, nil)
			return err
		},
		"Enqueue": func(c *clustertest.Cluster, p *clustertest.Pod) error {
			_, err := p.Enqueue(c.T.Context(), core.Task{Handler: "work"})
			return err
		},
	}
	for name, store := range ways {
		t.Run(name, func(t *testing.T) {
			clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
				c.Must(store(c, c.Start(core.Options{Queues: []string{"mail"}}, nil)))
				passFakeTime(15 * time.Second)
				if !c.Saw(core.EventUnserved, func(e core.Event) bool { return strings.Contains(e.Err.Error(), `the queue "default"`) }) {
					t.Fatalf("the events are %+v", c.Events)
				}

				c.Start(core.Options{}, nil)
				passFakeTime(5 * time.Second)
				reports := c.Count(core.EventUnserved)
				passFakeTime(5 * time.Minute)
				if got := c.Count(core.EventUnserved); got != reports {
					t.Errorf("the queue was reported %d more times after it got a pod", got-reports)
				}
			})
		})
	}
}
