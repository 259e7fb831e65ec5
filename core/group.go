package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
)

// GroupStatus describes which runs occupy the slots of a concurrency group, and how many runs are
// waiting for a slot. See [Job.Group].
type GroupStatus struct {
	Name    string       `json:"name"`
	Places  []GroupPlace `json:"places"`  // occupied slots
	Waiting int          `json:"waiting"` // runs that are waiting only for a slot; see [Scheduler.Group]

	// Starts is the number of attempts that count towards the group's rate limit at present. See
	// [Job.GroupRate].
	Starts int `json:"starts,omitempty"`
}

// A GroupPlace describes one occupied slot of a concurrency group and the run that holds the slot.
type GroupPlace struct {
	Job     string `json:"job"` // empty if the job is outside the reader's [Access]
	Pod     string `json:"pod,omitempty"`
	Session string `json:"session"`
}

// Group returns the status of the named concurrency group. A group that has never been used has an
// empty status.
//
// The number of waiting runs is a lower bound. It includes at most 20 runs that each pod holds, and
// at most 10,000 other runs.
func (s *Scheduler) Group(ctx context.Context, name string) (GroupStatus, error) {
	fail := func(err error) (GroupStatus, error) { return GroupStatus{}, fmt.Errorf("read group %q: %w", name, err) }
	liveness, err := s.liveness(ctx)
	if err != nil {
		return fail(err)
	}
	names, err := s.podNames(ctx)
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

	status := GroupStatus{Name: name, Places: []GroupPlace{}}
	visible := s.newVisibility(ctx)
	for _, m := range group.Pods {
		if liveness(m.Session) == step.Dead {
			continue
		}
		for _, job := range m.Jobs {
			if ok, err := visible.of(ctx, job); err != nil || !ok {
				job = ""
			}
			status.Places = append(status.Places, GroupPlace{Job: job, Pod: names[m.Session], Session: m.Session})
		}
		status.Waiting += len(m.Waits)
		status.Starts += m.Pending
	}

	starts, _ := group.Starts.Within(jobdef.Rate{Per: group.Starts.Window.Duration()}, s.clock.StoreTime())
	parked, err := s.countParked(ctx, name)
	if err != nil {
		return fail(err)
	}
	status.Waiting += parked
	status.Starts += starts
	return status, nil
}

// maxParkedCount is the number of parked jobs at which Group stops counting.
const maxParkedCount = 10_000

// countParked counts the jobs that wait in the lines of a group.
func (s *Scheduler) countParked(ctx context.Context, group string) (int, error) {
	stripes, err := s.client.StripeCount(ctx)
	if err != nil {
		return 0, err
	}
	total := 0
	for head, err := range pod.LineHeads(ctx, s.store, stripes) {
		if err != nil {
			return 0, err
		}
		rec, err := s.client.Get(ctx, head.Key)
		if err != nil {
			return 0, err
		}
		if _, spec := step.DecodeRecord(&rec); spec == nil || spec.Group != group || total == maxParkedCount {
			continue
		}
		n, err := s.client.CountIndexed(ctx, step.LineAt(clock.FromTime(head.Due)).Query(0), maxParkedCount-total)
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}
