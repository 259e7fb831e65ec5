package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A webhook is a notification receiver that counts the notices it accepts, by job.
type webhook struct {
	mu       sync.Mutex
	refuse   string // ID of the job whose notices are rejected
	refused  bool
	accepted map[string]int
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var job string
	if err := json.NewDecoder(r.Body).Decode(&job); err != nil || job == h.refuse {
		h.refused = true
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	h.accepted[job]++
}

// recoverAfterRefusal waits for a refused notice, calls kill, and accepts everything afterwards.
func (h *webhook) recoverAfterRefusal(t *testing.T, kill func()) {
	t.Helper()
	waitfor.Condition(t, "a notice is refused", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.refused
	})
	kill()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refuse = ""
}

func (h *webhook) expect(t *testing.T, want map[string]int) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !maps.Equal(h.accepted, want) {
		t.Errorf("notices: got %v, want %v", h.accepted, want)
	}
}

// storedFeatures creates the unfinished work for testStoredFeatures. The first pod does not serve
// the queue "later", so runs in that queue keep waiting.
const storedFeatures = `
calendar put holidays DIR/days.txt
job add excluded --cron "* * * * * *" --tz UTC --days-off holidays -- sh DIR/program
job add skipped --every 1s --queue later -- sh DIR/program
job skip skipped --until +1h --reason maintenance
job add holder --schedule manual --group db -- sh DIR/program hold
job add waiter --schedule manual --group db -- sh DIR/program
job add down --schedule manual --queue later -- sh DIR/program
job add up --schedule manual --on-success down -- sh DIR/program
job add cleanup --schedule manual -- sh DIR/program
job add retrying --schedule manual --retry-max 1 --retry-delay 1h --on-end cleanup -- false
job add everywhere --schedule manual --every-pod zone=a -- sh DIR/program
job add reported --schedule manual --label page=yes -- false
job add unreported --schedule manual --label page=yes -- false
job run holder
job run up
job run up
job run retrying
job run everywhere
job run reported
`

// testStoredFeatures returns a check that kills a pod of the release that has unfinished work in
// concurrency groups, job chains and notifications. The current version must read the same state and
// finish the work exactly once.
func testStoredFeatures(commit string) storeCheck {
	return func(t *testing.T, s store, released, current string) {
		x, hook := newScenario(t, s), &webhook{refuse: "unreported", accepted: map[string]int{}}
		server := httptest.NewServer(hook)
		t.Cleanup(server.Close)
		file := filepath.Join(x.dir, "notify.yaml")
		write(t, file, `receivers: [{url: "`+server.URL+`", each: true, labels: {page: "yes"}, body: "{{json (index .Notices 0).Job}}"}]`)
		pod := func(bin, name string, args ...string) *proctest.Pod {
			return startServing(t, bin, x.s, name, append(args, "--label", "zone=a", "--notify-file", file)...)
		}

		p := pod(released, "before")
		want := x.leaveWork(released)
		hook.recoverAfterRefusal(t, p.Kill)
		x.unblock()
		x.compareState(released, current)

		want["down"], want["waiter"], want["cleanup"] = 2, 1, 1
		for i, bin := range readers(commit, released, current) {
			p = pod(bin, fmt.Sprint("after-", i), "--queues", "default,later")
			x.expect(want)
			for _, job := range []string{"up", "waiter", "everywhere"} {
				x.do(bin, "job run "+job)
				want[job]++
			}
			want["down"]++
			x.do(bin, "job run belfry:notify")
			x.expect(want)
			x.pending(bin, 0, "up", "down", "cleanup", "holder", "waiter", "everywhere", "belfry:notify")
			stop(p)
			x.expect(want)
			hook.expect(t, map[string]int{"reported": 1, "unreported": 1})
		}
	}
}

// leaveWork stores the jobs and brings them into their waiting states. It returns the executions.
func (x *scenario) leaveWork(bin string) map[string]int {
	x.t.Helper()
	x.do(bin, storedFeatures)
	want := map[string]int{"holder": 1, "up": 2, "everywhere": 1}
	x.expect(want)
	x.pending(bin, 0, "reported", "everywhere")
	x.do(bin, "job run waiter\njob run unreported")
	x.pending(bin, 2, "down")
	x.pending(bin, 0, "unreported")
	waitfor.Condition(x.t, "a run waits for its retry", func() bool {
		return strings.Contains(must(x.t, bin, x.s, "job get retrying -o json").out, `"waiting"`)
	})
	x.do(bin, "job run belfry:notify")
	waitfor.Condition(x.t, "the notifier has stored its state after the refusal", func() bool {
		return strings.Contains(must(x.t, bin, x.s, "job get belfry:notify -o json").out, `"waiting"`)
	})
	x.expect(want)
	return want
}

// compareState checks that both versions report the same state while no job runs. It starts an idle
// pod, because on Raft the store is unavailable without a pod.
func (x *scenario) compareState(released, current string) {
	x.t.Helper()
	p := startServing(x.t, released, x.s, "idle-released", "--queues", "none")
	// Without a pod, the downstream run of the cancelled run stays in the upstream job's record.
	x.do(released, "job cancel retrying\njob cancel belfry:notify --all")
	before := map[string]any{}
	for _, line := range []string{"job list", "calendar list", "calendar get holidays", "runs skipped", "runs everywhere"} {
		before[line] = must(x.t, released, x.s, line+" -o json").json(x.t)
	}
	stop(p)
	p = startServing(x.t, current, x.s, "idle-current", "--queues", "none")
	for line, old := range before {
		for _, what := range lacks("$", old, must(x.t, current, x.s, line+" -o json").json(x.t), true, "behind") {
			if !x.s.forgets(what) {
				x.t.Errorf("belfry %s: %s", line, what)
			}
		}
	}
	stop(p)
}

const mixedFeatures = `
job add third --schedule manual --queue old -- sh DIR/program
job add second --schedule manual --queue new --on-success third -- sh DIR/program
job add first --schedule manual --queue old --on-success second -- sh DIR/program
job add holder --schedule manual --queue old --group db -- sh DIR/program hold
job add waiter --schedule manual --queue new --group db -- sh DIR/program
job add everywhere --schedule manual --every-pod zone=a -- sh DIR/program
job run holder
`

// testMixedFeatures runs a chain, a group and an every_pod job across pods of both versions.
func testMixedFeatures(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	startServing(t, released, x.s, "old", "--queues", "default,old", "--label", "zone=a")
	startServing(t, current, x.s, "new", "--queues", "default,new", "--label", "zone=a")
	x.do(current, mixedFeatures)
	want := map[string]int{"holder": 1}
	x.expect(want)
	x.do(released, "job run waiter")
	for i, bin := range []string{released, current, released, current} {
		x.do(bin, "job run first")
		want["first"], want["second"], want["third"] = i+1, i+1, i+1
		x.expect(want)
		x.do(bin, "job run everywhere")
		want["everywhere"] += 2
		x.expect(want)
		x.pending(bin, 0, "everywhere")
	}
	x.unblock()
	want["waiter"] = 1
	x.pending(current, 0, "waiter", "first", "second", "third")
	x.expect(want)
}
