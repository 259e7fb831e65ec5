package archive

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"

	"github.com/belfry-io/belfry/core"
)

// A Finder is a [Reader] for all archives that pods have published in a store. If there are none,
// its methods return [ErrNoArchive].
type Finder struct {
	store core.Store
	opts  *Options
	host  string

	mu     sync.Mutex
	opened map[string]*Archive // by URL, so that connections are reused
}

// NewFinder returns a Finder that reads the locations from store on each call. The opts argument
// may be nil.
func NewFinder(store core.Store, opts *Options) *Finder {
	return &Finder{store: store, opts: opts, host: hostname(), opened: map[string]*Archive{}}
}

// Archives returns the published archives that this machine can read.
func (f *Finder) Archives(ctx context.Context) ([]*Archive, error) {
	found, err := f.find(ctx)
	if err == nil && len(found.near) == 0 {
		err = found.unopened
	}
	return found.near, err
}

type published struct {
	host      string // the name of this machine
	near      []*Archive
	nearPods  []string   // the pods that have written to the directories in near
	hasBucket bool       // any pod may have written to it
	far       []location // directories on other machines
	unopened  error      // why an archive could not be opened
}

func (f *Finder) find(ctx context.Context) (found published, err error) {
	all, err := locations(ctx, f.store)
	if err != nil {
		return found, err
	}
	if len(all) == 0 {
		return found, ErrNoArchive
	}
	found.host = f.host
	for _, l := range all {
		if !l.visibleFrom(ctx, f.host) {
			found.far = append(found.far, l)
			continue
		}
		found.nearPods = append(found.nearPods, l.Pods...)
		found.hasBucket = found.hasBucket || !l.isDirectory()
		switch a, err := f.open(l.URL); {
		case err != nil:
			found.unopened = errors.New(err.Error()) // the caller's query is not what is invalid
		case !slices.Contains(found.near, a):
			found.near = append(found.near, a)
		}
	}
	return found, nil
}

func (f *Finder) open(url string) (a *Archive, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.opened[url] == nil {
		f.opened[url], err = Open(url, f.opts)
	}
	return f.opened[url], err
}

// readIn calls read with the archive that has the selected log.
func readIn[T any](ctx context.Context, f *Finder, q LogQuery, read func(*Archive) (T, error)) (result T, err error) {
	found, err := f.find(ctx)
	if err != nil {
		return result, err
	}
	in, failure := found.locate(ctx, q)
	if in != nil {
		result, err = read(in)
		if !errors.Is(err, ErrNoLog) {
			return result, err
		}
	}
	switch elsewhere := found.elsewhere(q); {
	case failure != nil && !elsewhere.Certain:
		return result, failure
	case len(elsewhere.Hosts) > 0:
		return result, elsewhere
	}
	return result, ErrNoLog
}

// locate returns the archive in which to look for a log, or nil, and why an archive could not be
// read. The attempts of a run may be in different archives.
func (p *published) locate(ctx context.Context, q LogQuery) (in *Archive, failure error) {
	failure = p.unopened
	if len(p.near) == 1 {
		return p.near[0], failure
	}
	var best Log
	for _, a := range p.near {
		switch l, err := a.Log(ctx, q); {
		case errors.Is(err, ErrNoLog):
		case err != nil:
			failure = unreadable(a, err)
		case in == nil || cmp.Or(l.Fire.Compare(best.Fire), cmp.Compare(l.Attempt, best.Attempt)) > 0:
			in = a
			best = l
		}
	}
	return in, failure
}

// Log implements [Reader].
func (f *Finder) Log(ctx context.Context, q LogQuery) (Log, error) {
	return readIn(ctx, f, q, func(a *Archive) (Log, error) { return a.Log(ctx, q) })
}

// Bytes implements [Reader].
func (f *Finder) Bytes(ctx context.Context, q BytesQuery) (BytesPage, error) {
	return readIn(ctx, f, q.LogQuery, func(a *Archive) (BytesPage, error) { return a.Bytes(ctx, q) })
}

// Lines implements [Reader].
func (f *Finder) Lines(ctx context.Context, q LinesQuery) (LinesPage, error) {
	return readIn(ctx, f, q.LogQuery, func(a *Archive) (LinesPage, error) { return a.Lines(ctx, q) })
}

// Outcomes implements [Reader]. It merges the outcomes of all archives that this machine can read.
func (f *Finder) Outcomes(ctx context.Context, q OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		archives, err := f.Archives(ctx)
		if err != nil {
			yield(core.Outcome{}, err)
			return
		}
		lists := make([]iter.Seq2[core.Outcome, error], len(archives))
		var skipped error
		for i, a := range archives {
			lists[i] = a.Outcomes(ctx, q)
			if len(archives) > 1 {
				lists[i] = unlessUnreadable(a, lists[i], &skipped)
			}
		}
		var seen recentSet // several archives may hold an outcome of the same trigger
		for outcome, err := range mergeNewestFirst(lists, compareOutcomes) {
			if err == nil && len(archives) > 1 && !seen.add(outcome.Trigger.String()) {
				continue
			}
			if !yield(outcome, err) || err != nil {
				return
			}
		}
		if skipped != nil {
			yield(core.Outcome{}, skipped)
		}
	}
}

// compareOutcomes orders outcomes by their end times, and then by their triggers.
func compareOutcomes(a, b core.Outcome) int {
	return cmp.Or(a.Ended.Compare(b.Ended), cmp.Compare(a.Trigger.String(), b.Trigger.String()))
}
