package benchreport

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/bench/figure"
)

func textOf(t *testing.T, files ...*figure.File) string {
	t.Helper()
	var text strings.Builder
	if err := Of(files...).WriteText(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestTextFitsATerminal(t *testing.T) {
	t.Parallel()
	var files []*figure.File
	for _, name := range []string{"belfry", "asynq", "river", strings.Repeat("long", 30)} {
		f := fileForTest()
		for i := range f.Figures {
			f.Figures[i].Subject.Name = name
		}
		files = append(files, f)
	}
	text := textOf(t, files...)
	for line := range strings.SplitSeq(text, "\n") {
		if width(line) > 80 {
			t.Errorf("the line is too wide: %s", line)
		}
	}
	const value = "16.5 ms (11-22)"
	if got, one := strings.Count(text, value), strings.Count(textOf(t, files[0]), value); one == 0 || got != len(files)*one {
		t.Errorf("%d schedulers have the value %d times, and one has it %d times", len(files), got, one)
	}
}

func TestTextEndsWithSummaryAndHasNoEmptyTable(t *testing.T) {
	t.Parallel()
	redis, raft := figure.Subject{Name: "belfry", Store: "redis"}, figure.Subject{Name: "belfry", Store: "raft, 3 voters"}
	text := textOf(t, &figure.File{Figures: []figure.Figure{
		{Subject: redis, Part: figure.Base, Measures: figure.Measures{figure.PodsCPU: 0.1, figure.StoreCPU: 0.025}},
		{Subject: raft, Part: figure.Base, Measures: figure.Measures{figure.PodsCPU: 0.36}},
		{Subject: raft, Part: figure.Base, LeftOut: "no time"},
		{Subject: redis, Part: figure.Ceiling, Measures: figure.Measures{figure.CeilingRate: 5254}},
		{Subject: raft, Part: figure.Ceiling, Failed: "no leader"},
		{Subject: redis, Part: figure.Stall, LeftOut: "no time"},
	}})
	const want = `
note: some results have fewer repeats than requested: no time
note: belfry, raft, 3 voters, ceiling: failed: no leader
note: belfry, redis, stall: skipped: no time

Summary
                                                  redis      raft
                                                         3 voters
  Jobs: 0 pods, 0 triggers/s
    CPU per 1,000 triggers (belfry: ahead)       125 ms    360 ms
    max. burst rate, p99<50 ms (belfry: ahead)  5,250/s    failed
`
	if !strings.HasSuffix(text, want) || strings.Contains(text, "frozen") {
		t.Errorf("got\n%s\nwant no table for a frozen store, and this ending:%s", text, want)
	}
}

// TestRepeats checks that non-adjacent repeats are grouped and that an absent measure does not count as
// zero.
func TestRepeats(t *testing.T) {
	t.Parallel()
	a, b := figure.Subject{Name: "a", Store: "x"}, figure.Subject{Name: "a", Store: "y"}
	got := summarize([]figure.Figure{
		{Subject: a, Part: figure.Base, Measures: figure.Measures{figure.LateP50: 3, figure.LateP99: 10}},
		{Subject: b, Part: figure.Base, Measures: figure.Measures{figure.LateP50: 7}},
		{Subject: a, Part: figure.Base, Failed: "broke"},
		{Subject: a, Part: figure.Base, Measures: figure.Measures{figure.LateP50: 1}},
		{Subject: a, Part: figure.Rate},
		{Subject: a, Part: figure.Base, Workload: figure.Workload{Jobs: 1}},
	})
	if len(got) != 4 {
		t.Fatalf("got %+v", got)
	}
	for m, want := range map[figure.Measure]string{figure.LateP50: "2 ms (1-3)", figure.LateP99: "10 ms", figure.LateMax: "n/a"} {
		if text := got[0].spread(m).text("ms"); text != want {
			t.Errorf("%s is %q, want %q", m, text, want)
		}
	}
}

// TestEveryMeasureIsShown checks that no result is available only as JSON.
func TestEveryMeasureIsShown(t *testing.T) {
	t.Parallel()
	text := textOf(t, fileForTest())
	for _, info := range figure.Infos() {
		if !strings.Contains(text, "\n  "+info.Title+"  ") {
			t.Errorf("%s has no row", info.Measure)
		}
	}
}
