//go:build belfrysim

package sim

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var fullHistory = flag.Bool("history", false, "print the whole history with each violation of TestDispatch")

// A dispatchHistory records what clients and handlers have done, and reports violations.
type dispatchHistory struct {
	t        *testing.T
	start    time.Time
	lines    []historyLine
	reported map[string]bool // by check
	ended    bool

	onViolation func(check, report string)
}

type historyLine struct {
	at   time.Time
	lane *modelLane // nil if the line concerns the whole cluster
	text string
}

func (h *dispatchHistory) note(lane *modelLane, format string, args ...any) {
	h.lines = append(h.lines, historyLine{time.Now(), lane, fmt.Sprintf(format, args...)})
}

func (h *dispatchHistory) stamp(t time.Time) string {
	return fmt.Sprintf("%.3f", t.Sub(h.start).Seconds())
}

func (h *dispatchHistory) violate(check string, task *modelTask, format string, args ...any) {
	h.report(check, task.lane, fmt.Sprintf("%s of %s %s", task.ID, task.lane.name, fmt.Sprintf(format, args...)))
}

// report reports the first violation of each check. It adds the latest history of the lane and the
// cluster, and all history of the tasks that the text names. The simulation continues, so that one
// fault does not hide another.
func (h *dispatchHistory) report(check string, lane *modelLane, text string) {
	if h.reported[check] || h.ended {
		return
	}
	h.reported[check] = true
	words := strings.Fields(text)
	named := func(word string) bool { return strings.HasPrefix(word, "task-") && slices.Contains(words, word) }
	left := map[*modelLane]int{lane: 20, nil: 20}
	var lines []string
	for _, line := range slices.Backward(h.lines) {
		if *fullHistory || len(lines) < 10 || left[line.lane] > 0 || slices.ContainsFunc(strings.Fields(line.text), named) {
			left[line.lane]--
			subject := "*"
			if line.lane != nil {
				subject = line.lane.name
			}
			lines = append(lines, fmt.Sprintf("%9s %-12s %s", h.stamp(line.at), subject, line.text))
		}
	}
	slices.Reverse(lines)
	h.onViolation(check, fmt.Sprintf("violation of %s at %s: %s\n%s", check, h.stamp(time.Now()), text, strings.Join(lines, "\n")))
}
