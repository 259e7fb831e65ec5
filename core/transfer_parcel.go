package core

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"sync"
)

// A parcel is a record on its way from one store to another, or to or from a backup.
type parcel struct {
	rec     Record  // without a seal
	seal    *seal   // set if the record is already sealed in the source
	history []Entry // in the order in which to write the entries

	historyKey string // the record that holds the history, if that is not rec

	st       state
	readable bool // the record is a job, and st holds its state
}

func newParcel(rec *Record) *parcel {
	p := &parcel{}
	if p.seal, p.rec = unseal(rec); p.isJob() {
		st, err := decodeState(p.rec.State)
		p.st, p.readable = st, err == nil
	}
	return p
}

func (p *parcel) isJob() bool { return strings.HasPrefix(p.rec.Key, jobPrefix) }

// deleted reports whether the record is a tombstone that has no work left.
func (p *parcel) deleted() bool { return p.readable && p.st.Mode == modeDeleted && p.st.idle() }

// maxHistory returns the number of history entries that the record can have in use.
func (p *parcel) maxHistory() int {
	switch key := p.rec.Key; {
	case strings.HasPrefix(key, lockPrefix), strings.HasPrefix(key, groupPrefix), strings.HasPrefix(key, queuePrefix), strings.HasPrefix(key, auditPrefix):
		return 0
	case !p.readable:
		return MaxSlots
	case slices.ContainsFunc(p.st.Recent, func(o recentOutcome) bool { return o.HasDetails }):
		return len(p.st.Recent)
	}
	return 0
}

// specFacts holds the fields of a definition that a migration needs. Unlike a spec, they are cheap
// to decode, and they do not depend on the time zones that this machine knows.
type specFacts struct {
	Handler   string     `json:"handler"`
	Queue     string     `json:"queue"`
	Group     string     `json:"group"`
	EveryPod  string     `json:"every_pod"`
	OnSuccess []string   `json:"on_success"`
	OnFailure []string   `json:"on_failure"`
	OnEnd     []string   `json:"on_end"`
	Newer     *newerJSON `json:"newer"`
}

// factsOf returns a job with only those fields set.
func factsOf(rec *Record) Job {
	var f specFacts
	_ = json.Unmarshal(rec.Spec, &f) // a corrupt definition moves unchanged
	for level := f.Newer; level != nil; level = level.Newer {
		f.Handler = level.Handler
	}
	return Job{
		ID: strings.TrimPrefix(rec.Key, jobPrefix), Handler: f.Handler, Queue: f.Queue, Group: f.Group, EveryPod: f.EveryPod,
		OnSuccess: f.OnSuccess, OnFailure: f.OnFailure, OnEnd: f.OnEnd,
	}
}

// links returns the job's group, downstream jobs and pod selector. Most jobs have none of these, and
// their definitions are not decoded: a job that has one is hidden from older pods (R12).
func (p *parcel) links() Job {
	if !bytes.Contains(p.rec.Spec, []byte(`"newer"`)) {
		return Job{}
	}
	return factsOf(&p.rec)
}

const (
	historyReaders = 8    // concurrent reads of histories
	historyEntries = 1000 // entries that one batch may hold, which bounds the memory
)

// withHistory reads the histories of the parcels. It returns an iterator over batches of parcels,
// and drops the histories of each batch afterwards.
func (e *endpoint) withHistory(ctx context.Context, parcels []*parcel) iter.Seq2[[]*parcel, error] {
	return func(yield func([]*parcel, error) bool) {
		for len(parcels) > 0 {
			n := 0
			for entries := 0; n < len(parcels) && entries < historyEntries; n++ {
				entries += parcels[n].maxHistory()
			}
			batch := parcels[:n]
			parcels = parcels[n:]
			needed := slices.DeleteFunc(slices.Clone(batch), func(p *parcel) bool { return p.maxHistory() == 0 })
			all := func(yield func(*parcel, error) bool) {
				slices.Values(needed)(func(p *parcel) bool { return yield(p, nil) })
			}
			err := inParallel(ctx, min(historyReaders, len(needed)), all, e.readHistory)
			if !yield(batch, err) || err != nil {
				return
			}
			for _, p := range batch {
				p.history = nil
			}
		}
	}
}

func (e *endpoint) readHistory(ctx context.Context, p *parcel) error {
	for page, err := range e.logPages(ctx, LogQuery{Key: cmp.Or(p.historyKey, p.rec.Key), Limit: MaxSlots + 1}) {
		if err != nil {
			return err
		}
		size := 0
		for i := range page {
			page[i].Key, page[i].Incident = p.rec.Key, false // the incident log is copied separately
			size += len(page[i].Data)
		}
		if p.history = append(p.history, page...); size < transferBatchBytes {
			break // the store did not shorten the page
		}
	}
	slices.Reverse(p.history)
	return nil
}

// logPages returns an iterator over the pages of a history or of the incident log.
func (e *endpoint) logPages(ctx context.Context, q LogQuery) iter.Seq2[[]Entry, error] {
	return logPages(ctx, func(ctx context.Context, q LogQuery) ([]Entry, error) { return query(ctx, e.conn, e.store.Log, q) }, q)
}

// inParallel calls work for each item, on n goroutines. It stops at the first error.
func inParallel[T any](ctx context.Context, n int, items iter.Seq2[T, error], work func(context.Context, T) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	queue := make(chan T)
	var workers sync.WaitGroup
	for range n {
		workers.Go(func() {
			for item := range queue {
				if err := work(ctx, item); err != nil {
					fail(err)
				}
			}
		})
	}
	for item, err := range items {
		if err != nil {
			fail(err)
		}
		if ctx.Err() != nil {
			break
		}
		queue <- item
	}
	close(queue)
	workers.Wait()
	return context.Cause(ctx)
}
