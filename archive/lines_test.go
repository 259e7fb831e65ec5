package archive_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/termtext"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A lineReader queries the lines of one log.
type lineReader func(archive.LinesQuery) (archive.LinesPage, error)

// withLog archives a run that prints the parts, with enough time between them to end a chunk.
func withLog(t *testing.T, parts []string, test func(*testing.T, lineReader)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		a, err := archive.Open(t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		store := memory.New()
		defer store.Close()
		w := archive.NewWriter(a, nil)
		opts := core.Options{Logger: slog.New(slog.DiscardHandler)}
		w.Attach(&opts)
		s, err := core.New(store, &opts)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		s.Handle("print", func(_ context.Context, run core.Run) error {
			defer stop()
			for _, part := range parts {
				io.WriteString(run.Output(), part)
				time.Sleep(time.Minute)
			}
			return nil
		})
		w.Start(ctx, s, store)
		err = s.Put(ctx, core.Job{ID: "a", Handler: "print", Schedule: core.Manual()})
		_, runErr := s.RunNow(ctx, "a")
		if err := errors.Join(err, runErr, s.Run(ctx), w.Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		test(t, func(q archive.LinesQuery) (archive.LinesPage, error) {
			q.Job = "a"
			return a.Lines(t.Context(), q)
		})
	})
}

// pages reads all pages of a query. It joins lines with "|" and puts matches in angle brackets. A
// context line has "-" instead of ":" after its number, and "~" marks a cut.
func (read lineReader) pages(t *testing.T, q archive.LinesQuery) (pages []string) {
	t.Helper()
	for {
		page, err := read(q)
		if err != nil {
			t.Fatal(err)
		}
		var lines []string
		for _, line := range page.Styled {
			lines = append(lines, sketchLine(line))
		}
		pages = append(pages, strings.Join(lines, "|"))
		if page.Next == 0 {
			return pages
		}
		q.From = page.Next
	}
}

func sketchLine(line archive.StyledLine) string {
	cut := map[bool]string{true: "~"}
	var text strings.Builder
	fmt.Fprint(&text, line.Number, map[bool]string{false: ":", true: "-"}[line.Context], cut[line.CutStart])
	for _, span := range line.Spans {
		fmt.Fprintf(&text, map[bool]string{false: "%s", true: "<%s>"}[span.Match], span.Text)
	}
	return text.String() + cut[line.CutEnd]
}

func TestLinesAreSearchedAsShown(t *testing.T) {
	bar := strings.Repeat("\rupload [####] 50%", 100_000)
	parts := []string{"\x1b[1;3", "1mERROR\x1b[0m: caf\xc3", "\xa9 error: café\r\n\x1b]0;stray\n" + bar, "\r\x1b[KFATAL quota\n\x1b[32mgreen\nstill"}
	withLog(t, parts, func(t *testing.T, read lineReader) {
		for search, want := range map[string]string{
			"":            "1:ERROR: café error: café|2:|3:FATAL quota|4:green|5:still",
			"error: café": "1:<ERROR><: café> <error: café>",
			"fatal":       "3:<FATAL> quota",
			"upload":      "",
			"31m":         "",
		} {
			if got := read.pages(t, archive.LinesQuery{Search: search}); !slices.Equal(got, []string{want}) {
				t.Errorf("search for %q: got %.200q, want %q", search, got, want)
			}
		}
		page, err := read(archive.LinesQuery{From: 5})
		if err != nil || len(page.Lines) != 1 || page.Lines[0].Text != "still" || page.Styled[0].Spans[0].Color == 0 {
			t.Errorf("the color of the previous line is lost: %+v, %v", page, err)
		}
	})
}

