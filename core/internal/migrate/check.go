package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

func (m *migrator) problemf(format string, args ...any) {
	m.plan.Problems = append(m.plan.Problems, fmt.Sprintf(format, args...))
}

// maxStoreSkew is how far the clocks of the two stores may differ.
const maxStoreSkew = 500 * time.Millisecond

// livePods holds the live pods of both stores.
type livePods struct{ source, target []*fleet.Peer }

// check fills in the plan, and returns an error if the plan has problems.
func (m *migrator) check(ctx context.Context, source, target Host) error {
	from, err := inspect(ctx, source)
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}
	to, err := inspect(ctx, target)
	if err != nil {
		return fmt.Errorf("target: %w", err)
	}

	m.from = from.endpoint
	m.to = to.endpoint
	m.sourceMove = from.move
	m.targetMove = to.move
	m.plan.SourcePods = len(from.pods)
	m.plan.TargetPods = len(to.pods)

	pods := livePods{source: from.pods, target: to.pods}
	if same, err := m.sameStore(ctx, pods); err != nil || same {
		return errors.Join(err, &storetype.FieldError{
			Field:   "to",
			Problem: "the source and the target are the same store",
			Remedy:  "use two different backends, or two different key prefixes",
		})
	}
	if err := errors.Join(m.checkClocks(ctx), m.measureRoom(ctx), m.checkJobs(ctx, pods), m.checkCollisions(ctx)); err != nil {
		return err
	}

	m.plan.Action = m.chooseAction()
	if m.targetMove.Evacuating() {
		m.plan.Warnings = append(m.plan.Warnings, "an interrupted move back may have left jobs in transit; they move too, but are not counted")
	}
	m.checkRoom()
	if err := m.checkMaintenance(ctx); err != nil {
		return err
	}
	if len(m.plan.Problems) > 0 {
		return fmt.Errorf("%w: %s", errs.ErrRefused, strings.Join(m.plan.Problems, "\n"))
	}
	return nil
}

// An inspection is what the checks first read from a store.
type inspection struct {
	endpoint *endpoint
	move     *meta.Move
	pods     []*fleet.Peer
}

// inspect connects to a store, and reads its move and its live pods.
func inspect(ctx context.Context, host Host) (inspection, error) {
	e, err := newEndpoint(ctx, host)
	if err != nil {
		return inspection{}, err
	}
	move, err := e.readMove(ctx)
	if err != nil {
		return inspection{}, err
	}
	pods, err := e.livePods(ctx)
	return inspection{endpoint: e, move: move, pods: pods}, err
}

// checkClocks adds a problem if the stores' clocks differ. A slow response makes a store's clock
// look late, so the check takes several samples before it reports a difference.
func (m *migrator) checkClocks(ctx context.Context) error {
	const samples = 5
	skew := func() time.Duration { return (m.to.now() - m.from.now()).Duration().Abs() }
	for i := 1; i < samples && skew() > maxStoreSkew; i++ {
		for _, e := range []*endpoint{m.from, m.to} {
			if _, err := e.ping(ctx); err != nil {
				return fmt.Errorf("compare the clocks: %w", err)
			}
		}
	}
	if d := skew(); d > maxStoreSkew {
		m.problemf("the clocks of the two backends differ by %v, and at most %v is allowed; synchronize them with NTP", d.Round(time.Millisecond), maxStoreSkew)
	}
	return nil
}

// sameStore reports whether both endpoints lead to one store. Some stores have a fixed epoch.
func (m *migrator) sameStore(ctx context.Context, pods livePods) (bool, error) {
	for i := range pods.source {
		if slices.ContainsFunc(pods.target, func(p *fleet.Peer) bool { return p.ID == pods.source[i].ID }) {
			return true, nil
		}
	}
	unused := m.from.Epoch == "" // a dry run gives an empty store no epoch
	if unused || m.from.Epoch != m.to.Epoch || len(pods.source)+len(pods.target) > 0 {
		return false, nil
	}

	a, err := storeio.Read(ctx, m.from.Conn, m.from.store.List, storetype.ListQuery{Limit: storeio.PageSize})
	if err != nil {
		return false, err
	}
	b, err := storeio.Read(ctx, m.to.Conn, m.to.store.List, storetype.ListQuery{Limit: storeio.PageSize})
	equal := func(x, y storetype.Record) bool {
		return x.Key == y.Key && x.Version == y.Version && bytes.Equal(x.State, y.State)
	}
	return err == nil && slices.EqualFunc(a, b, equal), err
}

// chooseAction returns the action that fits the moves that the stores have recorded. It adds a
// problem to the plan if none does.
func (m *migrator) chooseAction() string {
	source, target := m.sourceMove, m.targetMove
	same := source != nil && source.ID == target.IDOrZero()
	halfStarted := target.AwaitsSource(source, m.from.Epoch) || source.AwaitsSource(target, m.to.Epoch) || source.Crossed(target)
	paired := same || halfStarted // the moves concern these two stores, and not a third one
	forward := same && source.Outgoing() && target.Role == meta.RoleTarget
	nothingLeft := m.plan.Jobs == 0 || target.Active() // at most the target's half of the finish remains
	sourceBusy := source.Active() && (!paired || source.Role == meta.RoleStandby || source.Role == meta.RoleRestore)
	targetBusy := target.Active() && target.Role != meta.RoleStandby && (!paired || target.Role == meta.RoleRestore)

	const abandon = "finish that first, or use belfry migrate --abandon if its other backend is lost"
	switch {
	case source.Evacuated(target), target.Evacuated(source):
		// The unfinished move of an evacuated store is out of date, so it is no obstacle.
	case source.Evacuating():
		m.problemf("the source is taking its jobs back from %s, which was full; %s", source.Peer, abandon)
	case forward && source.Active() && target.Active():
		return admintype.MigrateResume
	case forward && source.Gone() && nothingLeft:
		return admintype.MigrateNothing
	case same && source.Sending(), same && target.Sending() && !source.Active():
		m.problemf("the migration between these backends was abandoned in one of them; run belfry migrate --abandon on the other one too")
	case source.Gone() && !paired:
		m.problemf("the jobs of the source have already moved to %s; use that backend as the source, or take the jobs back with belfry migrate --abandon if it is lost", source.Peer)
	case target.Gone() && target.Origin != source.OriginOrZero():
		m.problemf("the target holds the sealed copies of jobs that moved to %s, and the source does not have those jobs; to get them back, run belfry migrate --abandon on the target; to discard them, empty the target", target.Peer)
	case sourceBusy:
		m.problemf("the source is %s; %s", source.Describe(), abandon)
	case targetBusy:
		m.problemf("the target is %s; %s", target.Describe(), abandon)
	case target.Sending():
		return admintype.MigrateReverse
	}
	return admintype.MigrateStart
}

// livePods returns the pods of the store whose sessions have not expired.
func (e *endpoint) livePods(ctx context.Context) ([]*fleet.Peer, error) {
	pods, err := storeio.Read(ctx, e.Conn, fleet.ListPeers, e.store)
	return slices.DeleteFunc(pods, func(p *fleet.Peer) bool {
		return e.now()-p.Status.HeartbeatTime() > clock.FromDuration(p.TTL+clock.MaxSkew)
	}), err
}
