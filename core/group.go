package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
)

// GroupStatus describes which runs occupy the slots of a concurrency group, and how many runs are
// waiting for a slot. See [jobtype.Job.Group].
type GroupStatus struct {
	Name    string                 `json:"name"`
	Places  []admintype.GroupPlace `json:"places"`  // occupied slots
	Waiting int                    `json:"waiting"` // runs that are waiting only for a slot; see [Scheduler.Group]

	// Starts is the number of attempts that count towards the group's rate limit at present. See
	// [jobtype.Job.GroupRate].
	Starts int `json:"starts,omitempty"`

	// Rate is the rate limit with the fewest starts left, among those of the group's recent runs.
	Rate Rate `json:"rate,omitzero"`

	Overrides []Override `json:"overrides,omitempty"` // see admin.Maintenance.Overrides
}

// Group returns the status of the named concurrency group. A group that has never been used has an
// empty status.
//
// The number of waiting runs is a lower bound. It includes at most 20 runs that each pod holds, and
// at most 10,000 other runs.
func (s *Scheduler) Group(ctx context.Context, name string) (GroupStatus, error) {
	fail := func(err error) (GroupStatus, error) { return GroupStatus{}, fmt.Errorf("read group %q: %w", name, err) }
	liveness, err := s.requests.Liveness(ctx)
	if err != nil {
		return fail(err)
	}
	names, err := s.requests.PodNames(ctx)
	if err != nil {
		return fail(err)
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: []string{keyspace.GroupPrefix + name}})
	if err != nil {
		return fail(err)
	}
	group, err := semaphore.Decode(&recs[0])
	if err != nil {
		return fail(err)
	}

	maintenance, _, err := records.ReadMaintenance(ctx, s.client)
	if err != nil {
		return fail(err)
	}
	storeTime, err := s.Now(ctx)
	if err != nil {
		return fail(err)
	}
	now := clock.FromTime(storeTime)
	maintenance.DropEnded(now)

	status := GroupStatus{Name: name, Places: []admintype.GroupPlace{}}
	for _, o := range authz.VisibleOverrides(maintenance.Overrides, authz.Of(ctx)) {
		if o.Group == name && o.Queue == "" {
			status.Overrides = append(status.Overrides, o)
		}
	}
	visible := authz.NewVisibility(ctx, s.client)
	for _, m := range group.Pods {
		if liveness(m.Session) == step.Dead {
			continue
		}
		for _, job := range m.Jobs {
			if job == "" { // the pod gives this slot up as soon as another needs it
				continue
			}
			if ok, err := visible.Of(ctx, job); err != nil || !ok {
				job = ""
			}
			status.Places = append(status.Places, admintype.GroupPlace{Job: job, Pod: names[m.Session], Session: m.Session})
		}
		status.Waiting += len(m.Waits)
		status.Starts += m.Pending
	}

	parked, err := s.countWaiting(ctx, name, &group)
	if err != nil {
		return fail(err)
	}
	status.Waiting += parked
	starts, rate := group.Counted(maintenance.Overrides.OfGroup(name, now), now)
	status.Starts += starts
	if status.Starts > 0 {
		status.Rate = rate
	}
	return status, nil
}

// maxWaitingCount is the number of runs in lanes at which Group stops counting.
const maxWaitingCount = 10_000

// countWaiting counts the due runs in the lanes of a group. It omits those for which a pod has a
// request in the group's record.
func (s *Scheduler) countWaiting(ctx context.Context, name string, group *semaphore.State) (int, error) {
	queues, _, err := s.requests.QueueNames(ctx)
	if err != nil {
		return 0, err
	}

	requested := map[clock.Micros]int{} // by the millisecond of the request
	for _, m := range group.Pods {
		for _, since := range m.Waits {
			requested[since/clock.Millisecond]++
		}
	}
	total, now := 0, s.clock.StoreTime()
	for _, queue := range queues {
		for entry, err := range s.requests.LaneEntries(ctx, 2*maxWaitingCount, lane.GroupQueries(queue, name)...) {
			if err != nil || total == maxWaitingCount {
				return total, err
			}
			switch since := entry.SlotOrder(entry.At) / clock.Millisecond; {
			case entry.Group != name || entry.Queue != queue || entry.Running || entry.Ready > now: // not waiting for this group
			case requested[since] > 0:
				requested[since]--
			default:
				total++
			}
		}
	}
	return total, nil
}

// A GroupPlace is a slot of a concurrency group that is in use. See [admintype.GroupPlace].
type GroupPlace = admintype.GroupPlace