// TestMatchIsNeverCut puts a match at the limit of a line's text, and across the renderer's rows.
func TestMatchIsNeverCut(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	longest := strings.Repeat("é", 2048)
	lines := []string{x(4090) + "needle", x(4091) + "needle", x(16<<10-3) + "needle" + x(5000), "needle" + x(40_000), x(14_000) + longest + "x"}
	withLog(t, []string{strings.Join(lines, "\n")}, func(t *testing.T, read lineReader) {
		want := []string{"1:" + x(4090) + "<needle>", "2:~" + x(100) + "<needle>", "3:~" + x(100) + "<needle>" + x(3990) + "~", "4:<needle>" + x(4090) + "~", ""}
		if got := read.pages(t, archive.LinesQuery{Search: "NEEDLE", Limit: 1}); !slices.Equal(got, want) {
			t.Errorf("got %.120q", got)
		}
		if got := read.pages(t, archive.LinesQuery{Search: longest}); got[0] != "5:~<"+longest+">~" {
			t.Errorf("the longest search returned %.120q", got)
		}
	})
}

func TestContextLines(t *testing.T) {
	withLog(t, []string{"a\nb\nc\nhit\nd\nhit\ne\nf\n", "g\nh\ni\nhit\nhit"}, func(t *testing.T, read lineReader) {
		for limit, want := range map[int][]string{
			9: {"2-b|3-c|4:<hit>|5-d|6:<hit>|7-e|8-f|10-h|11-i|12:<hit>|13:<hit>"},
			1: {"2-b|3-c|4:<hit>|5-d", "6:<hit>|7-e|8-f", "10-h|11-i|12:<hit>", "13:<hit>"},
		} {
			if got := read.pages(t, archive.LinesQuery{Search: "hit", Context: 2, Limit: limit}); !slices.Equal(got, want) {
				t.Errorf("limit %d: got %q, want %q", limit, got, want)
			}
		}
		if page, err := read(archive.LinesQuery{Search: "hit", Context: 10}); err != nil || len(page.Lines) != 4 || len(page.Styled) != 13 {
			t.Errorf("got %+v, %v", page, err)
		}
		for _, q := range []archive.LinesQuery{{Context: 11}, {Context: -1}, {Search: "\xc3"}, {Search: strings.Repeat("x", 4097)}} {
			if _, err := read(q); !errors.Is(err, core.ErrInvalid) {
				t.Errorf("%.80v: got %v", q, err)
			}
		}
	})
}

func TestColorfulPageEndsEarly(t *testing.T) {
	line := strings.Repeat("\x1b[31mx\x1b[32my", 2000) + "\n"
	withLog(t, []string{strings.Repeat(line, 14)}, func(t *testing.T, read lineReader) {
		if page, err := read(archive.LinesQuery{}); err != nil || len(page.Lines) != 13 || page.Next != 14 {
			t.Errorf("got %d lines before line %d, %v", len(page.Lines), page.Next, err)
		}
	})
}

// FuzzSearch checks that a search finds the visible text wherever a chunk ends.
func FuzzSearch(f *testing.F) {
	f.Add("one\nT\x1b[1mwo\n\ntwo\r1\nthree two", "two", uint8(7))
	f.Add("one\ntwo\n\x1b[2Atwo\n\x1b7x\n\x1b8\x1b[J", "two", uint8(10))
	f.Fuzz(func(t *testing.T, text, search string, at uint8) {
		if len(text) > maxFuzzed || len(search) > maxFuzzed || strings.Contains(search, "\n") || !utf8.ValidString(search) {
			return
		}
		var want []int64
		var number int64
		r := termtext.NewRenderer(func(line termtext.Line, _ bool) {
			number++
			if strings.Contains(foldASCII(line.Text()), foldASCII(search)) {
				want = append(want, number)
			}
		})
		r.Feed([]byte(text + "\n"))
		r.Flush()
		cut := min(int(at), len(text))
		withLog(t, []string{text[:cut], text[cut:] + "\n"}, func(t *testing.T, read lineReader) {
			page, err := read(archive.LinesQuery{Search: search, Limit: maxFuzzed + 1, Context: 1})
			if err != nil || !slices.EqualFunc(page.Lines, want, func(l archive.Line, n int64) bool { return l.Number == n }) {
				t.Errorf("found %v, %v; want %v", page.Lines, err, want)
			}
		})
	})
}

// maxFuzzed keeps the fuzzed lines within one page.
const maxFuzzed = 999

func foldASCII(text string) string {
	return strings.Map(func(r rune) rune {
		if r < utf8.RuneSelf {
			return unicode.ToLower(r)
		}
		return r
	}, text)
}
