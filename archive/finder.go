package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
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
	near     []*Archive
	far      []location // directories on other machines
	unopened error      // why an archive could not be opened
}

func (f *Finder) find(ctx context.Context) (found published, err error) {
	all, err := locations(ctx, f.store)
	if err != nil {
		return found, err
	}
	if len(all) == 0 {
		return found, ErrNoArchive
	}
	for _, l := range all {
		if !l.visibleFrom(ctx, f.host) {
			found.far = append(found.far, l)
			continue
		}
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

// hosts names the machines that have the other directories. If pod is known, it names only that
// pod's machine, and reports that the result is certain.
func (p *published) hosts(pod string) (names string, certain bool) {
	var all, matching []string
	for _, l := range p.far {
		name := l.Host + " (" + l.URL + ")"
		if all = append(all, name); slices.Contains(l.Pods, pod) {
			matching = append(matching, name)
		}
	}
	if len(matching) > 0 {
		all = matching
	}
	if slices.Sort(all); len(all) > 5 {
		all = append(all[:5], "other hosts")
	}
	return strings.Join(all, ", "), len(matching) == 1
}

// locate returns the archive that has the selected log. The attempts of a run may be in different
// archives.
func (f *Finder) locate(ctx context.Context, q LogQuery) (*Archive, Log, error) {
	found, err := f.find(ctx)
	if err != nil {
		return nil, Log{}, err
	}
	var in *Archive
	var best Log
	failure := found.unopened
	for _, a := range found.near {
		switch l, err := a.Log(ctx, q); {
		case errors.Is(err, ErrNoLog):
		case err != nil:
			failure = err
		case in == nil || cmp.Or(l.Fire.Compare(best.Fire), cmp.Compare(l.Attempt, best.Attempt)) > 0:
			in, best = a, l
		}
	}
	switch hosts, certain := found.hosts(q.Pod); {
	case in != nil:
		return in, best, nil
	case certain:
		return nil, best, elsewhereError("the log is on the disk of " + hosts)
	case failure != nil:
		return nil, best, failure
	case hosts != "":
		return nil, best, elsewhereError("the log is not on this machine, but may be on the disk of " + hosts)
	}
	return nil, best, ErrNoLog
}

// An elsewhereError reports a log in a directory on another machine.
type elsewhereError string

func (e elsewhereError) Error() string {
	return string(e) + "; read it there, or give all pods one archive on S3 or a shared file system"
}

func (elsewhereError) Unwrap() error { return ErrNoLog }

// Log implements [Reader].
func (f *Finder) Log(ctx context.Context, q LogQuery) (Log, error) {
	_, l, err := f.locate(ctx, q)
	return l, err
}

// Bytes implements [Reader].
func (f *Finder) Bytes(ctx context.Context, q BytesQuery) (BytesPage, error) {
	a, _, err := f.locate(ctx, q.LogQuery)
	if err != nil {
		return BytesPage{}, err
	}
	return a.Bytes(ctx, q)
}

// Lines implements [Reader].
func (f *Finder) Lines(ctx context.Context, q LinesQuery) (LinesPage, error) {
	a, _, err := f.locate(ctx, q.LogQuery)
	if err != nil {
		return LinesPage{}, err
	}
	return a.Lines(ctx, q)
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
		for i, a := range archives {
			lists[i] = a.Outcomes(ctx, q)
		}
		seen := map[string]bool{} // several archives may hold an outcome of the same trigger
		for outcome, err := range mergeNewestFirst(lists, compareOutcomes) {
			trigger := outcome.Trigger.String()
			if err == nil && seen[trigger] {
				continue
			}
			seen[trigger] = true
			if !yield(outcome, err) {
				return
			}
		}
	}
}

// compareOutcomes orders outcomes by their end times, and then by their triggers.
func compareOutcomes(a, b core.Outcome) int {
	return cmp.Or(a.Ended.Compare(b.Ended), cmp.Compare(a.Trigger.String(), b.Trigger.String()))
}

// Missing implements [Reader].
func (f *Finder) Missing(ctx context.Context, q OutcomeQuery) ([]string, error) {
	found, err := f.find(ctx)
	if err != nil {
		return nil, err
	}
	var notes []string
	if hosts, _ := found.hosts(""); hosts != "" {
		notes = append(notes, fmt.Sprintf("older outcomes may be on the disk of %s, which this machine cannot read", hosts))
	}
	if found.unopened != nil {
		notes = append(notes, found.unopened.Error())
	}
	for _, a := range found.near {
		more, err := a.Missing(ctx, q)
		if err != nil {
			return nil, err
		}
		notes = append(notes, more...)
	}
	return notes, nil
}
