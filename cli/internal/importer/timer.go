package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// A Unit is a systemd unit file, a drop-in or the output of systemctl cat. Name is its path, with
// forward slashes.
type Unit struct{ Name, Text string }

// Timers converts systemd timers, and the services that they start, to jobs.
//
// The schedules of a timer are combined in one job. OnUnitActiveSec becomes a fixed interval, and
// OnUnitInactiveSec an interval after completion, which is always a separate job. Only the shortest of
// several intervals is converted, and a timer that counts only from boot is not. Jobs that start the same
// service share a concurrency group, because systemd never runs a service twice at once.
//
// Persistent becomes the misfire policy, and RandomizedDelaySec the jitter. RuntimeMaxSec, or TimeoutStartSec
// for a oneshot service, becomes the timeout. Restart is not converted. Settings that do not affect the job,
// such as Description and AccuracySec, get no comment.
func Timers(files []Unit, opts Options) (*Result, error) {
	units := newUnitSet(files)
	var result Result
	for _, name := range units.timers() {
		entries, err := timer(units.load(name), units, opts)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		result.Entries = append(result.Entries, entries...)
	}
	groupByService(result.Entries)
	if len(result.Entries) > 0 {
		result.Differs = []string{
			opts.placementRemark(),
			"systemd ran services without WorkingDirectory in / or the user's home directory, but belfry runs them in the pod's working directory unless the payload sets dir",
		}
	}
	if unused := units.unused(); len(unused) > 0 {
		result.Differs = append(result.Differs, "these inputs do not belong to any timer and are not imported: "+strings.Join(unused, ", "))
	}
	result.finalize(opts)
	return &result, nil
}

// groupByService keeps the jobs that start one service from running concurrently.
func groupByService(entries []Entry) {
	jobs := map[string]int{}
	for i := range entries {
		if entries[i].Lost == "" {
			jobs[entries[i].service]++
		}
	}
	for i := range entries {
		if e := &entries[i]; jobs[e.service] > 1 {
			e.Job.Group, e.Job.GroupLimit = sanitizeID(e.service), 1
		}
	}
}

// timer returns an entry for each job of a timer, and for each schedule that cannot be converted.
func timer(t *unit, units *unitSet, opts Options) ([]Entry, error) {
	entries, err := t.calendars(opts)
	if err != nil {
		return nil, err
	}
	if entries = append(entries, t.interval()...); len(entries) == 0 {
		entries = []Entry{t.unscheduled()}
	}
	entries = combineSchedules(entries)
	service := units.load(t.service())
	for i := range entries {
		e := &entries[i]
		if e.Lost != "" {
			continue
		}
		if !service.found && len(service.values) == 0 {
			e.Lost = fmt.Sprintf("%s is missing; pass its file too, or pipe in systemctl cat %s %[1]s", service.name, t.name)
			continue
		}
		e.Job.ID = sanitizeID(t.stem())
		e.Job.Jitter = t.duration("Timer.RandomizedDelaySec")
		e.service = service.stem()
		if !e.afterCompletion() && !t.isTrue("Timer.DeferReactivation") {
			e.Job.Overlap = core.OverlapQueue // a timer that elapses during a run starts the service afterwards
		}
		t.checkGuards(e)
		service.checkGuards(e)
		service.setCommand(e)
		t.report(e)
		service.report(e)
	}
	return entries, nil
}

// calendars returns an entry for each distinct OnCalendar directive.
func (u *unit) calendars(opts Options) ([]Entry, error) {
	var entries []Entry
	persistent := u.isTrue("Timer.Persistent")
	seen := make(map[string]bool)
	for _, text := range u.all("Timer.OnCalendar") {
		e := Entry{From: u.name, Text: "OnCalendar=" + text}
		schedule, lost, err := calendar(u.specifiers(&e, text), opts)
		if err != nil {
			return nil, err
		}
		e.Job.Schedule, e.Lost = schedule, cmp.Or(e.Lost, lost)
		if e.Lost == "" && seen[e.Job.Schedule.String()] {
			continue // systemd starts the service only once.
		}
		seen[e.Job.Schedule.String()] = true
		if !persistent {
			e.Job.Misfire.Mode = core.MisfireSkip
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// unscheduled explains why a timer without a calendar time or an interval is left out.
func (u *unit) unscheduled() Entry {
	i := slices.IndexFunc(timeKeys(), func(key string) bool { return u.last(key) != "" })
	if i < 0 {
		return Entry{From: u.name, Text: "[Timer]", Lost: "the timer has no OnCalendar, OnUnitActiveSec or OnUnitInactiveSec"}
	}
	text := strings.TrimPrefix(timeKeys()[i], "Timer.") + "=" + u.last(timeKeys()[i])
	return Entry{From: u.name, Text: text, Lost: "the timer is relative to startup, and a cluster has no single boot time; keep this timer in systemd"}
}
