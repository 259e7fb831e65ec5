package jobcmd

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
)

// A liveOutput tracks how much of a running attempt's output has been printed.
type liveOutput struct {
	format  termtext.Format
	attempt int
	wrote   int64     // number of bytes consumed so far
	seen    string    // tail of the consumed output
	line    string    // incomplete last line, preceded by the style that earlier lines left
	since   time.Time // when a line was last printed
}

// lineWait is how long to wait for a newline before printing an incomplete line. A prompt or a
// progress bar may never end its line.
const lineWait = 5 * time.Second

// next returns the lines of o that have not been printed yet.
func (l *liveOutput) next(o core.Output, now time.Time) []string {
	for i := len(o.Text) - 1; i >= max(0, len(o.Text)-utf8.UTFMax); i-- { // defer an incomplete UTF-8 sequence to the next call
		if utf8.RuneStart(o.Text[i]) {
			if !utf8.FullRuneInString(o.Text[i:]) {
				o.Wrote, o.Text = o.Wrote-int64(len(o.Text)-i), o.Text[:i]
			}
			break
		}
	}
	if l.since.IsZero() {
		l.since = now
	}
	var lines []string
	text, missed := o.Since(l.wrote)
	if missed > 0 {
		if _, whole, ok := strings.Cut(text, "\n"); ok { // drop the first line, whose start is missing
			missed, text = missed+int64(len(text)-len(whole)), whole
		} else {
			text = termtext.TrimCut(text)
		}
		lines = linesOf(l.line, l.format)
		l.line = ""
		lines = append(lines, missedOutputNote(missed))
	}
	if text != "" {
		l.wrote, l.seen = o.Wrote, toValidUTF8(strings.TrimLeftFunc(o.Text, func(r rune) bool { return r == utf8.RuneError }))
	}
	l.line += text
	if end := strings.LastIndexByte(l.line, '\n') + 1; end > 0 {
		lines = append(lines, l.take(end)...)
	}
	if len(lines) == 0 && now.Sub(l.since) > lineWait {
		lines = l.take(len(l.line))
	}
	if len(lines) > 0 {
		l.since = now
	}
	return lines
}

// take removes the first n bytes of l.line and returns their lines.
func (l *liveOutput) take(n int) []string {
	taken := l.line[:n]
	l.line = termtext.Carry(taken) + l.line[n:]
	return linesOf(taken, l.format)
}

// rest returns the unprinted output of a finished attempt. kept is the stored tail of the output,
// and wrote is the total number of bytes written. The total is unknown for an attempt that was
// retried, so rest then matches kept against the output that it has already seen.
func (l *liveOutput) rest(kept string, wrote int64) string {
	if l.wrote == 0 {
		return kept
	}
	if int64(len(l.seen)) == l.wrote && strings.HasPrefix(kept, l.seen) {
		return l.line + kept[len(l.seen):]
	}
	if wrote > 0 {
		text, missed := lastWritten(kept, wrote-l.wrote)
		if missed > 0 {
			return l.line + "\n" + missedOutputNote(missed) + "\n" + termtext.TrimCut(text)
		}
		return l.line + text
	}
	for n := min(len(l.seen), len(kept)); n > 0; n-- {
		if strings.HasSuffix(l.seen, kept[:n]) {
			return l.line + kept[n:]
		}
	}
	return l.line + "\n" + termtext.TrimCut(kept)
}

// lastWritten returns the suffix of text that corresponds to the last n bytes of the original
// output, and how many of those bytes are missing. Each replacement character in text counts as one
// invalid byte.
func lastWritten(text string, n int64) (last string, missed int64) {
	at := len(text)
	for at > 0 && n > 0 {
		r, size := utf8.DecodeLastRuneInString(text[:at])
		if at -= size; r == utf8.RuneError {
			size = 1
		}
		n -= int64(size)
	}
	return text[at:], max(0, n)
}

func missedOutputNote(missed int64) string {
	return fmt.Sprintf("... %d bytes of output are no longer available", missed)
}

// linesOf splits text into lines as a terminal would display them.
func linesOf(text string, format termtext.Format) []string {
	lines, _ := explain.FormatOutput(text, explain.AllLines, format)
	return lines
}

// toValidUTF8 replaces each invalid byte with U+FFFD, as stored outcomes do.
func toValidUTF8(text string) string { return strings.Map(func(r rune) rune { return r }, text) }
