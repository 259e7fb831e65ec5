// Package scaling runs the pods of the Raft StatefulSet in Docker, with the arguments and the
// environment that the Helm chart has rendered into ../raft. BELFRY_IMAGE names the image.
package scaling

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestScaleAndRollingRestart(t *testing.T) {
	image := os.Getenv("BELFRY_IMAGE")
	if image == "" {
		t.Skip("set BELFRY_IMAGE to an image built from the Dockerfile")
	}
	c := newCluster(t, image)
	c.start(0, 1, 2)
	for _, job := range jobs() {
		c.must("exec", c.container(0), "belfry", "job", "add", job, "--every=1s", "--overlap=allow", "--misfire=all",
			"--", "sh", "-c", `echo "$BELFRY_FIRE $(uname -n)" >>/evidence/$BELFRY_JOB`)
	}
	c.awaitPods(0, 1, 2)

	c.start(3, 4)
	c.awaitPods(3, 4)

	c.stop(4, 3)
	for _, n := range []int{4, 3} {
		c.eventually(c.pod(n)+" is removed", func() bool {
			out, _ := c.docker("exec", c.container(0), "belfry", "raft", "remove", c.host(n)+":7000")
			t.Log(out)
			out, err := c.docker("exec", c.container(0), "belfry", "raft", "members")
			return err == nil && !strings.Contains(out, c.host(n))
		})
	}
	c.awaitPods(0, 1, 2)

	for n := 2; n >= 0; n-- {
		c.stop(n)
		c.start(n)
		c.awaitPods(n)
	}
	end := time.Now()
	for _, job := range jobs() {
		c.eventually("every fire time of "+job+" has run", func() bool { return c.ranOnceEach(job, end) })
	}
}

func jobs() []string { return []string{"a", "b", "c", "d", "e"} }

// awaitPods waits until the running pods are the voters and each given pod has run another handler.
func (c *cluster) awaitPods(ordinals ...int) {
	runs := func() string {
		return c.must("exec", c.container(0), "find", "/evidence", "-type", "f", "-exec", "cat", "{}", "+")
	}
	before := runs()
	c.eventually(fmt.Sprint(len(c.addrs), " voters respond"), func() bool {
		var status struct {
			Voters    int `json:"voters"`
			Answering int `json:"answering"`
		}
		out, _ := c.docker("exec", c.container(0), "belfry", "raft", "members", "-o", "json")
		return json.Unmarshal([]byte(out), &status) == nil && status.Voters == len(c.addrs) && status.Answering == status.Voters
	})
	for _, n := range ordinals {
		c.eventually(c.pod(n)+" runs a handler", func() bool {
			return strings.Count(runs(), c.pod(n)) > strings.Count(before, c.pod(n))
		})
	}
}

// ranOnceEach reports whether the job's handler ran for every second from its first run until end.
// A duplicate run fails the test.
func (c *cluster) ranOnceEach(job string, end time.Time) bool {
	var fires []int64
	for line := range strings.Lines(c.must("exec", c.container(0), "cat", "/evidence/"+job)) {
		fire, err := time.Parse(time.RFC3339, strings.Fields(line)[0])
		if err != nil {
			c.t.Fatal(err)
		}
		if slices.Contains(fires, fire.Unix()) {
			c.t.Fatalf("%s ran twice for %v", job, fire)
		}
		fires = append(fires, fire.Unix())
	}
	for second := slices.Min(fires); second <= end.Unix(); second++ {
		if !slices.Contains(fires, second) {
			return false
		}
	}
	return true
}
