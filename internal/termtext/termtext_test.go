package termtext

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// visibleCases maps outputs to their visible text.
func visibleCases() map[string]string {
	return map[string]string{
		"one\r\ntwo\r\r\n\nfour \n\n":                      "one\ntwo\n\nfour",
		"\x1b[1;31mERROR\x1b(B\x1b[m\x0f: x":               "ERROR: x",
		"10%\r50%\r100%\r":                                 "100%",
		"copying 100%\rdone":                               "doneing 100%",
		"copying 100%\rdone\x1b[K":                         "done",
		"copying 100%\x1b[2K\x1b[1Gdone":                   "done",
		"copying\x1b[1000Ddone\x1b[0K":                     "done",
		"abcdef\b\b\b\x1b[1K":                              "    ef",
		"\b\b|\b/\bé\bok":                                  "ok",
		"one\n\x1b[2J\x1b[9;9H\x1b[?25l\x1bctwo":           "one\ntwo",
		"\x1b]8;;file:///“Ü”\x1b\\link\x1b]8;;\a":          "link",
		"\x1bPq#0\x1b\\a\x1b_Gx\x1b\\b":                    "ab",
		"a\x1b]0;unterminated\nb\x1b[12\nc\x1b\nd\x1bé":    "a\nb\nc\ndé",
		"caf\xe9\n\x9d\x90b\xe2\x82":                       "caf\uFFFD\n\uFFFD\uFFFDb\uFFFD",
		"\x00\x7f\u009b31m\u202e\tx\a":                     "???31m?\tx",
		"\x1b]" + strings.Repeat("x", maxSequence-2) + "y": "y",
		strings.Repeat("x", Width) + "\ry":                 "y" + strings.Repeat("x", Width-1),
		strings.Repeat("x", Width+1) + "\ry":               strings.Repeat("x", Width) + "y",
	}
}

func TestVisibleText(t *testing.T) {
	t.Parallel()
	for output, want := range visibleCases() {
		if got := Plain(output); got != want {
			t.Errorf("%.80q shows %.80q, want %.80q", output, got, want)
		}
	}
}

func TestStyles(t *testing.T) {
	t.Parallel()
	for params, want := range map[string]string{
		"1;31":                                   `"color":"#cd0000","bold":true,`,
		"92;104":                                 `"color":"#20d020","background":"#5090ff",`,
		"38;5;208;48;5;255":                      `"color":"#ff8700","background":"#eeeeee",`,
		"38;2;1;2;999;4":                         `"color":"#0102ff","underline":true,`,
		"38:2::1:2:3;48:2:0:0:0":                 `"color":"#010203","background":"#000000",`,
		"38:5:1;4:3":                             `"color":"#cd0000","underline":true,`,
		"2;3;7;9":                                `"dim":true,"italic":true,"inverse":true,"strike":true,`,
		"1;2;3;4;7;9;31;41;22;23;24;27;29;39;49": ``,
		"31;;4;4:0":                              ``,
		"58;5;1;8":                               ``,
		"38;5":                                   ``,
		">4;1":                                   ``,
	} {
		got, err := json.Marshal(Spans("\x1b[" + params + "mx"))
		if err != nil || string(got) != `[{`+want+`"text":"x"}]` {
			t.Errorf("%s: got %s, %v; want %s", params, got, err, want)
		}
		var decoded []Span
		if err := json.Unmarshal(got, &decoded); err != nil {
			t.Error(err)
		}
		again, err := json.Marshal(decoded)
		if err != nil || !bytes.Equal(again, got) {
			t.Errorf("%s was decoded as %s", got, again)
		}
	}
}

func TestTrimCut(t *testing.T) {
	t.Parallel()
	for _, sequence := range []string{"\x1b[1;38;5;208m", "\x1b[2K", "€"} {
		for cut := range len(sequence) {
			tail := sequence[cut:] + "text\x1b[0m"
			if got := Plain(TrimCut(tail)); got != "text" && tail != "€text\x1b[0m" {
				t.Errorf("%q shows %q", tail, got)
			}
		}
	}
	dots := func(n int) string { return strings.Repeat(".", n) }
	for _, end := range []string{"]0;title\a", "0;my title\a", "]1337;x\a", "ple.com/\x1b\\", "0;" + dots(maxSequence-3) + "\a"} {
		if got := TrimCut(end + "text"); got != "text" {
			t.Errorf("%.40q became %.40q", end, got)
		}
	}
	for _, tail := range []string{
		"5ms later", "[main] started", "message", "[INFO] \x1b[1mx",
		"ERROR: disk full\a\n", "ERROR\a\x1b[0m", dots(20_000) + "ERROR: disk full\a\n", "0;" + dots(maxSequence-2) + "\a",
		dots(maxSequence) + "\x1b\\",
	} {
		if got := TrimCut(tail); got != tail {
			t.Errorf("%.40q became %.40q", tail, got)
		}
	}
}

func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"\r\x1b[32m42%", "x", "\x1b[1", "1;", "\x1b]"} {
		r := NewRenderer(func(Line, bool) {})
		r.Feed([]byte("\x1b[" + strings.Repeat(part, 1<<20/len(part))))
		if len(r.row) > Width || cap(r.row) > 2*Width || cap(r.scanner.sequence) > 2*maxSequence {
			t.Errorf("%q: %d cells and %d bytes", part, cap(r.row), cap(r.scanner.sequence))
		}
	}
}

// FuzzRenderer checks that no control character survives, that no line is lost, that the division
// into writes has no effect, and that [Line.ANSI] reproduces a line.
func FuzzRenderer(f *testing.F) {
	for output := range visibleCases() {
		f.Add(output[:min(len(output), 100)], uint8(0))
	}
	f.Add("\x1b[1;38;5;9;48:2::1:2:3ma\nb\x1b[97;100mc", uint8(2))
	f.Fuzz(func(t *testing.T, output string, step uint8) {
		movedUp := false
		render := func(size int) (rows []Line, lines int) {
			r := NewRenderer(func(row Line, wrapped bool) {
				rows = append(rows, slices.Clone(row))
				if !wrapped {
					lines++
				}
			})
			for part := range slices.Chunk([]byte(output+"\n"), size) {
				r.Feed(part)
			}
			movedUp = r.TakeReach() > 0
			r.Flush()
			return rows, lines
		}
		rows, lines := render(len(output) + 1)
		if want := strings.Count(output, "\n") + 1; lines > want || lines < want && !movedUp {
			t.Fatalf("%d lines, want %d", lines, want)
		}
		if split, _ := render(int(step) + 1); !slices.EqualFunc(rows, split, slices.Equal) {
			t.Fatalf("got %v in parts, and %v at once", split, rows)
		}
		for _, row := range rows {
			text := row.Text()
			if !utf8.ValidString(text) || strings.ContainsFunc(text, IsControl) || Strip(row.ANSI()) != text {
				t.Fatalf("unsafe text %q", row.ANSI())
			}
			if again := joined(row.ANSI()); !slices.Equal(again, row.TrimRight()) {
				t.Fatalf("%q was reproduced as %q", row.ANSI(), again.ANSI())
			}
		}
		flat := strings.NewReplacer("\n", "").Replace
		if !strings.HasSuffix(output, TrimRemainder(output)) || flat(TrimCut(output)) != flat(TrimRemainder(output)) {
			t.Fatalf("TrimCut returned %q", TrimCut(output))
		}
	})
}
