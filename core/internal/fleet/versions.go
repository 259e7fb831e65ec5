package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// baselineFlags are all true in every heartbeat. Version 0.6.0 treats a pod that lacks one as too old
// for some of the work, and reports it. The JSON names are part of the stored format.
type baselineFlags struct {
	Migrates    bool `json:"mv,omitempty"`
	Lanes       bool `json:"lanes,omitempty"`
	Monitors    bool `json:"mon,omitempty"`
	TakesOffers bool `json:"takes,omitempty"`
	Ejects      bool `json:"ej,omitempty"` // only pods older than 0.6.0 lack it
}

// setVersion adds what identifies this build to a heartbeat. Info.Version cannot serve that purpose,
// because the application chooses it.
func (p *Info) setVersion() {
	p.baselineFlags = baselineFlags{Migrates: true, Lanes: true, Monitors: true, TakesOffers: true, Ejects: true}
	p.StoreFormat = meta.LatestFormat
}

// Supports reports whether the pod can work beside this build in a store with the given format.
func (p *Info) Supports(format int) bool {
	return p.Ejects && format <= max(p.StoreFormat, meta.MigratingFormat)
}

// maxSilence is how long UnsupportedPods waits for a heartbeat if the session's TTL is longer.
const maxSilence = 10 * HeartbeatInterval

// UnsupportedPods returns the sorted names of the running pods that are older than version 0.6.0. The
// session of a killed pod stays open until another pod ends it, so a pod counts as running only once
// it is seen to send a heartbeat. While it waits for one, it calls progressed after each response.
func UnsupportedPods(ctx context.Context, store storeio.Store, clk *clock.Clock, progressed func()) ([]string, error) {
	type sighting struct {
		beat uint64
		at   time.Duration
	}
	first := map[string]sighting{}
	for range ctxtime.Backoff(ctx, HeartbeatInterval, HeartbeatInterval) {
		sessions, err := store.Sessions(ctx)
		if err != nil {
			return nil, fmt.Errorf("list pods: %w", err)
		}
		now := clk.Now().Mono
		var running []string
		undecided := false
		for _, s := range sessions {
			if info, err := DecodeInfo(s.Info); s.Ended || err != nil || info.Ejects {
				continue
			}
			if _, seen := first[s.ID]; !seen {
				first[s.ID] = sighting{s.Beat, now}
			}
			if s.Beat != first[s.ID].beat {
				running = append(running, s.Pod)
			}
			undecided = undecided || now-first[s.ID].at < min(s.TTL, maxSilence)
		}
		if len(running) > 0 || !undecided {
			slices.Sort(running)
			return running, nil
		}
		progressed()
	}
	return nil, ctx.Err()
}
