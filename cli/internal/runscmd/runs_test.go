package runscmd

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestRunsPageByPage checks that paging with any limit returns the same outcomes as an unlimited
// query. In virtual time most outcomes end at the same instant, which exercises the cursor's
// tie-breaking.
func TestRunsPageByPage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		store := memory.New()
		s, stop := clitest.StartPod(t, store, "p", func(_ context.Context, run core.Run) error {
			if run.Job > "job-5" {
				return errors.New("no")
			}
			return nil
		})
		for i := range 10 {
			if err := s.Put(t.Context(), core.Job{ID: "job-" + strconv.Itoa(i), Handler: "work", Keep: 4, Schedule: core.Every(time.Second)}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		stop()
		for _, kinds := range [][]core.OutcomeKind{nil, {core.Failed}, {core.Succeeded}} {
			whole := triggers(t, s, runQuery{outcomes: kinds})
			if len(whole) < 20 {
				t.Errorf("only %d outcomes", len(whole))
			}
			for _, limit := range []int{1, 3, 7, len(whole)} {
				q := runQuery{outcomes: kinds, limit: limit}
				var paged []string
				for {
					found, err := q.read(t.Context(), client.FromScheduler(s))
					if err != nil {
						t.Fatal(err)
					}
					for i := range found.lines {
						paged = append(paged, found.lines[i].String())
					}
					if !found.more {
						break
					}
					if q.before, err = parseCursor(cursorOf(found.lines[len(found.lines)-1].Outcome).String()); err != nil {
						t.Fatal(err)
					}
				}
				if !slices.Equal(paged, whole) {
					t.Errorf("%v with limit %d: the %d paged outcomes differ from the %d unpaged ones", kinds, limit, len(paged), len(whole))
				}
			}
		}
	})
}

func triggers(t *testing.T, s *core.Scheduler, q runQuery) []string {
	t.Helper()
	found, err := q.read(t.Context(), client.FromScheduler(s))
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for i := range found.lines {
		all = append(all, found.lines[i].String())
	}
	return all
}

func TestCursor(t *testing.T) {
	t.Parallel()
	want := cursor{time.Date(2026, 1, 2, 3, 4, 5, 678_901_000, time.UTC), core.Trigger{Job: "a@b,c", Fire: time.Date(2026, 1, 2, 3, 4, 5, 1000, time.UTC)}}
	if got, err := parseCursor(want.String()); err != nil || got.compare(want) != 0 {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, text := range []string{"x", "2026-01-02T03:04:05Z", "2026-01-02T03:04:05Z,", "2026-01-02T03:04:05Z,a@", "2026-01-02T03:04:05Z,@2026-01-02T03:04:05Z", ",a@2026-01-02T03:04:05Z"} {
		if _, err := parseCursor(text); err == nil {
			t.Errorf("%q was accepted as a cursor", text)
		}
	}
}

// TestFollowReportsMissedOutcomes checks that outcomes that leave a short history between polls are
// counted, and that no outcome is printed twice.
func TestFollowReportsMissedOutcomes(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	line := func(second int) runLine {
		end := at.Add(time.Duration(second) * time.Second)
		return runLine{Outcome: &core.Outcome{Job: "j", Fire: end, Count: 1, Kind: core.Succeeded, Ended: end}}
	}
	f := &follower{ended: map[string]time.Time{}, newest: at}
	for _, poll := range []struct {
		total   uint64
		seconds []int // newest first
		fresh   int
		missed  uint64
	}{{2, []int{2, 1}, 2, 0}, {3, []int{3, 2}, 1, 0}, {8, []int{8, 7}, 2, 3}, {8, []int{8, 7}, 0, 0}} {
		found := &runsPage{ended: map[string]uint64{"j": poll.total}}
		for _, s := range poll.seconds {
			found.lines = append(found.lines, line(s))
		}
		lines := f.fresh(found)
		if gaps := f.missed(found, lines); len(lines) != poll.fresh || gaps["j"] != poll.missed {
			t.Errorf("%+v: %d lines, missed %v", poll, len(lines), gaps)
		}
	}
}

// TestFollowAlignsManualRuns checks that the initial column widths fit manual runs, which have the
// longest fire times.
func TestFollowAlignsManualRuns(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := &stream{w: &out, format: output.FormatTable}
	at := time.Date(2026, 1, 2, 3, 4, 5, 123_000_000, time.UTC)
	for _, fire := range []time.Time{at, at.Add(500 * time.Microsecond)} {
		o := core.Outcome{Job: "hello", Fire: fire, Kind: core.Succeeded, Ended: at, Attempt: 1, Count: 1}
		if err := s.line(&runLine{Outcome: &o}, at); err != nil {
			t.Fatal(err)
		}
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	column := strings.Index(lines[0], "OUTCOME")
	for _, l := range lines[1:] {
		if strings.Index(l, core.Succeeded.String()) != column {
			t.Errorf("columns are misaligned:\n%s", out.String())
			break
		}
	}
}
