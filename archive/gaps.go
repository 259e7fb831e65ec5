package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

// An outcomeGap is a period whose outcomes may be missing. A pod dropped up to Count outcomes because
// a buffer was full, or Pod ended without archiving its last outcomes, or the archive began at To.
type outcomeGap struct {
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	Count int       `json:"count"`
	Pod   string    `json:"pod,omitempty"`
	Began bool      `json:"began,omitempty"`
}

func (g *outcomeGap) add(other outcomeGap) {
	g.From = explain.Earliest(g.From, other.From)
	g.To = explain.Later(g.To, other.To)
	g.Count += other.Count
}

func (g *outcomeGap) note(cause string) string {
	return fmt.Sprintf("outcomes between %s and %s may be missing, because %s", noteTime(g.From), noteTime(g.To), cause)
}

func noteTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// describeGaps returns one sentence for each kind of gap that overlaps the query.
func describeGaps(gaps []outcomeGap, q *OutcomeQuery) []string {
	selected := selection{since: q.Since, until: q.Until}
	var dropped, lost outcomeGap
	var pods []string
	var began time.Time
	for _, g := range gaps {
		switch {
		case g.Began:
			began = explain.Earliest(began, g.To)
		case !selected.overlaps(g.From, g.To):
		case g.Count > 0:
			dropped.add(g)
		default:
			lost.add(g)
			pods = append(pods, g.Pod)
		}
	}
	var notes []string
	if q.asksBackTo(began) {
		notes = append(notes, fmt.Sprintf("the archive has no outcomes from before %s, when it was enabled", noteTime(began)))
	}
	if dropped.Count > 0 {
		notes = append(notes, dropped.note(fmt.Sprintf("the archive did not receive up to %d outcomes of all jobs in time", dropped.Count)))
	}
	switch {
	case len(pods) == 1:
		notes = append(notes, lost.note(fmt.Sprintf("pod %s ended or stalled before it had archived its last outcomes", pods[0])))
	case len(pods) > 1:
		notes = append(notes, lost.note(fmt.Sprintf("%d processes ended or stalled before they had archived their last outcomes (pods: %s)", len(pods), someOf(pods))))
	}
	return notes
}

// asksBackTo reports whether the query asks for outcomes from t or earlier. A query without a start
// asks only for what is kept, unless it also ends by t.
func (q *OutcomeQuery) asksBackTo(t time.Time) bool {
	start := explain.Earliest(q.Since, q.Until)
	return !start.IsZero() && !start.After(t)
}

// someOf lists the first few distinct names.
func someOf(names []string) string {
	const most = 5
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > most {
		return strings.Join(names[:most], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}

// gaps returns the recorded gaps that end at or after since.
func (a *Archive) gaps(ctx context.Context, since time.Time) ([]outcomeGap, error) {
	var all []outcomeGap
	for e, err := range a.entries(ctx, gapsFolder, &selection{since: since}) {
		if err != nil {
			return nil, err
		}
		var g outcomeGap
		if err := json.Unmarshal(e.Data, &g); err != nil {
			return nil, a.corrupt(gapsFolder, err)
		}
		all = append(all, g)
	}
	return all, nil
}

// Missing implements [Reader]. Unlike [Finder.Missing], it cannot see the pods, so it reports a killed
// pod only after another pod has recorded that, which takes ten minutes.
func (a *Archive) Missing(ctx context.Context, q OutcomeQuery) ([]string, error) {
	if dir, ok := a.objects.(directory); ok && !dir.exists() {
		return []string{fmt.Sprintf("the archive's directory %s does not exist; check the path", a)}, nil
	}
	gaps, err := a.gaps(ctx, q.Since)
	return describeGaps(gaps, &q), err
}

// Missing implements [Reader]. An archive that cannot be read is one of the reasons, and no error.
func (f *Finder) Missing(ctx context.Context, q OutcomeQuery) ([]string, error) {
	found, err := f.find(ctx)
	if err != nil {
		return nil, err
	}
	notes, gaps, err := f.missingInStore(ctx, &q)
	if err != nil {
		return nil, err
	}
	if hosts := found.hosts(); hosts != "" {
		notes = append(notes, fmt.Sprintf("older outcomes may be on the disk of %s, which this process cannot see; "+
			"if that directory no longer exists, remove it with \"belfry archive forget\"", hosts))
	}
	if found.unopened != nil {
		notes = append(notes, found.unopened.Error())
	}
	for _, a := range found.near {
		recorded, err := a.gaps(ctx, q.Since)
		if err != nil {
			notes = append(notes, unreadable(a, err).Error())
		}
		gaps = append(gaps, recorded...)
	}
	return append(notes, describeGaps(gaps, &q)...), nil
}

// missingInStore returns what the heartbeats and the ledgers show about missing outcomes.
func (f *Finder) missingInStore(ctx context.Context, q *OutcomeQuery) (notes []string, gaps []outcomeGap, err error) {
	pods, err := respondingPods(ctx, f.store)
	if err != nil {
		return nil, nil, err
	}
	var failing []string
	var since time.Time
	for i := range pods {
		if status := pods[i].Archive; status != nil && status.Error != "" {
			failing = append(failing, pods[i].Name)
			since = explain.Earliest(since, status.Since)
		}
	}
	if len(failing) > 0 && (q.Until.IsZero() || since.Before(q.Until)) {
		notes = append(notes, fmt.Sprintf("outcomes since %s may be missing, because the archive accepts no writes from %s; run \"belfry doctor\"",
			noteTime(since), someOf(failing)))
	}

	all, err := ledgers(ctx, f.store)
	if err != nil {
		return nil, nil, err
	}
	now := time.Now()
	var expiredUntil time.Time
	undecodable := false
	for _, l := range all {
		if l == nil {
			undecodable = true
			continue
		}
		expiredUntil = explain.Later(expiredUntil, l.ExpiredUntil)
		l.markLost(pods, now)
		for _, e := range l.Writers {
			if !e.Lost.IsZero() {
				gaps = append(gaps, e.gap(now))
			}
		}
	}
	if undecodable {
		notes = append(notes, fmt.Sprintf("outcomes may be missing, because %v; try again after the migration, or upgrade belfry", errForeignLedger))
	}
	if q.asksBackTo(expiredUntil) {
		notes = append(notes, fmt.Sprintf("outcomes up to %s have expired because of the archive's age or size limit", noteTime(expiredUntil)))
	}
	return notes, gaps, nil
}
