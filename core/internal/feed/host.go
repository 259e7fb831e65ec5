package feed

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// A host implements dispatch.Host. It calls the store in the background.
type host struct{ feed *Feed }

func (h host) Share(queue, handler string) *dispatch.Share {
	return h.feed.owners.shareOf(queue, handler)
}

func (h host) Scan() { h.feed.config.Finder.ScanLanes() }

func (h host) NoteGap() { h.feed.config.Finder.NoteGap() }

func (h host) RoundTrip() time.Duration { return h.feed.config.RoundTrip() }

func (h host) Release(t *dispatch.Task) { h.feed.config.Release(t) }

func (h host) Read(read *dispatch.Read) {
	f, queries := h.feed, read.Queries()
	if read.Ordered && f.scope.Receiving {
		f.config.Loop.Post(func(clock.Reading) { f.HandlePage(read, nil, dispatch.ErrIncomplete) })
		return
	}
	f.config.Loop.Go(func(ctx context.Context) {
		page, err := f.config.Finder.ReadLane(ctx, read, queries)
		f.config.Loop.Post(func(clock.Reading) { f.HandlePage(read, page, err) })
	})
}

func (h host) Fetch(fetch *dispatch.Fetch) {
	f := h.feed
	f.config.Loop.Go(func(ctx context.Context) {
		result, err := f.config.Finder.FetchTasks(ctx, fetch.Query)
		f.config.Loop.Post(func(clock.Reading) { f.HandleFetch(fetch, result, err) })
	})
}

// Send deletes a record that does not exist for each offer. That stores nothing, but notifies the
// other pods of the key.
func (h host) Send(offers []dispatch.Offer) {
	config := &h.feed.config
	ops := make([]storetype.Op, 0, len(offers))
	for i := range offers {
		if key := offers[i].Encode(); len(key) <= storetype.MaxKey {
			missing := storetype.Record{Key: key, Stripe: keyspace.StripeOf(key, len(config.Stripes))}
			ops = append(ops, storetype.Op{Old: missing, Delete: true, Announce: true, Topic: offers[i].Topic})
		}
	}
	config.Loop.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, config.Timeout)
		defer cancel()
		for batch := range slices.Chunk(ops, storetype.MaxBatch) {
			_, _ = config.Client.Store.Apply(ctx, batch) // offers are repeated, and other calls report an unreachable store
		}
	})
}

// Scanned implements finder.Lanes.
func (f *Feed) Scanned(page []dispatch.Observation, skipped lane.Line) {
	f.config.Loop.Post(func(now clock.Reading) {
		if f.ObserveScan(page, skipped) {
			f.config.Finder.NoteDiscovery()
		}
		for i := range page {
			o := &page[i]
			if o.InLane && o.Ready <= now.Store && slices.Contains(f.queues, o.Queue) && !f.config.Filter.HasHandler(o.Handler) {
				f.config.Unserved(o.Handler, o.Key, o.Ready)
			}
		}
	})
}

// ScanFailed implements finder.Lanes.
func (f *Feed) ScanFailed() { f.config.Loop.Post(func(clock.Reading) { f.NoteFailedScan() }) }

// HeadsScanned implements finder.Lanes.
func (f *Feed) HeadsScanned() { f.config.Loop.Post(func(clock.Reading) { f.opensAt = 0 }) }

// StripesToSearch implements finder.Lanes. Every line has a pod that searches all stripes.
func (f *Feed) StripesToSearch(line lane.Line) (stripes []int) {
	for handler := range f.config.Filter.Handlers {
		for _, queue := range f.config.Finder.Queues {
			share := f.shared.shareOf(queue, handler)
			if share.OwnsLine(line) {
				return f.config.Stripes
			}
			if _, hasLane := line.PlainLane(queue, handler); hasLane {
				stripes = append(stripes, share.Stripes...)
			}
		}
	}
	slices.Sort(stripes)
	return slices.Compact(stripes)
}
