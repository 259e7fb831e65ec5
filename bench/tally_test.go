package bench

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/base/percentile"
)

// begin returns a fixed time on a whole second.
func begin() time.Time { return time.Unix(1_700_000_000, 0) }

// perfectRecords returns records in which each trigger of the window runs once, one millisecond
// late. The pods take turns.
func perfectRecords(w *Workload, window span) [][]record {
	pods := make([][]record, w.Pods)
	for n := range w.Jobs {
		s := w.schedule(n, time.Time{})
		i := 0
		for f := s.Next(window.From.Add(-time.Millisecond)); f.Before(window.To); f = s.Next(f) {
			start := f.Add(time.Millisecond)
			pod := (n + i) % w.Pods
			pods[pod] = append(pods[pod], record{
				job: uint32(n), attempt: 1, fire: f.UnixNano(), start: start.UnixNano(), end: start.UnixNano(), token: uint64(f.UnixMicro()),
			})
			i++
		}
	}
	return pods
}

// figures holds the counts of a tally, without the lateness.
type figures struct{ expected, executions, duplicates, missing, unexpected, disorder, early int }

func (t *tally) figures() figures {
	return figures{t.Expected, t.Executions, t.Duplicates, t.Missing, t.Unexpected, t.Disorder, t.Early}
}

func TestCount(t *testing.T) {
	t.Parallel()
	w := workloadForTest()
	w.Jobs = 3
	window := span{From: begin(), To: begin().Add(4 * time.Second)}
	second := int64(time.Second)
	for _, c := range []struct {
		name   string
		breaks func(pods [][]record) [][]record
		want   figures
	}{
		{"each once", func(p [][]record) [][]record { return p }, figures{expected: 12, executions: 12}},
		{"no records", func([][]record) [][]record { return make([][]record, 2) }, figures{expected: 12, missing: 12}},
		{"one is missing", func(p [][]record) [][]record {
			p[0] = p[0][1:]
			return p
		}, figures{expected: 12, executions: 11, missing: 1}},
		{"both pods execute one", func(p [][]record) [][]record {
			x := p[0][0]
			x.start += int64(time.Millisecond)
			p[1] = append(p[1], x)
			return p
		}, figures{expected: 12, executions: 13, duplicates: 1}},
		{"one pod executes one three times", func(p [][]record) [][]record {
			p[1] = append(p[1], p[1][2], p[1][2])
			return p
		}, figures{expected: 12, executions: 14, duplicates: 2}},
		{"a second attempt is an execution too many", func(p [][]record) [][]record {
			x := p[0][0]
			x.attempt, x.token = 2, x.token+1
			p[0] = append(p[0], x)
			return p
		}, figures{expected: 12, executions: 13, duplicates: 1}},
		{"one doubled and one missing do not make up for each other", func(p [][]record) [][]record {
			p[0][1] = p[0][0]
			return p
		}, figures{expected: 12, executions: 12, duplicates: 1, missing: 1}},
		{"unknown job", func(p [][]record) [][]record {
			x := p[0][0]
			x.job = 3
			y := x
			y.job = jobNumber("stranger")
			p[0] = append(p[0], x, y)
			return p
		}, figures{expected: 12, executions: 12, unexpected: 2}},
		{"unscheduled times between two fire times and after the last", func(p [][]record) [][]record {
			x, y := p[0][0], p[0][0]
			x.fire += second / 2
			y.fire = window.To.UnixNano() - 1
			p[0] = append(p[0], x, y)
			return p
		}, figures{expected: 12, executions: 12, unexpected: 2}},
		{"decreasing token", func(p [][]record) [][]record {
			i := slices.IndexFunc(p[1], func(x record) bool { return x.job == 1 && x.fire == begin().Add(2*time.Second).UnixNano() })
			p[1][i].token = 1
			return p
		}, figures{expected: 12, executions: 12, disorder: 1}},
		{"constant tokens", func(p [][]record) [][]record {
			for pod := range p {
				for i := range p[pod] {
					p[pod][i].token = 7
				}
			}
			return p
		}, figures{expected: 12, executions: 12, disorder: 9}},
		{"a start before its time", func(p [][]record) [][]record {
			p[0][0].start = p[0][0].fire - 1
			return p
		}, figures{expected: 12, executions: 12, early: 1}},
	} {
		got := count(&w, window, window, 0, c.breaks(perfectRecords(&w, window)))
		if got.figures() != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got.figures(), c.want)
		}
		if len(got.late) != got.Expected-got.Missing {
			t.Errorf("%s: the lateness of %d triggers is known, of %d that were executed", c.name, len(got.late), got.Expected-got.Missing)
		}
		sum := 0
		for _, n := range got.perPod {
			sum += n
		}
		if sum != got.Executions {
			t.Errorf("%s: the pods' executions are %d, not %d", c.name, sum, got.Executions)
		}
	}
}

