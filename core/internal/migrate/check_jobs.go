package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A jobClass stands for the jobs that need the same kind of pod.
type jobClass struct{ queue, handler, everyPod string }

func (c jobClass) servedBy(pods []*fleet.Peer) bool {
	return slices.ContainsFunc(pods, func(p *fleet.Peer) bool {
		return !p.Status.Draining && p.Status.CanRun(&jobdef.Job{Queue: c.queue, Handler: c.handler, EveryPod: c.everyPod})
	})
}

// maxUnserved is the number of unserved classes that the checks remember.
const maxUnserved = 1000

// checkJobs counts and measures the jobs of the source, and checks that the target's pods can run
// them.
func (m *migrator) checkJobs(ctx context.Context, pods livePods) error {
	var mu sync.Mutex
	queues, unserved := map[string]bool{}, map[jobClass]bool{}
	var newer []string
	pages := m.from.pages(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix, Spec: true})
	err := inParallel(ctx, transferWorkers, pages, func(ctx context.Context, page []storetype.Record) error {
		size, err := m.sizeInTarget(ctx, page)
		if err != nil {
			return err
		}
		classes, jobs, unreadable := classifyJobs(page)

		mu.Lock()
		defer mu.Unlock()
		m.room.needed += size
		m.plan.Jobs += jobs
		newer = append(newer, unreadable[:min(len(unreadable), 1)]...)
		for c := range classes {
			if c.servedBy(pods.source) {
				queues[c.queue] = true
			}
			if len(unserved) < maxUnserved && !c.servedBy(pods.target) {
				unserved[c] = true
			}
		}
		return nil
	})

	m.queues = slices.Sorted(maps.Keys(queues))
	if len(pods.source) == 0 { // only the target can run the due jobs
		for i := range pods.target {
			m.queues = append(m.queues, pods.target[i].Status.Queues...)
		}
		m.queues = slices.Compact(slices.Sorted(slices.Values(m.queues)))
	}
	if len(newer) > 0 {
		m.problemf("a newer belfry version has written the record %s; run the migration with that version", newer[0])
	}
	m.reportUnserved(unserved, pods.source)
	return err
}

// classifyJobs counts the jobs in a page that must move, and returns the classes of those that need
// a pod. unreadable lists the keys of the records that a newer version has written.
func classifyJobs(page []storetype.Record) (classes map[jobClass]bool, jobs int, unreadable []string) {
	classes = map[jobClass]bool{}
	for i := range page {
		if meta.IsSealed(page[i].State) {
			continue
		}
		state, err := step.DecodeState(page[i].State)
		if errors.Is(err, errs.ErrFormat) {
			unreadable = append(unreadable, page[i].Key)
		}
		if err == nil && state.Mode == step.ModeDeleted && state.Idle() {
			continue
		}

		jobs++
		hasWork := err == nil && !state.Idle()
		if hasWork || !strings.Contains(page[i].Key, keyspace.TaskMark) {
			job := jobdef.FactsOf(&page[i])
			classes[jobClass{job.QueueName(), job.HandlerName(), job.EveryPod}] = true
			if _, needs := jobdef.SplitHandler(job.Handler); jobdef.CheckFeatures(needs) != nil {
				unreadable = append(unreadable, page[i].Key+" for the handler "+job.Handler)
			}
		}
	}
	return classes, jobs, unreadable
}

// reportUnserved reports the classes that no pod of the target serves. A class that the source's
// pods do not serve either is only a warning.
func (m *migrator) reportUnserved(unserved map[jobClass]bool, sourcePods []*fleet.Peer) {
	var lost, idle []string
	for c := range unserved {
		text := fmt.Sprintf("handler %s in queue %s", c.handler, c.queue)
		if c.everyPod != "" {
			text += " on every pod " + c.everyPod
		}
		needsPod := !m.options.AllowUnserved && (len(sourcePods) == 0 || c.servedBy(sourcePods))
		if needsPod {
			lost = append(lost, text)
		} else {
			idle = append(idle, text)
		}
	}

	slices.Sort(lost)
	slices.Sort(idle)
	if len(lost) > 0 {
		m.problemf("no pod of the target can run these jobs: %s; start such pods with --standby, or use --allow-unserved", format.Abbreviate(lost))
	}
	if len(idle) > 0 {
		m.plan.Warnings = append(m.plan.Warnings, "no pod of the target can run these jobs: "+format.Abbreviate(idle))
	}
}

// checkCollisions reports the jobs that both stores have independently.
func (m *migrator) checkCollisions(ctx context.Context) error {
	var both []string
	for page, err := range m.to.pages(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix}) {
		if err != nil {
			return err
		}
		page = slices.DeleteFunc(page, func(rec storetype.Record) bool {
			transit := newParcel(&rec).state.Transit.OrZero()
			arrived := m.targetMove.Incoming() && transit.Arrived == m.targetMove.ID && !transit.Local
			return !isOwnJob(&rec) || arrived
		})
		here, err := m.from.Get(ctx, storetype.GetQuery{Keys: storeio.KeysOf(page)})
		if err != nil {
			return err
		}
		for i := range here {
			if here[i].Version != 0 && isOwnJob(&here[i]) {
				both = append(both, strings.TrimPrefix(here[i].Key, keyspace.JobPrefix))
			}
		}
	}
	if len(both) > 0 {
		m.problemf("these jobs exist in both backends, so they may be running twice: %s; delete them from the target, or empty the target and start its pods with --standby", format.Abbreviate(both))
	}
	return nil
}
