//go:build belfrysim

package sim

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A plan is the checker's own representation of a schedule. It computes fire times by simple
// counting, independently of the engine. The plan is stored in a label of the job, so it changes
// together with the job's definition.
type plan struct {
	Every  int64 `json:"e,omitempty"` // milliseconds
	Anchor int64 `json:"a,omitempty"`
	Secs   []int `json:"s,omitempty"` // seconds field of a cron schedule
	Mins   []int `json:"m,omitempty"` // minutes field of a cron schedule; nil means every minute
	At     int64 `json:"t,omitempty"`

	Behind int    `json:"z,omitempty"` // hours by which the time zone of a cron schedule is behind UTC
	Parts  []plan `json:"u,omitempty"` // parts of a union
	Rest   int64  `json:"r,omitempty"` // interval after completion, in milliseconds
}

// drawPlan returns a random schedule. An interval schedule has a period of at least low.
func drawPlan(r *rand.Rand, now time.Time, low time.Duration) plan {
	switch n := r.IntN(12); {
	case n < 8:
		periods := []int64{10, 50, 100, 250, 500, 1000, 1000, 2000, 5000, 20000, 60000}
		periods = slices.DeleteFunc(periods, func(p int64) bool { return p < low.Milliseconds() })
		e := periods[r.IntN(len(periods))]
		return plan{Every: e, Anchor: r.Int64N(e)}
	case n < 11:
		p := plan{}
		for range 1 + r.IntN(12) {
			p.Secs = append(p.Secs, r.IntN(60))
		}
		slices.Sort(p.Secs)
		p.Secs = slices.Compact(p.Secs)
		if r.IntN(3) == 0 {
			for m := range 60 {
				if m%2 == 0 {
					p.Mins = append(p.Mins, m)
				}
			}
		}
		return p
	}
	return plan{At: now.Add(time.Duration(r.IntN(8000)+100) * time.Millisecond).UnixMilli()}
}

// manualPlan returns the plan of a job that has no fire times.
func manualPlan() plan {
	return plan{At: time.Date(9999, time.December, 31, 23, 59, 59, 999e6, time.UTC).UnixMilli()}
}

// schedule converts the plan to a core.Schedule.
func (p *plan) schedule() core.Schedule {
	switch {
	case p.Parts != nil:
		var parts []core.Schedule
		for i := range p.Parts {
			parts = append(parts, p.Parts[i].schedule())
		}
		return core.Union(parts...)
	case p.Rest > 0:
		return core.AfterCompletion(p.rest())
	case p.Every > 0:
		return core.Every(time.Duration(p.Every) * time.Millisecond).From(time.UnixMilli(p.Anchor))
	case p.At > 0:
		return core.At(time.UnixMilli(p.At))
	}
	minutes := "*"
	if p.Mins != nil {
		minutes = list(p.Mins)
	}
	zone := "UTC"
	if p.Behind > 0 {
		zone = fmt.Sprint("Etc/GMT+", p.Behind)
	}
	return core.Cron(list(p.Secs)+" "+minutes+" * * * *", zone)
}

func (p *plan) rest() time.Duration { return time.Duration(p.Rest) * time.Millisecond }

func list(n []int) string { return strings.ReplaceAll(strings.Trim(fmt.Sprint(n), "[]"), " ", ",") }

func (p *plan) label() string {
	b, err := json.Marshal(p)
	if err != nil {
		panic(err)
	}
	return string(b)
}

// fires returns the fire times in [from, to], within the job's bounds, in milliseconds. An
// interval after completion has none.
func (p *plan) fires(j *core.Job, from, to time.Time) []int64 {
	lo, hi := ceilMilli(from), to.UnixMilli()
	if !j.NotBefore.IsZero() {
		lo = max(lo, ceilMilli(j.NotBefore))
	}
	if !j.NotAfter.IsZero() {
		hi = min(hi, j.NotAfter.UnixMilli())
	}
	var out []int64
	switch {
	case p.Parts != nil:
		for i := range p.Parts {
			out = append(out, p.Parts[i].fires(j, from, to)...)
		}
		slices.Sort(out)
		return slices.Compact(out)
	case p.Rest > 0:
	case p.At > 0:
		if p.At >= lo && p.At <= hi {
			out = append(out, p.At)
		}
	case p.Every > 0:
		for f := lo + (p.Every-(lo-p.Anchor)%p.Every)%p.Every; f <= hi; f += p.Every {
			out = append(out, f)
		}
	default:
		for s := (lo + 999) / 1000; s*1000 <= hi; s++ {
			if slices.Contains(p.Secs, int(s%60)) && (p.Mins == nil || slices.Contains(p.Mins, int(s/60%60))) {
				out = append(out, s*1000)
			}
		}
	}
	if len(j.DaysOff) > 0 {
		out = slices.DeleteFunc(out, func(f int64) bool { return p.dayOff(j, time.UnixMilli(f)) })
	}
	return out
}

// dayOff reports whether the job's excluded dates remove the fire time t. A union loses a fire time
// only if all of the parts that have it lose it.
func (p *plan) dayOff(j *core.Job, t time.Time) bool {
	if p.Parts != nil {
		return p.partsAt(j, t) == 0
	}
	return core.SimDayOff(j, t.UTC().Add(-time.Duration(p.Behind)*time.Hour))
}

// partsAt returns the number of a union's parts that fire at t.
func (p *plan) partsAt(j *core.Job, t time.Time) int {
	n := 0
	for i := range p.Parts {
		n += len(p.Parts[i].fires(j, t, t))
	}
	return n
}

func ceilMilli(t time.Time) int64 {
	return t.Add(time.Millisecond - time.Nanosecond).UnixMilli()
}
