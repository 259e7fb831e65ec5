package termtext

import (
	"regexp"
	"strings"
)

var (
	// stringEnd matches the end of a string, such as a title or a hyperlink. Ordinary text can also
	// end with a bell, so a bell counts only after the number of an OSC command.
	stringEnd = regexp.MustCompile(`^(?:(?:\][0-9]+|[0-28]);[^\x1b\r\n\a]*\a|[^\x1b\r\n\a]*\x1b\\)`)

	// sequenceEnd matches the end of a control sequence.
	sequenceEnd = regexp.MustCompile(`^(?:\[?[0-9;:]*[mK]|\[?\?[0-9]+[hl]|\[[0-9;]+[A-J]|\(B)`)

	// moveEnd matches the end of a cursor movement. It also matches ordinary text, so it applies only
	// to output in which cursorUp matches.
	moveEnd  = regexp.MustCompile(`^\[?[0-9]*[A-G]`)
	cursorUp = regexp.MustCompile(`\x1b\[[0-9]*[AF]`)

	// certainEnd matches the ends that are unlikely to be ordinary text, unlike the "5m" of "5ms".
	certainEnd = regexp.MustCompile(`[0-9][;:]|\[[0-9?]|^0m`)
)

// TrimCut prepares the tail of a longer output for rendering. In addition to [TrimRemainder], it adds
// empty lines in place of missing lines that the tail redraws, so that their text lands on no others.
func TrimCut(tail string) string {
	tail = TrimRemainder(tail)
	if strings.IndexByte(tail, esc) < 0 {
		return tail
	}
	r := &NewTracker().r
	r.Resume(Position{Top: Height})
	padded := make([]byte, 0, len(tail))
	below := 0 // number of missing lines below the cut
	for i := range len(tail) {
		padded = append(padded, tail[i])
		r.Feed(padded[len(padded)-1:])
		if below+r.overshoot <= Height {
			for range r.overshoot {
				padded = append(padded, '\n')
				r.newline()
				below++
			}
		}
		r.overshoot = 0
	}
	return strings.Repeat("\n", int(-r.highest)) + string(padded)
}

// TrimRemainder removes the remainder of a character or an escape sequence whose start was cut off.
func TrimRemainder(tail string) string {
	tail = strings.TrimLeft(tail, "\uFFFD") // also matches invalid bytes
	start := tail[:min(len(tail), maxSequence)]
	end := stringEnd.FindString(start)
	if end != "" {
		return tail[len(end):]
	}
	if end = moveEnd.FindString(start); end != "" && cursorUp.MatchString(tail) {
		return tail[len(end):]
	}
	end = sequenceEnd.FindString(start)
	if strings.IndexByte(tail, esc) >= 0 || certainEnd.MatchString(end) {
		return tail[len(end):]
	}
	return tail
}
