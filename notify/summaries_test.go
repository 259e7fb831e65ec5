package notify

import (
	"testing"
	"time"
)

func TestSummaryToleratesAReadingThatIsASecondEarly(t *testing.T) {
	t.Parallel()
	seen := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for elapsed, want := range map[time.Duration]bool{59*time.Second - time.Millisecond: false, 59 * time.Second: true, time.Minute: true} {
		alert := summaryAlert{Seen: seen}
		due := alert.update(&summary{Kind: Overdue, delay: time.Minute}, seen.Add(elapsed))
		if due != want {
			t.Errorf("after %v, a notice with a delay of one minute is due: %t, want %t", elapsed, due, want)
		}
	}
}
