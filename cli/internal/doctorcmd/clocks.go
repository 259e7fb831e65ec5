package doctorcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// maxClockSpread is the largest difference between two pods' clocks that is not reported. It
// applies to pods whose own skew is within maxSkew.
const maxClockSpread = 500 * time.Millisecond

// checkClocks compares the clocks of the live pods with each other.
func (d *diagnosis) checkClocks(pods []core.Pod) {
	live := slices.DeleteFunc(slices.Clone(pods), func(p core.Pod) bool {
		return strings.HasPrefix(health.PodState(&p, d.Time), "silent") || p.Skew.Abs() > maxSkew // checkPods reports these pods
	})
	if len(live) < 2 {
		return
	}
	bySkew := func(a, b core.Pod) int { return cmp.Compare(a.Skew, b.Skew) }
	behind, ahead := slices.MinFunc(live, bySkew), slices.MaxFunc(live, bySkew)
	if spread := ahead.Skew - behind.Skew; spread > maxClockSpread {
		d.add(notice, "clocks", fmt.Sprintf("the clock of pod %s (%s) is %v ahead of the clock of pod %s (%s); timestamps in handlers and logs differ by that much, and so can the cluster time if the backend has no clock",
			ahead.Name, ahead.Session, explain.Round(spread), behind.Name, behind.Session), "run NTP (chrony) on the pods' machines")
	}
}

// maxClaimLead is how far ahead of the current time pods may legitimately process fire times, because
// they claim early.
const maxClaimLead = 10 * time.Second

// checkBackendClock reports a backend whose clock has jumped forward. Running pods then use their
// own clocks, so the remaining checks use this machine's clock too.
func (d *diagnosis) checkBackendClock(pods []core.Pod) {
	here := d.Time.Add(d.skew)
	hasRecentHeartbeat := func(p core.Pod) bool { return here.Sub(p.Beat).Abs() <= health.Silence }
	if d.skew >= -maxSkew || !slices.ContainsFunc(pods, hasRecentHeartbeat) {
		return
	}
	d.add(severe, "clock", fmt.Sprintf("the backend's clock is %v ahead of the pods and this machine; running pods use their own clocks, but a new pod would use the backend's clock and process fire times early",
		explain.Round(-d.skew)), "synchronize the clock of the backend's machine with NTP, and do not start any pod until then")
	d.Time, d.skew = here, 0
}

// stalledByClockJump reports whether a job is stalled because the store's clock was ahead, and when the
// stall ends. The job's fire times until then have already been processed and will not run again.
func stalledByClockJump(job *core.JobStatus, now time.Time) (until time.Time, stalled bool) {
	from := now.Add(maxClaimLead)
	if interval := job.Schedule.CompletionInterval(); interval > 0 {
		endsLater := func(o core.Outcome) bool { return o.Ended.After(from) }
		return job.Next, job.Next.After(from.Add(interval)) && slices.ContainsFunc(job.Recent, endsLater)
	}
	if job.NotBefore.After(from) {
		from = job.NotBefore.Add(-time.Microsecond)
	}
	next := job.Schedule.For(job.ID).Next(from)
	for i := range job.Recent {
		if o := &job.Recent[i]; o.OnRequest() && !next.Before(o.Fire) && (next.Equal(o.Fire) || !next.After(o.Through)) {
			return time.Time{}, false
		}
	}
	return job.Next, !job.Next.IsZero() && !next.IsZero() && next.Before(job.Next)
}

// reportStalledByClockJump reports the jobs for which stalledByClockJump found a stall.
func (d *diagnosis) reportStalledByClockJump(jobs *output.NameList, until time.Time) {
	if n := len(jobs.IDs); n > 0 {
		d.addJobs(severe, jobs, fmt.Sprintf("%s will not fire until as late as %s, because fire times were processed early while the backend's clock was ahead: %s",
			output.Plural(n, "job"), until.UTC().Format(time.RFC3339), jobs), "the jobs resume automatically; use belfry job run JOB to run a job sooner, and run NTP (chrony) on the backend's machine")
	}
}
