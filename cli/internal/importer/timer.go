package importer

import (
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
// Each OnCalendar line becomes a job, unless [Options.Union] combines them. That option also converts a line
// with a four-digit year and up to 16 times. OnUnitActiveSec becomes a fixed interval, and OnUnitInactiveSec
// an interval after completion, which is always a separate job. Only the shortest of several intervals is
// converted, and a timer that counts only from boot is not.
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
	if len(result.Entries) > 0 {
		result.Differs = timerRemarks(result.Entries, opts)
	}
	if unused := units.unused(); len(unused) > 0 {
		result.Differs = append(result.Differs, "these inputs do not belong to any timer and are not imported: "+strings.Join(unused, ", "))
	}
	result.finalize(opts)
	return &result, nil
}

// timerRemarks returns the differences in behavior that are not specific to one timer.
func timerRemarks(entries []Entry, opts Options) []string {
	remarks := []string{opts.placementRemark()}
	if slices.ContainsFunc(entries, func(e Entry) bool { return !e.afterCompletion() }) {
		remarks = append(remarks,
			"if a timer elapsed during a run, systemd could start the service afterwards, but belfry skips that fire time unless you set overlap: queue")
	}
	return append(remarks,
		"systemd ran services without WorkingDirectory in / or the user's home directory, but belfry runs them in the pod's working directory unless the payload sets dir")
}

// timer returns an entry for each schedule of a timer, or for each union with [Options.Union].
func timer(t *unit, units *unitSet, opts Options) ([]Entry, error) {
	entries, err := t.calendars(opts)
	if err != nil {
		return nil, err
	}
	if entries = append(entries, t.interval()...); len(entries) == 0 {
		entries = []Entry{t.unscheduled()}
	}
	if opts.Union {
		entries = combineSchedules(entries)
	}
	separate := separateJobsRemark(entries, opts)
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
		if separate != "" {
			e.remark("%s", separate)
		}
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
		var err error
		if e.Job.Schedule, e.Lost, err = calendar(u.specifiers(&e, text), opts); err != nil {
			return nil, err
		}
		if e.Lost == "" && seen[e.Job.Schedule.String()] {
			continue // systemd starts the service only once.
		}
		seen[e.Job.Schedule.String()] = true
		if persistent {
			for _, part := range e.Job.Schedule.Parts() {
				e.Job.Misfire.Until = max(e.Job.Misfire.Until, catchUp(part))
			}
		} else {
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
