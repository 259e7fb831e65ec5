package faults_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
)

// A history is the execution log and the counters of one job that fires twenty times.
type history struct {
	log          []evidence.Execution
	counts       core.Counts
	fault        fault
	lostSessions []string
	lostRuns     []logEntry
	refusals     []logEntry
	exited       map[string]time.Time
}

// newHistory returns a history in which every trigger ran once and on time.
func newHistory() *history {
	h := &history{counts: core.Counts{Fires: 20, Succeeded: 20}}
	fire := time.Unix(1_700_000_000, 0).UTC()
	for i := range uint64(20) {
		h.log = append(h.log, evidence.Execution{Job: "j", Fire: fire, Start: fire, Pod: "a", Session: "a1", Attempt: 1, Token: 100 + i})
		fire = fire.Add(time.Second)
	}
	return h
}

// verdict writes the execution log and judges it as the outcome of a fault in the third second.
func (h *history) verdict(t *testing.T) error {
	t.Helper()
	from := newHistory().log[0].Fire
	s := &testEnv{fault: &h.fault, exited: h.exited, backend: &redisBackend{}, t: t, dir: t.TempDir(), from: from, begin: from.Add(2 * time.Second), end: from.Add(3 * time.Second)}
	job := core.Job{ID: "j", Schedule: core.Every(time.Second), NotBefore: from, NotAfter: from.Add(19 * time.Second), Recover: core.RecoverRerun}
	s.jobs = []core.JobStatus{{Job: job, Counts: h.counts}}
	w := evidence.NewWriter(s.dir)
	for _, e := range h.log {
		e.End = e.Start
		if err := w.Write(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	r := s.collectResult()
	r.lostSessions, r.lostRuns, r.refusals = h.lostSessions, h.lostRuns, h.refusals
	return s.verdict(r)
}

func (h *history) delay() {
	for i := 3; i < len(h.log); i++ {
		h.log[i].Start = h.log[i].Start.Add(time.Hour)
	}
}

func (h *history) duplicate() {
	again := h.log[4]
	again.Pod, again.Session = "b", "b1"
	h.log = append(h.log, again)
}

// skip removes the executions from index i to j-1 and counts them as misfires.
func (h *history) skip(i, j uint64) {
	h.log = append(h.log[:i], h.log[j:]...)
	h.counts.Succeeded -= j - i
	h.counts.SkippedMisfire += j - i
}

func (h *history) omit()       { h.log = slices.Delete(h.log, 4, 5) }
func (h *history) startEarly() { h.log[4].Start = h.log[4].Fire.Add(-100 * time.Millisecond) }
func (h *history) stall()      { h.log[4].Start = h.log[6].Start }
func (h *history) lowerToken() { h.log[4].Token = 1 }
func (h *history) refuse()     { h.refusals = []logEntry{{Time: h.log[5].Start, Pod: "a", Job: "j"}} }

func (h *history) loseRun() {
	h.counts.Succeeded, h.counts.Lost = 19, 1
	h.lostRuns = []logEntry{{Job: "j", Fire: h.log[4].Fire}}
}

// rerun adds a second attempt of the last trigger.
func (h *history) rerun() {
	again := h.log[19]
	again.Pod, again.Session, again.Attempt, again.Token, again.Start = "b", "b1", 2, 200, again.Start.Add(time.Second)
	h.log = append(h.log, again)
}

// expire makes the fault one in which sessions may expire, and loses the given session.
func (h *history) expire(session string) {
	h.fault.sessionsExpire, h.lostSessions = true, []string{session}
}

// kill makes the fault one in which the pod is killed just after execution i has started.
func (h *history) kill(pod string, i int) {
	h.fault.sessionsExpire, h.exited = true, map[string]time.Time{pod: h.log[i].Start.Add(time.Millisecond)}
}

// TestVerdict checks that a safety violation in the execution log fails a fault test, and that the
// effects of a busy machine do not.
func TestVerdict(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*history)
		want   string // part of the error; empty if the test must pass
	}{
		{"on time", func(*history) {}, ""},
		{"an hour late", (*history).delay, ""},
		{"slow recovery", func(h *history) { h.skip(3, 17) }, ""},
		{"a run lost with its session", func(h *history) { h.loseRun(); h.expire("a1") }, ""},
		{"a stalled start in a lost session", func(h *history) { h.stall(); h.expire("a1") }, ""},
		{"a duplicate", (*history).duplicate, "executed twice"},
		{"a duplicate on a busy machine", func(h *history) { h.delay(); h.expire("a1"); h.duplicate() }, "executed twice"},
		{"a missing execution", (*history).omit, "unaccounted for"},
		{"an early start", (*history).startEarly, "before its fire time"},
		{"no recovery", func(h *history) { h.skip(3, 20) }, "never recovered"},
		{"two runs after the fault", func(h *history) { h.skip(3, 18) }, "never recovered"},
		{"never three consecutive runs", func(h *history) { h.skip(17, 18); h.skip(14, 15); h.skip(3, 12) }, "never recovered"},
		{"a session that expires early", func(h *history) { h.lostSessions = []string{"a1"} }, "expired early"},
		{"a run lost with a session that expires early", func(h *history) { h.loseRun(); h.lostSessions = []string{"a1"} }, "no session may expire"},
		{"a run lost with another session", func(h *history) { h.loseRun(); h.expire("a0") }, "live sessions"},
		{"a run lost with its pod", func(h *history) { h.loseRun(); h.kill("a", 4) }, ""},
		{"a run lost with another pod", func(h *history) { h.loseRun(); h.kill("b", 4) }, "live sessions"},
		{"a run lost after its pod restarted", func(h *history) { h.loseRun(); h.kill("a", 3) }, "live sessions"},
		{"a rerun after a lost session", func(h *history) { h.rerun(); h.expire("a1") }, ""},
		{"a rerun after another lost session", func(h *history) { h.rerun(); h.expire("b1") }, "live sessions"},
		{"a refusal on a pod that lost no session", func(h *history) { h.refuse(); h.expire("b1") }, "live sessions"},
		{"a run lost in a live session", (*history).loseRun, "no session may expire"},
		{"a stalled start in a live session", (*history).stall, "started after token"},
		{"a lower token in a lost session", func(h *history) { h.lowerToken(); h.expire("a1") }, "started after token"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := newHistory()
			tc.change(h)
			err := h.verdict(t)
			if (err == nil) != (tc.want == "") || !strings.Contains(fmt.Sprint(err), tc.want) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
		})
	}
}
