package step

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// scriptDay is the date of script times that have no date. It is Monday, 2026-01-05.
const scriptDay = clock.Micros(1767571200) * clock.Second

// clockText formats a time in the notation of the scripts.
func clockText(m clock.Micros) string {
	if m == 0 {
		return "never"
	}
	if m >= scriptDay && m < scriptDay+clock.Day {
		return m.Time().Format("15:04:05.999999")
	}
	return m.Time().Format("2006-01-02T15:04:05.999999")
}

func clockOf(text string) (clock.Micros, error) {
	if !strings.Contains(text, "T") {
		text = scriptDay.Time().Format("2006-01-02T") + text
	}
	t, err := time.Parse("2006-01-02T15:04:05", text)
	return clock.FromTime(t), err
}

// args parses the arguments of one script command. It keeps the first error.
type args struct {
	td    *datadriven.TestData
	used  []string
	flags []string
	err   error
}

func (a *args) text(key, none string) string {
	a.used = append(a.used, key)
	for i := range a.td.CmdArgs {
		if arg := &a.td.CmdArgs[i]; arg.Key == key && len(arg.Vals) > 0 {
			return strings.Join(arg.Vals, ", ")
		}
	}
	return none
}

func (a *args) flag(key string) bool {
	a.flags = append(a.flags, key)
	return a.td.HasArg(key)
}

func (a *args) note(key string, err error) {
	if err != nil && a.err == nil {
		a.err = fmt.Errorf("argument %s: %w", key, err)
	}
}

func (a *args) instant(key string, none clock.Micros) clock.Micros {
	text := a.text(key, "")
	if text == "" {
		return none
	}
	m, err := clockOf(text)
	a.note(key, err)
	return m
}

func (a *args) duration(key string, none time.Duration) time.Duration {
	text := a.text(key, "")
	if text == "" {
		return none
	}
	d, err := time.ParseDuration(text)
	a.note(key, err)
	return d
}

func (a *args) span(key string, none time.Duration) clock.Micros {
	return clock.FromDuration(a.duration(key, none))
}

func (a *args) number(key string, none int) int {
	text := a.text(key, "")
	if text == "" {
		return none
	}
	n, err := strconv.Atoi(text)
	a.note(key, err)
	return n
}

// words returns the positional arguments, which have no value and are not flags. Flags must be read
// before words is called.
func (a *args) words() []string {
	var list []string
	for i := range a.td.CmdArgs {
		if arg := &a.td.CmdArgs[i]; len(arg.Vals) == 0 && !slices.Contains(a.flags, arg.Key) {
			list = append(list, arg.Key)
		}
	}
	a.used = append(a.used, list...)
	return list
}

// unused returns an error if the command has an argument that was never read.
func (a *args) unused() error {
	for i := range a.td.CmdArgs {
		if key := a.td.CmdArgs[i].Key; !slices.Contains(a.used, key) && !slices.Contains(a.flags, key) {
			return fmt.Errorf("%s: unknown argument %q", a.td.Cmd, key)
		}
	}
	return nil
}

// job parses a definition from the job ID, schedule and policy arguments. An edit starts from the
// current definition.
func (sc *script) job(cmd string, a *args) (*jobdef.Job, error) {
	var j jobdef.Job
	if cmd == "edit" {
		if sc.spec == nil {
			return nil, errors.New("no job to edit")
		}
		j = sc.spec.Job
	}
	a.policies(&j)
	words := a.words()
	if cmd == "put" && len(words) > 0 {
		j.ID, words = words[0], words[1:]
	}
	if len(words) > 0 {
		s, err := schedule.Parse(strings.Join(words, " "))
		a.note("schedule", err)
		j.Schedule = jobtype.Schedule(s)
	}
	if text := a.text("off", ""); text != "" {
		off, err := schedule.ParseExcludedDates(strings.Split(text, ", "))
		a.note("off", err)
		j.Schedule, j.DaysOff = jobtype.Schedule(j.FireSchedule().Excluding(off)), []string{"calendar"}
	}
	a.note("job", j.Validate())
	return &j, a.err
}

func (a *args) policies(j *jobdef.Job) {
	a.note("overlap", j.Overlap.UnmarshalText([]byte(a.text("overlap", j.Overlap.String()))))
	a.note("recover", j.Recover.UnmarshalText([]byte(a.text("recover", j.Recover.String()))))
	a.note("claim", j.Claim.UnmarshalText([]byte(a.text("claim", j.Claim.String()))))
	m := &j.Misfire
	a.note("misfire", m.Mode.UnmarshalText([]byte(a.text("misfire", m.Mode.String()))))
	m.After, m.Until, m.Limit = a.duration("misfire-after", m.After), a.duration("misfire-until", m.Until), a.number("misfire-limit", m.Limit)
	r := &j.Retry
	r.Max, r.Delay, r.Cap = a.number("retry", r.Max), a.duration("retry-delay", r.Delay), a.duration("retry-cap", r.Cap)
	if r.Max > 0 { // use negligible jitter, so that scripts show round times
		r.Jitter = 1e-17
	}
	j.Timeout, j.Jitter = a.duration("timeout", j.Timeout), a.duration("jitter", j.Jitter)
	j.Priority, j.MaxRuns = a.number("priority", j.Priority), a.number("max-runs", j.MaxRuns)
	j.Ordered = a.flag("ordered") || j.Ordered
	j.Discard = a.flag("discard") || j.Discard
	j.Deadline = a.instant("deadline", clock.FromTime(j.Deadline)).Time()
	j.Retention = a.duration("retention", j.Retention)
	j.RequiresWithin = a.duration("within", j.RequiresWithin)
	j.Handler = a.text("handler", j.Handler)
	j.Group, j.EveryPod = a.text("group", j.Group), a.text("every", j.EveryPod)
	for key, list := range map[string]*[]string{"on-success": &j.OnSuccess, "on-failure": &j.OnFailure, "on-end": &j.OnEnd, "requires": &j.Requires} {
		if text := a.text(key, ""); text != "" {
			*list = strings.Split(text, ", ")
		}
	}
	j.Keep, j.Revision = a.number("keep", j.Keep), uint64(a.number("revision", int(j.Revision)))
	j.NotBefore = a.instant("not-before", clock.FromTime(j.NotBefore)).Time()
	j.NotAfter = a.instant("not-after", clock.FromTime(j.NotAfter)).Time()
}
