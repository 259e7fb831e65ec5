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

// A history is the execution log and the counters of one job that fires ten times.
type history struct {
	log          []evidence.Execution
	counts       core.Counts
	lostSessions []string
}

// newHistory returns a history in which every trigger ran once and on time.
func newHistory() *history {
	h := &history{counts: core.Counts{Fires: 10, Succeeded: 10}}
	fire := time.Unix(1_700_000_000, 0).UTC()
	for i := range uint64(10) {
		h.log = append(h.log, evidence.Execution{Job: "j", Fire: fire, Start: fire, Pod: "a", Session: "a1", Attempt: 1, Token: 100 + i})
		fire = fire.Add(time.Second)
	}
	return h
}

// verdict writes the execution log and judges it as the outcome of a fault in the third second.
func (h *history) verdict(t *testing.T) error {
	t.Helper()
	from := newHistory().log[0].Fire
	s := &testEnv{fault: &fault{}, backend: &redisBackend{}, t: t, dir: t.TempDir(), from: from, begin: from.Add(2 * time.Second), end: from.Add(3 * time.Second)}
	job := core.Job{ID: "j", Schedule: core.Every(time.Second), NotBefore: from, NotAfter: from.Add(9 * time.Second)}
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
	r.lostSessions = h.lostSessions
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

func (h *history) omit()        { h.log = slices.Delete(h.log, 4, 5) }
func (h *history) startEarly()  { h.log[4].Start = h.log[4].Fire.Add(-100 * time.Millisecond) }
func (h *history) stall()       { h.log[4].Start = h.log[6].Start }
func (h *history) lowerToken()  { h.log[4].Token = 1 }
func (h *history) loseRun()     { h.counts.Succeeded, h.counts.Lost = 9, 1 }
func (h *history) loseSession() { h.lostSessions = []string{"a1"} }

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
		{"slow recovery", func(h *history) { h.skip(3, 9) }, ""},
		{"a run lost with its session", func(h *history) { h.loseRun(); h.loseSession() }, ""},
		{"a stalled start in a lost session", func(h *history) { h.stall(); h.loseSession() }, ""},
		{"a duplicate", (*history).duplicate, "executed twice"},
		{"a duplicate on a busy machine", func(h *history) { h.delay(); h.loseSession(); h.duplicate() }, "executed twice"},
		{"a missing execution", (*history).omit, "unaccounted for"},
		{"an early start", (*history).startEarly, "before its fire time"},
		{"no recovery", func(h *history) { h.skip(3, 10) }, "never recovered"},
		{"a run lost in a live session", (*history).loseRun, "no session died"},
		{"a stalled start in a live session", (*history).stall, "started after token"},
		{"a lower token in a lost session", func(h *history) { h.lowerToken(); h.loseSession() }, "started after token"},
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
