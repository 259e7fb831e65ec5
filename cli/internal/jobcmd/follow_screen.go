package jobcmd

import (
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/termtext"
)

const (
	// lineWait is how long to wait for a newline before printing an incomplete line, because a prompt
	// or a progress bar may never end its line. Redrawn lines are printed after a pause of this length.
	lineWait = 5 * time.Second

	// redrawWait is the interval at which lines are printed while a program keeps redrawing them.
	redrawWait = 30 * time.Second
)

// A liveScreen renders a running attempt's output and decides when to print each line. A printed line
// cannot be taken back, so it holds back the lines that are being redrawn, and prints a line again if
// it has changed.
type liveScreen struct {
	format   termtext.Format
	renderer *termtext.Renderer
	printed  []printedLine // for the first lines of the renderer's window
	since    time.Time     // when a line was last printed

	held      int       // number of lines above the last line that are being redrawn
	heldSince time.Time // when those lines were last printed, or first held
	redrawn   time.Time // when the cursor last went up

	missed int64 // bytes to report before the next line
	blanks int   // empty lines to print before the next line
	ready  []string
}

// A printedLine is the state in which a line was last printed.
type printedLine struct {
	text       termtext.Line
	incomplete bool // it was the last line
}

func newLiveScreen(format termtext.Format) *liveScreen {
	s := &liveScreen{format: format}
	s.renderer = termtext.NewRenderer(s.release)
	return s
}

// update renders more output and returns the lines to print.
func (s *liveScreen) update(text string, now time.Time) []string {
	s.renderer.Feed([]byte(text))
	if s.held == 0 {
		s.heldSince = now
	}
	if reach := s.renderer.TakeReach(); reach > 0 && text != "" {
		s.held = max(s.held, reach)
		s.redrawn = now
	} else if now.Sub(s.redrawn) > lineWait {
		s.held = 0
	}
	if s.since.IsZero() {
		s.since = now
	}
	s.printAllBut(s.held + 1)
	if now.Sub(s.heldSince) > redrawWait || s.held == 0 && len(s.ready) == 0 && now.Sub(s.since) > lineWait {
		s.printAllBut(0)
		s.heldSince = now
	}
	if len(s.ready) > 0 {
		s.since = now
	}
	return s.take()
}

// skip continues after missing output. It discards the held lines, because a newer frame follows.
func (s *liveScreen) skip(missed int64) {
	if s.held == 0 {
		s.printAllBut(0)
	}
	s.missed += missed
	s.blanks = 0
	s.renderer = termtext.NewRenderer(s.release)
	s.renderer.Resume(termtext.Position{Top: termtext.Height})
	s.printed = make([]printedLine, termtext.Height)
}

// finish renders the end of the output and returns the remaining lines.
func (s *liveScreen) finish(text string) []string {
	s.renderer.Feed([]byte(text))
	s.renderer.Flush()
	s.reportMissed()
	return s.take()
}

func (s *liveScreen) take() []string {
	lines := s.ready
	s.ready = nil
	return lines
}

// release prints a row that leaves the window.
func (s *liveScreen) release(row termtext.Line, wrapped bool) { //nolint:revive // the renderer defines the signature
	s.print(0, printedLine{text: row})
	if wrapped {
		s.printed[0] = printedLine{}
	} else {
		s.printed = s.printed[1:]
	}
}

// printAllBut prints the changes in the window, except those in its last n lines.
func (s *liveScreen) printAllBut(n int) {
	window := s.renderer.Window()
	for i, text := range window[:max(0, len(window)-n)] {
		if last := i == len(window)-1; !last || len(text) > 0 {
			s.print(i, printedLine{text: text, incomplete: last})
		}
	}
}

// print prints line i of the window unless it is unchanged. If an incomplete line has grown, it prints
// only the new part.
func (s *liveScreen) print(i int, line printedLine) {
	visible := line.text.TrimRight()
	if i == len(s.printed) {
		s.printed = append(s.printed, printedLine{})
		if len(visible) == 0 {
			s.blanks++
		}
	}
	old := &s.printed[i]
	n := len(old.text)
	grown := old.incomplete && n <= len(visible) && slices.Equal(old.text, visible[:n])
	old.incomplete = line.incomplete
	if slices.Equal(old.text.TrimRight(), visible) {
		return
	}
	old.text = slices.Clone(line.text)
	if grown {
		visible = visible[n:]
	}
	if len(visible) == 0 {
		return
	}
	s.reportMissed()
	s.ready = append(s.ready, make([]string, s.blanks)...)
	s.blanks = 0
	s.ready = append(s.ready, strings.ReplaceAll(s.format(visible), "\t", "    "))
}

func (s *liveScreen) reportMissed() {
	if s.missed > 0 {
		s.ready = append(s.ready, missedOutputNote(s.missed))
		s.missed = 0
	}
}
