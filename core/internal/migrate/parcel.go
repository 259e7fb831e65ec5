package migrate

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A parcel is a record on its way from one store to another, or to or from a backup.
type parcel struct {
	stored  *storetype.Record // as read from the source
	rec     storetype.Record  // without a seal
	seal    *meta.Seal        // set if the record is already sealed in the source
	history []storetype.Entry // in the order in which to write the entries

	historyKey string // the record that holds the history, if that is not rec

	state    step.State
	readable bool // the record is a job, and state holds its state
}

func newParcel(rec *storetype.Record) *parcel {
	p := &parcel{stored: rec}
	p.seal, p.rec = meta.Unseal(rec)
	if p.isJob() {
		state, err := step.DecodeState(p.rec.State)
		p.state = state
		p.readable = err == nil
	}
	return p
}

func (p *parcel) isJob() bool { return strings.HasPrefix(p.rec.Key, keyspace.JobPrefix) }

// deleted reports whether the record is a tombstone that has no work left.
func (p *parcel) deleted() bool {
	return p.readable && p.state.Mode == step.ModeDeleted && p.state.Idle()
}

// holdsJob reports whether the record is a job or a task that has not been deleted.
func (p *parcel) holdsJob() bool { return p.isJob() && !p.deleted() }

// unused reports whether the record is a job whose state holds nothing but a cursor or a pause.
func (p *parcel) unused() bool {
	s := &p.state
	pending := len(s.Backfills)+len(s.Rollouts)+len(s.Join) > 0 || s.Skips != nil
	return p.readable && s.Mode != step.ModeDeleted && s.Counts.Fires == 0 && !pending
}

// ofNotifier reports whether the record is the notifier's job or one of its deliveries.
func (p *parcel) ofNotifier() bool {
	return p.isJob() && jobdef.OfNotifier(strings.TrimPrefix(p.rec.Key, keyspace.JobPrefix))
}

// definedAt returns when the job's definition was last changed.
func (p *parcel) definedAt() clock.Micros {
	return clock.Micros(min(p.state.SpecRev, uint64(clock.MaxInstant)))
}

// maxHistory returns the number of history entries that the record can have in use.
func (p *parcel) maxHistory() int {
	switch key := p.rec.Key; {
	case isLockOrGroup(key), strings.HasPrefix(key, keyspace.QueuePrefix), strings.HasPrefix(key, keyspace.AuditPrefix):
		return 0
	case !p.readable:
		return storetype.MaxSlots
	case slices.ContainsFunc(p.state.Recent, func(o step.RecentOutcome) bool { return o.HasDetails }):
		return len(p.state.Recent)
	}
	return 0
}

// links returns the job's group, downstream jobs and pod selector. Most jobs have none of these,
// and their definitions are not decoded.
func (p *parcel) links() jobdef.Job {
	if !jobdef.MayHaveLinks(p.rec.Spec) {
		return jobdef.Job{}
	}
	return jobdef.FactsOf(&p.rec)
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
			err := inParallel(ctx, min(historyReaders, len(needed)), itemsOf(needed), e.readHistory)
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
	history, err := storeio.History(ctx, e.readLog, cmp.Or(p.historyKey, p.rec.Key))
	if err != nil {
		return err
	}
	for i := range history {
		history[i].Key = p.rec.Key
		history[i].Incident = false // the incident log is copied separately
	}
	slices.Reverse(history)
	p.history = history
	return nil
}

// readLog reads one page of a history or of the incident log. It retries during a short outage.
func (e *endpoint) readLog(ctx context.Context, query storetype.LogQuery) ([]storetype.Entry, error) {
	return storeio.Read(ctx, e.Conn, e.store.Log, query)
}
