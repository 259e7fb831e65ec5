package bench

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// TestDailyJobs checks that each second of the warm-up and the window has a burst of jobs with the
// default claim, and that no job fires twice.
func TestDailyJobs(t *testing.T) {
	t.Parallel()
	w := workloadForTest()
	w.Daily, w.Warmup = true, 1500*time.Millisecond
	from := time.Date(2026, 1, 2, 23, 59, 58, 0, time.UTC)
	bursts := map[time.Duration]int{}
	for _, job := range w.jobs("run", span{From: from, To: from.Add(2 * farFuture)}) {
		fire := job.Schedule.Next(from.Add(-time.Millisecond))
		bursts[fire.Sub(from)]++
		if job.Claim != core.ClaimAuto || job.Schedule.Next(fire).Sub(fire) != 24*time.Hour {
			t.Fatalf("not a daily job with the default claim: %+v", job)
		}
	}
	for second := range 5 {
		if n := bursts[time.Duration(second)*time.Second]; n != w.Jobs {
			t.Errorf("%d jobs fire in second %d: %v", n, second, bursts)
		}
	}
	if w.Every = 1500 * time.Millisecond; w.Validate() == nil {
		t.Error("an interval that cron cannot express was accepted")
	}
}
