package pod

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// heldOverrides holds the overrides that the event loop has put into effect (R54).
type heldOverrides struct {
	source  *records.Maintenance
	version uint64
	nextEnd clock.Micros
	groups  map[string]semaphore.Override
}

// checkOverrides applies the overrides after the pod has read them, and after one has expired.
func (pod *Pod) checkOverrides(now clock.Reading) {
	source, old := pod.filter.Maintenance(), pod.overrides
	if source == nil || source == old.source && now.Store < old.nextEnd {
		return
	}

	list := source.Overrides
	groups := map[string]semaphore.Override{}
	for i := range list {
		if name := list[i].Group; name != "" {
			groups[name] = list.OfGroup(name, now.Store)
		}
	}
	pod.overrides = heldOverrides{source: source, version: source.OverridesVersion, nextEnd: list.NextEnd(now.Store), groups: groups}

	if !maps.Equal(groups, old.groups) {
		pod.feed.SetOverrides(groups)
		pod.slots.SetOverrides(groups)
	}
	for _, queue := range pod.opts.Queues {
		override := list.OfQueue(queue, now.Store)
		pod.slots.SetRate(queue, override)
		pod.admission.SetQueueRate(queue, !override.Rate.IsZero())
	}
}

// followControl follows the maintenance state and the store's move. After a move has finished, it has the
// host release the jobs that still wait for that move.
func (pod *Pod) followControl(ctx context.Context) time.Duration {
	if pod.readControl(ctx) != nil {
		return fleet.HeartbeatInterval
	}
	if move := pod.filter.Move(); move != nil && move.HasAllJobs() {
		pod.host.MoveFinished(ctx, move.ID)
	}
	return duty.AfterInterval
}

// readControl reads the maintenance state and the move. A pod claims nothing until this has succeeded once.
func (pod *Pod) readControl(ctx context.Context) error {
	call, cancel := context.WithTimeout(ctx, pod.opts.SessionTTL/2)
	defer cancel()
	changed, err := pod.filter.Read(call)
	if errors.Is(err, meta.ErrNewerStore) {
		pod.stopForFormat(err)
	}
	if err != nil && ctx.Err() == nil {
		pod.store.Failed(err)
	}
	if changed {
		pod.loop.Post(func(now clock.Reading) {
			pod.checkOverrides(now)
			pod.publishStatus(new(pod.plan.Load()), now)
			pod.sessions.RequestHeartbeat() // confirms the change
		})
		pod.finder.EndIdle(pod.clock.Now())
	}
	return err
}
