package web

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A gap is a period in which no pod claimed the due triggers.
type gap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	Jobs int       `json:"jobs"`
}

// gaps returns the periods in which at least three jobs missed a fire time.
func (x *snapshot) gaps(p period) []gap {
	out := []gap{}
	var missed []core.Outcome
	for i := range x.incidents {
		if o := &x.incidents[i]; o.Kind == core.SkippedMisfire && !o.OnRequest() && o.Ended.After(p.from) && o.Fire.Before(p.to) {
			missed = append(missed, *o)
		}
	}
	slices.SortFunc(missed, func(a, b core.Outcome) int { return a.Fire.Compare(b.Fire) })
	for i := range missed {
		o := &missed[i]
		if n := len(out); n > 0 && o.Fire.Before(out[n-1].To) {
			out[n-1].Jobs++
			out[n-1].To = explain.Later(o.Ended, out[n-1].To)
			continue
		}
		out = append(out, gap{o.Fire, o.Ended, 1})
	}
	return slices.DeleteFunc(out, func(g gap) bool { return g.Jobs < 3 })
}

// maxSteps limits the fire times that are computed for the histogram. Once it is reached, jobs that
// need further computation are omitted.
const maxSteps = 300_000

// bins counts the fire times in each ten-minute bin. It omits jobs that fire more often than every
// five minutes, because they add the same amount to every bin. The fire times of a schedule that
// several jobs share are computed only once.
func (x *snapshot) bins(p period) []int {
	all := make([]int, daySpan/binSpan)
	known, steps := map[core.Schedule][]time.Time{}, 0
	for i := range x.Jobs {
		j := &x.Jobs[i]
		if every := x.interval(i); j.Problem != "" || every > 0 && every < 5*time.Minute {
			continue
		}
		s := j.Schedule.For(j.ID)
		plain := j.NotBefore.IsZero() && j.NotAfter.IsZero() && !afterCompletion(s)
		scheduled, cached := known[s]
		if !cached || !plain {
			if steps > maxSteps {
				continue
			}
			scheduled = scheduledIn(j, p)
			steps += len(scheduled) + 1
			if plain {
				known[s] = scheduled
			}
		}
		x.eachDue(j, p, scheduled, func(t time.Time) { all[t.Sub(p.from)/binSpan]++ })
	}
	return all
}

func (x *snapshot) badBins(p period) map[string]int {
	n := map[string]int{}
	for i := range x.incidents {
		if o := &x.incidents[i]; p.has(o.Fire) && explain.Bad(o.Kind) {
			n[strconv.Itoa(int(o.Fire.Sub(p.from)/binSpan))] += o.Count
		}
	}
	return n
}

// day serves the timeline for any 24-hour period.
func (q *request) day() (any, error) {
	x := q.seen
	from, err := q.instant("from")
	if err != nil {
		return nil, err
	}
	limit, err := q.limit(40, 200)
	if err != nil {
		return nil, err
	}
	return x.timeline(orTime(from, dayStart(x.Now)), limit), nil
}

// A binResponse lists the jobs that are due in one ten-minute bin.
type binResponse struct {
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	Fires []binFire `json:"fires"` // at most shownFires jobs
	Total int       `json:"total"`

	Census *censusResponse `json:"census,omitempty"`
}

// A binFire summarizes one job's fire times in a bin.
type binFire struct {
	Job   string    `json:"job"`
	Fire  time.Time `json:"fire"`
	Count int       `json:"count"`
	Kind  string    `json:"kind,omitempty"` // outcome kind; a failure takes precedence if there are several
	Text  string    `json:"text,omitempty"`
}

const shownFires = 60

func (q *request) bin() (any, error) {
	x := q.seen
	from, err := time.Parse(time.RFC3339Nano, q.PathValue("at"))
	if err != nil {
		return nil, &core.FieldError{
			Field: "at", Problem: strconv.Quote(q.PathValue("at")) + " is not a valid timestamp",
			Remedy: "use RFC 3339 format, such as 2026-01-02T03:00:00Z",
		}
	}
	p := period{from.UTC(), from.UTC().Add(binSpan)}
	list := []binFire{}
	for i := range x.Jobs {
		if f := x.binFire(&x.Jobs[i], p); f.Count > 0 {
			list = append(list, f)
		}
	}
	rank := []string{"failed", "timed-out", "lost", "skipped-misfire", "cancelled", "skipped-overlap", kindSkipped, "succeeded", ""}
	slices.SortStableFunc(list, func(a, b binFire) int {
		return cmp.Or(cmp.Compare(slices.Index(rank, a.Kind), slices.Index(rank, b.Kind)), cmp.Compare(a.Count, b.Count),
			a.Fire.Compare(b.Fire))
	})
	return &binResponse{p.from, p.to, list[:min(shownFires, len(list))], len(list), x.censusNote()}, nil
}

func (x *snapshot) binFire(j *core.JobStatus, p period) binFire {
	f := binFire{Job: j.ID}
	if j.Problem == "" {
		x.eachDue(j, p, scheduledIn(j, p), func(t time.Time) {
			if f.Count++; f.Count == 1 {
				f.Fire = t
			}
		})
	}
	for _, o := range slices.Concat(x.byJob[j.ID], pointers(j.Recent)) {
		if !p.has(o.Fire) {
			continue
		}
		f.Count = max(f.Count, 1)
		if f.Kind == "" || explain.Bad(o.Kind) {
			f.Kind, f.Text, f.Fire = kindOf(o), cmp.Or(o.Error, o.Reason, f.Text), o.Fire
		}
	}
	return f
}
