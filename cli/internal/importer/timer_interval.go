package importer

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	sinceStart = "OnUnitActiveSec"   // counts from the start of the previous run
	sinceEnd   = "OnUnitInactiveSec" // counts from its end
)

const firstRunRemark = "the job first runs as soon as it is imported, and a reboot does not start it; set not_before to delay the first run"

// interval returns an entry for the shortest OnUnitActiveSec or OnUnitInactiveSec, because every run
// restarts all intervals, and one for each invalid interval. OnUnitActiveSec wins a tie, because it
// elapses first.
func (u *unit) interval() []Entry {
	var (
		entries     []Entry
		best        Entry
		shortest    time.Duration
		shortestKey string
	)
	for _, key := range []string{sinceStart, sinceEnd} {
		for _, text := range u.all("Timer." + key) {
			e := Entry{From: u.name, Text: key + "=" + text}
			if d, ok := timespan(u.specifiers(&e, text)); !ok || d == 0 {
				e.leaveOut("%s is not a positive time span", text)
				entries = append(entries, e)
			} else if shortest == 0 || d < shortest {
				shortest = d
				shortestKey = key
				best = e
			}
		}
	}
	if shortest == 0 {
		return entries
	}

	entries = append(entries, best)
	e := &entries[len(entries)-1]
	if shortestKey == sinceStart {
		e.Job.Schedule = core.Every(shortest)
		e.remark(intervalRemark)
		return entries
	}
	e.Job.Schedule = core.AfterCompletion(shortest)
	e.remark(firstRunRemark)
	if len(u.all("Timer."+sinceStart)) > 0 {
		e.remark("after a long run, %s could start the service earlier, but belfry always waits for the whole interval", sinceStart)
	}
	if len(u.all("Timer.OnCalendar")) > 0 {
		e.remark("runs that OnCalendar started restarted this interval too, but now only the job's own runs do")
	}
	return entries
}

// afterCompletion reports whether the entry's interval counts from the end of the previous run.
func (e *Entry) afterCompletion() bool { return e.Job.Schedule.CompletionInterval() != 0 }
