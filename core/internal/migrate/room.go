package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	// roomMargin is the multiple of the estimated size below which free space gets a warning,
	// because running jobs add history and old revisions.
	roomMargin = 2

	historySamples = 8 // histories that are read to estimate the size of all histories in a page
)

// A room compares the free space of a migration's target with the size of the source's records.
type room struct {
	space  storetype.Space
	needed int64
}

// measureRoom reads the target's free space, and measures the source's shared records and
// incidents. checkJobs adds the jobs. A target that cannot report its space only causes a warning.
func (m *migrator) measureRoom(ctx context.Context) (err error) {
	once, cancel := context.WithTimeout(ctx, storeio.CallTimeout)
	defer cancel()
	m.room.space, err = m.to.host.requests.Space(once)
	if err != nil {
		m.plan.Warnings = append(m.plan.Warnings, fmt.Sprintf("the jobs may not fit into the target: %v", err))
	}
	if m.room.space.Limit == 0 {
		return nil
	}
	m.room.space.Cost = cmp.Or(m.room.space.Cost, typicalCost())
	for page, err := range m.from.sharedPages(ctx) {
		if err != nil {
			return err
		}
		size, err := m.sizeInTarget(ctx, page)
		if err != nil {
			return err
		}
		m.room.needed += size
	}
	missing, err := missingIncidents(ctx, m.from, m.to)
	if err != nil {
		return err
	}
	for _, entries := range missing.byKey {
		m.room.needed += entriesCost(m.room.space.Cost, entries)
	}
	return nil
}

// sizeInTarget returns an estimate of the bytes that records of the source will add to the
// target. It returns 0 if the target has no limit.
func (m *migrator) sizeInTarget(ctx context.Context, recs []storetype.Record) (size int64, err error) {
	if m.room.space.Limit == 0 {
		return 0, nil
	}
	recs = slices.DeleteFunc(slices.Clone(recs), func(rec storetype.Record) bool { return meta.IsSealed(rec.State) })
	there := make([]storetype.Record, len(recs))
	if m.targetMove.HasSeals() { // a record replaces its sealed copy
		there, err = m.to.Get(ctx, storetype.GetQuery{Keys: storeio.KeysOf(recs)})
		if err != nil {
			return 0, err
		}
	}

	var withHistory []*parcel
	for i := range recs {
		if there[i].Version != 0 {
			continue
		}
		size += recordCost(m.room.space.Cost, &recs[i])
		if p := newParcel(&recs[i]); p.isJob() && p.maxHistory() > 0 {
			withHistory = append(withHistory, p)
		}
	}
	histories, err := m.from.historySize(ctx, withHistory, m.room.space.Cost)
	return size + histories, err
}

// historySize estimates the bytes in the histories of the parcels from evenly spaced samples.
func (e *endpoint) historySize(ctx context.Context, parcels []*parcel, cost storetype.SpaceCost) (int64, error) {
	samples := min(len(parcels), historySamples)
	if samples == 0 {
		return 0, nil
	}
	var size int64
	for i := range samples {
		p := parcels[i*len(parcels)/samples]
		if err := e.readHistory(ctx, p); err != nil {
			return 0, err
		}
		size += entriesCost(cost, p.history)
	}
	return size * int64(len(parcels)) / int64(samples), nil
}

// checkRoom adds a problem if the records cannot fit into the target, and a warning if they may not
// fit.
func (m *migrator) checkRoom() {
	space, needed := m.room.space, m.room.needed
	if space.Limit == 0 || m.plan.Action == admintype.MigrateNothing {
		return
	}
	m.plan.Bytes = needed
	free := max(0, space.Limit-space.Used)
	sizes := fmt.Sprintf("it has %s free, and the jobs need about %s", mebibytes(free), mebibytes(needed))
	switch {
	case free <= needed:
		m.problemf("the target has too little space: %s; increase its capacity, or delete jobs and tasks that you do not need", sizes)
	case free < roomMargin*needed, space.Low:
		m.plan.Warnings = append(m.plan.Warnings, fmt.Sprintf("the target may fill up: %s; increase its capacity first", sizes))
	}
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }
