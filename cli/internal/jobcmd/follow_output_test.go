package jobcmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/termtext"
)

// TestLiveOutputIsShownOnce feeds in overlapping 4 KiB tails of a text, followed by the final
// stored tail, and checks that each line is printed exactly once.
func TestLiveOutputIsShownOnce(t *testing.T) {
	t.Parallel()
	const kept = 16 << 10
	all := strings.Builder{}
	for i := range 3000 {
		all.WriteString(strings.Repeat("x", i%7) + " line " + strings.Repeat("\u00e9", i%3) + "\n")
	}
	for _, size := range []int{10, 3000, all.Len()} {
		text := all.String()[:size]
		l, now := newLiveOutput(1, termtext.Line.Text), time.Now()
		var got []string
		for at := 0; at < size-size/5; at += 900 {
			now = now.Add(time.Second)
			o := jobtype.Output{Text: text[max(0, at-4096):at], Wrote: int64(at)}
			got = append(got, l.next(o, now)...)
		}
		got = append(got, l.finish(text[max(0, size-kept):], int64(size))...)
		if want := linesOf(strings.ReplaceAll(text, " \n", "\n"), termtext.Line.Text); !slices.Equal(got, want) {
			t.Errorf("%d bytes in %d lines: printed %d lines, the last being %q", size, len(want), len(got), got[len(got)-1])
		}
	}
}

// TestLiveOutputWithoutLineEnds checks that a prompt without a newline is printed after a delay,
// and that only the last state of a progress bar is printed.
func TestLiveOutputWithoutLineEnds(t *testing.T) {
	t.Parallel()
	l, now := newLiveOutput(1, termtext.Line.Text), time.Now()
	show := func(text string, after time.Duration) []string {
		now = now.Add(after)
		return l.next(jobtype.Output{Text: text, Wrote: int64(len(text))}, now)
	}
	const question = "10%\r20%\rGo on? [y/N] "
	if got := show(question, 0); len(got) != 0 {
		t.Errorf("an incomplete line was printed immediately: %q", got)
	}
	if got := show(question, 6*time.Second); len(got) != 1 || got[0] != "Go on? [y/N]" {
		t.Errorf("got %q", got)
	}
	if got := l.finish(question+"no\n", 0); !slices.Equal(got, []string{"no"}) {
		t.Errorf("remaining output is %q", got)
	}
}

// TestLiveOutputReportsMissedBytes checks the note about output that was overwritten between polls.
func TestLiveOutputReportsMissedBytes(t *testing.T) {
	t.Parallel()
	l := newLiveOutput(1, termtext.Line.Text)
	got := l.next(jobtype.Output{Text: "half\nwhole\n", Wrote: 1011}, time.Now())
	if len(got) != 2 || got[0] != "... 1005 bytes of output are no longer available" || got[1] != "whole" {
		t.Errorf("got %q", got)
	}
}

// TestLiveOutputKeepsColorsBetweenPolls splits the output inside a colored block, and inside an
// escape sequence at the moment when an incomplete line is printed.
func TestLiveOutputKeepsColorsBetweenPolls(t *testing.T) {
	t.Parallel()
	l := newLiveOutput(1, termtext.Line.ANSI)
	now := time.Now()
	var text string
	var got []string
	for _, part := range []string{"\x1b[31mone\n", "two\x1b[3", "2mthree\x1b]0;title\a\n"} {
		text += part
		now = now.Add(lineWait + time.Second)
		got = append(got, l.next(jobtype.Output{Text: text, Wrote: int64(len(text))}, now)...)
	}
	want := []string{"\x1b[31mone\x1b[0m", "\x1b[31mtwo\x1b[0m", "\x1b[32mthree\x1b[0m"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestLiveOutputHoldsRedrawnLines follows a display for 20 seconds. At ten frames for each poll, most
// of the output is missed.
func TestLiveOutputHoldsRedrawnLines(t *testing.T) {
	t.Parallel()
	for _, framesPerPoll := range []int{1, 10} {
		l, now := newLiveOutput(1, termtext.Line.Text), time.Now()
		var text string
		var got, last []string
		for i := range 20 * framesPerPoll {
			text += strings.Repeat("\x1b[1A", len(last))
			last = nil
			for row := range 57 {
				last = append(last, fmt.Sprintf("service %02d: frame %03d", row, i))
			}
			text += strings.Join(last, "\n") + "\n"
			if i%framesPerPoll == 0 {
				now = now.Add(time.Second)
				got = append(got, l.next(jobtype.Output{Text: text[max(0, len(text)-4096):], Wrote: int64(len(text))}, now)...)
			}
		}
		got = append(got, l.finish(text[len(text)-16<<10:], int64(len(text)))...)
		if len(got) > 2*57+1 || !slices.Equal(got[len(got)-57:], last) {
			t.Errorf("%d frames for each poll: want the first and the last frame, got %q", framesPerPoll, got)
		}
	}
}

func TestLiveOutputPrintsChangedLines(t *testing.T) {
	t.Parallel()
	l, now := newLiveOutput(1, termtext.Line.Text), time.Now()
	var text string
	for _, step := range []struct {
		after      time.Duration
		text, want string
	}{
		{0, "a 0\n\nb 0\n", "a 0||b 0"},
		{time.Second, "\x1b[Ab 1\n", ""},
		{time.Second, "\x1b[Alog\nb 2\n", "log"},
		{redrawWait, "\x1b[Ab 3\n", "b 3"},
		{time.Second, "\x1b[4Aa 1\r\x1b[4B", ""},
		{lineWait, "", ""},
		{time.Second, "", "a 1"},
	} {
		text += step.text
		now = now.Add(step.after)
		if got := strings.Join(l.next(jobtype.Output{Text: text, Wrote: int64(len(text))}, now), "|"); got != step.want {
			t.Errorf("after %q: got %q, want %q", text, got, step.want)
		}
	}
}
