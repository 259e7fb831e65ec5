package clustertest

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Ran returns the executions of a job, or of all jobs if id is empty.
func (c *Cluster) Ran(id string) []Execution {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	var out []Execution
	for _, r := range c.Runs {
		if id == "" || r.Job == id {
			out = append(out, r)
		}
	}
	return out
}

// Saw reports whether a pod emitted an event of the given kind that satisfies match. A nil match
// accepts any event.
func (c *Cluster) Saw(kind core.EventKind, match func(core.Event) bool) bool {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return slices.ContainsFunc(c.Events, func(e core.Event) bool { return e.Kind == kind && (match == nil || match(e)) })
}

// Count returns the number of emitted events of the given kind.
func (c *Cluster) Count(kind core.EventKind) int {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	n := 0
	for i := range c.Events {
		if c.Events[i].Kind == kind {
			n++
		}
	}
	return n
}

// CheckOnce fails the test if a trigger ran twice.
func (c *Cluster) CheckOnce() {
	c.T.Helper()
	seen := map[string]bool{}
	for _, r := range c.Ran("") {
		if k := fmt.Sprint(r.Trigger, "/", r.Attempt); seen[k] {
			c.T.Errorf("%s ran twice", k)
		} else {
			seen[k] = true
		}
	}
}

// WantRuns checks how often a job ran.
func (c *Cluster) WantRuns(id string, want int) {
	c.T.Helper()
	if got := len(c.Ran(id)); got != want {
		c.T.Errorf("%s ran %d times, want %d", id, got, want)
	}
}

// WantDownstreamRuns checks that a job ran exactly once for each of n upstream runs.
func (c *Cluster) WantDownstreamRuns(id string, n int) {
	c.T.Helper()
	if runs, upstream := len(c.Ran(id)), len(c.RunsByUpstream(id)); runs != n || upstream != n {
		c.T.Errorf("%s ran %d times for %d upstream runs, want %d", id, runs, upstream, n)
	}
}

// RunsByUpstream counts a job's runs by the upstream run that triggered them.
func (c *Cluster) RunsByUpstream(id string) map[core.Trigger]int {
	n := map[core.Trigger]int{}
	for _, r := range c.Ran(id) {
		n[r.After]++
	}
	return n
}

// WantOnEachPod checks that each of the cluster's pods ran a job n times.
func (c *Cluster) WantOnEachPod(id string, n int) {
	c.T.Helper()
	byPod := map[string]int{}
	for _, r := range c.Ran(id) {
		byPod[r.Pod]++
	}
	for i := range c.Pods {
		if got := byPod[fmt.Sprint("pod-", i)]; got != n {
			c.T.Fatalf("pod-%d ran %s %d times, want %d", i, id, got, n)
		}
	}
	c.CheckOnce()
}

// ExpectStarts checks that exactly the given jobs have started, in that order.
func (c *Cluster) ExpectStarts(want ...string) {
	c.T.Helper()
	var got []string
	for _, run := range c.Ran("") {
		got = append(got, run.Job)
	}
	if !slices.Equal(got, want) {
		c.T.Errorf("the handlers started\n%v, want\n%v", got, want)
	}
}

// StartsDuring waits, and counts the starts of that period by the tasks' Group or Queue.
func (c *Cluster) StartsDuring(d time.Duration) map[string]int {
	from := time.Now()
	<-time.After(d)
	starts := map[string]int{}
	for _, run := range c.Ran("") {
		if !run.At.Before(from) {
			starts[run.Labels["tenant"]]++
		}
	}
	return starts
}