// TestCountKeepsBounds checks that a fire time is expected only within both the window and the
// jobs' bounds. Both intervals are half-open.
func TestCountKeepsBounds(t *testing.T) {
	t.Parallel()
	for _, spread := range []bool{false, true} {
		w := workloadForTest()
		w.Jobs, w.Spread = 4, spread
		window := span{From: begin(), To: begin().Add(3 * time.Second)}
		for _, c := range []struct {
			name   string
			bounds span
			want   int // with all jobs firing together; spread jobs are a quarter of a second apart
			spread int
		}{
			{"the same", window, 12, 12},
			{"wider", span{From: begin().Add(-time.Hour), To: begin().Add(time.Hour)}, 12, 12},
			{"later", span{From: begin().Add(time.Second + time.Millisecond), To: begin().Add(time.Hour)}, 4, 7},
			{"to the beginning of a second", span{From: begin(), To: begin().Add(2 * time.Second)}, 8, 8},
			{"a millisecond longer", span{From: begin(), To: begin().Add(2*time.Second + time.Millisecond)}, 12, 9},
			{"none", span{From: begin().Add(time.Hour), To: begin().Add(2 * time.Hour)}, 0, 0},
		} {
			want := c.want
			if spread {
				want = c.spread
			}
			got := count(&w, window, c.bounds, 0, perfectRecords(&w, intersect(window, c.bounds)))
			if got.figures() != (figures{expected: want, executions: want}) {
				t.Errorf("spread %t, bounds %s: %+v, want %d", spread, c.name, got.figures(), want)
			}
		}
	}
}

// TestCountTakesClocksIntoAccount checks that lateness increases when the store's clock is ahead.
func TestCountTakesClocksIntoAccount(t *testing.T) {
	t.Parallel()
	w := workloadForTest()
	window := span{From: begin(), To: begin().Add(2 * time.Second)}
	pods := perfectRecords(&w, window)
	if got := count(&w, window, window, time.Second, pods); percentile.Of(got.late, 50) != time.Second+time.Millisecond || got.Early != 0 {
		t.Errorf("ahead by a second: p50 %v, %d early", percentile.Of(got.late, 50), got.Early)
	}
	if got := count(&w, window, window, -time.Second, pods); got.Early != got.Executions {
		t.Errorf("behind by a second: %d of %d early", got.Early, got.Executions)
	}
}

// TestCountOfDuplicatesUsesTheFirst checks that a trigger's lateness comes from its first
// execution.
func TestCountOfDuplicatesUsesTheFirst(t *testing.T) {
	t.Parallel()
	w := workloadForTest()
	w.Jobs = 1
	window := span{From: begin(), To: begin().Add(time.Second)}
	x := perfectRecords(&w, window)[0][0]
	late := x
	late.start += int64(time.Hour)
	got := count(&w, window, window, 0, [][]record{{late}, {x}})
	if !reflect.DeepEqual(got.late, []time.Duration{time.Millisecond}) || !reflect.DeepEqual(got.perPod, []int{1, 1}) {
		t.Errorf("lateness %v, pods %v", got.late, got.perPod)
	}
}
