package jobcmd

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/textutil"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
)

// A liveOutput joins the overlapping tails of a running attempt's output, and returns the lines to
// print.
type liveOutput struct {
	attempt int
	wrote   int64  // number of bytes consumed so far
	seen    string // tail of the consumed output
	screen  *liveScreen
}

func newLiveOutput(attempt int, format termtext.Format) liveOutput {
	return liveOutput{attempt: attempt, screen: newLiveScreen(format)}
}

// next returns the lines of o that have not been printed yet.
func (l *liveOutput) next(o jobtype.Output, now time.Time) []string {
	for i := len(o.Text) - 1; i >= max(0, len(o.Text)-utf8.UTFMax); i-- { // defer an incomplete UTF-8 sequence to the next call
		if utf8.RuneStart(o.Text[i]) {
			if !utf8.FullRuneInString(o.Text[i:]) {
				o.Wrote, o.Text = o.Wrote-int64(len(o.Text)-i), o.Text[:i]
			}
			break
		}
	}
	text, missed := o.Since(l.wrote)
	if missed > 0 {
		if _, whole, ok := strings.Cut(text, "\n"); ok { // drop the first line, whose start is missing
			missed, text = missed+int64(len(text)-len(whole)), whole
		} else {
			text = termtext.TrimRemainder(text)
		}
		l.screen.skip(missed)
	}
	if text != "" || missed > 0 {
		l.wrote, l.seen = o.Wrote, textutil.Valid(strings.TrimLeftFunc(o.Text, func(r rune) bool { return r == utf8.RuneError }))
	}
	return l.screen.update(text, now)
}

// finish returns the unprinted lines of a finished attempt. kept is the stored tail of the output,
// and wrote is the total number of bytes written.
func (l *liveOutput) finish(kept string, wrote int64) []string {
	text, missed, continues := l.rest(kept, wrote)
	if !continues {
		l.screen.skip(missed)
		text = termtext.TrimRemainder(text)
	}
	return l.screen.finish(text)
}

// rest returns the part of kept that has not been consumed, and whether it continues the consumed
// output. The total wrote is unknown for an attempt that was retried, so rest then matches kept against
// the output that it has already seen.
func (l *liveOutput) rest(kept string, wrote int64) (text string, missed int64, continues bool) {
	if int64(len(l.seen)) == l.wrote && strings.HasPrefix(kept, l.seen) {
		return kept[len(l.seen):], 0, true
	}
	if wrote > 0 {
		text, missed = lastWritten(kept, wrote-l.wrote)
		return text, missed, missed == 0
	}
	for n := min(len(l.seen), len(kept)); n > 0; n-- {
		if strings.HasSuffix(l.seen, kept[:n]) {
			return kept[n:], 0, true
		}
	}
	return kept, 0, false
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
