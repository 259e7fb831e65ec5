package archive

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/termtext"
)

// storeTracked stores each part of an output as an object, except for the parts with the indexes in
// missing. It returns a function that reads all pages of a query.
func storeTracked(t *testing.T, output string, size int, missing ...int) func(LinesQuery) (Log, []Line) {
	t.Helper()
	a := must(Open(t.TempDir(), nil))
	log := LogQuery{Job: "deploy", Fire: time.Now()}
	folder := filepath.Join(a.url, idOfRun(log.Job, log.Fire).folder())
	check(t, os.MkdirAll(folder, 0o700))
	cursor := termtext.NewTracker()
	var c chunk
	for i, part := range slices.Collect(slices.Chunk([]byte(output), size)) {
		c = chunk{attempt: 1, offset: c.end(), size: int64(len(part)), line: c.line + c.lines, lines: int64(strings.Count(string(part), "\n"))}
		c.flags = c.track(cursor, part)
		if !slices.Contains(missing, i) {
			check(t, os.WriteFile(filepath.Join(folder, c.name()), a.encoder().EncodeAll(part, nil), 0o600))
		}
	}
	return func(q LinesQuery) (_ Log, lines []Line) {
		q.LogQuery = log
		for {
			page := must(a.Lines(t.Context(), q))
			lines = append(lines, page.Lines...)
			if q.From = page.Next; q.From == 0 {
				return page.Log, lines
			}
		}
	}
}

// redrawn returns the output of a program that redraws 57 lines, as Docker Compose does.
func redrawn(frames int) string {
	var b strings.Builder
	for frame := range frames {
		b.WriteString(strings.Repeat("\x1b[1A", min(frame, 1)*57) + "\x1b[0G\x1b[?25l")
		for row := range 57 {
			fmt.Fprintf(&b, "service %02d \x1b[34mframe %03d\x1b[0m\n", row+1, frame+1)
		}
		b.WriteString("\x1b[?25h")
	}
	return b.String()
}

func frameAt(first int64, frame int, cut bool) (lines []Line) {
	for row := range int64(57) {
		lines = append(lines, Line{first + row, fmt.Sprintf("service %02d frame %03d", row+1, frame), cut})
	}
	return lines
}

func TestRedrawnLinesAppearOnce(t *testing.T) {
	t.Parallel()
	read := storeTracked(t, redrawn(800), chunkSize)
	if log, got := read(LinesQuery{}); log.Lines != 57 || log.Redraws != 57 || !slices.Equal(got, frameAt(1, 800, false)) {
		t.Errorf("got %+v with %v", log, got)
	}
	if _, got := read(LinesQuery{Search: "frame 799"}); len(got) > 0 {
		t.Errorf("the search found overwritten text: %v", got)
	}
}

func TestOnlyTheEndsOfALongRedrawAreRead(t *testing.T) {
	t.Parallel()
	_, got := storeTracked(t, "start\n"+redrawn(80), 500)(LinesQuery{})
	if want := append([]Line{{1, "start", false}}, frameAt(2, 80, true)...); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestRedrawContinuesAfterAGap(t *testing.T) {
	t.Parallel()
	for _, missing := range []int{0, 7} {
		log, got := storeTracked(t, redrawn(8), 1000, missing)(LinesQuery{Limit: 20})
		if len(got) > 2*57 || !slices.Equal(got[len(got)-57:], frameAt(log.Lines-56, 8, false)) {
			t.Errorf("without chunk %d: got %+v with %v", missing, log, got)
		}
	}
}

func TestLogOfAnOlderPodKeepsItsLineNumbers(t *testing.T) {
	t.Parallel()
	got := linesOfObjects(t, []string{"a\n", "\x1b[Ab\n\x1b[m"}, [2]int{}, LinesQuery{})
	if !slices.Equal(got, []Line{{1, "a", false}, {2, "b", false}, {3, "", false}}) {
		t.Errorf("got %v", got)
	}
}

// TestPagesMatchTheWholeLog divides random output into random chunks and pages.
func TestPagesMatchTheWholeLog(t *testing.T) {
	t.Parallel()
	pieces := []string{
		"\n", "a\n", "bé\n", "12345", "\r", "\x1b[A", "\x1b[3A", "\x1b[999F", "\x1b[B", "\x1b[999E", "\x1b[4C", "\x1b7", "\x1b8",
		"\x1b[J", "\x1b[2K", "\x1b]0;", "\xc3", strings.Repeat("\n", 60), strings.Repeat("w", 300),
	}
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		var output []byte
		for range 200 {
			output = append(output, pieces[random.IntN(len(pieces)-int(seed%3))]...)
		}
		var want []Line
		r := termtext.NewRenderer(func(row termtext.Line, _ bool) {
			want = append(want, Line{Number: int64(len(want) + 1), Text: row.Text()})
		})
		r.Feed(output)
		r.Flush()
		log, got := storeTracked(t, string(output), len(output)/(1+random.IntN(20)))(LinesQuery{Limit: 1 + len(want)/(1+random.IntN(8))})
		if log.Lines != int64(len(want)) || !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %d lines %.9v, want %.9v", seed, log.Lines, got, want)
		}
	}
}
