package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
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

func (p *Plan) jobs() int {
	if p == nil {
		return 0
	}
	return p.Jobs
}

func (p *Plan) problemf(format string, args ...any) {
	p.Problems = append(p.Problems, fmt.Sprintf(format, args...))
}

// maxStoreSkew is how far the clocks of the two stores may differ.
const maxStoreSkew = 500 * time.Millisecond

// check fills in the plan, and returns an error if the plan has problems.
func (m *migrator) check(ctx context.Context, source, target Host) (err error) {
	var pods [2][]*fleet.Peer
	var ends [2]*endpoint
	for i, host := range []Host{source, target} {
		name := [...]string{"source", "target"}[i]
		if ends[i], err = newEndpoint(ctx, host); err == nil {
			m.old[i], err = ends[i].readMove(ctx)
		}
		if err == nil {
			pods[i], err = m.checkPods(ctx, ends[i], name)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	m.from = ends[0]
	m.to = ends[1]
	m.plan.SourcePods = len(pods[0])
	m.plan.TargetPods = len(pods[1])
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
	if m.old[1].Evacuating() {
		m.plan.Warnings = append(m.plan.Warnings, "an interrupted move back may have left jobs in transit; they move too, but are not counted")
	}
	m.checkRoom()
	if len(m.plan.Problems) > 0 {
		return fmt.Errorf("%w: %s", errs.ErrRefused, strings.Join(m.plan.Problems, "\n"))
	}
	return nil
}

// checkClocks adds a problem if the stores' clocks differ. A slow response makes a store's clock look
// late, so the check takes several samples before it reports a difference.
func (m *migrator) checkClocks(ctx context.Context) error {
	const samples = 5
	skew := func() time.Duration { return (m.to.now() - m.from.now()).Duration().Abs() }
	for i := 1; i < samples && skew() > maxStoreSkew; i++ {
		for _, e := range []*endpoint{m.from, m.to} {
			err := e.Retry(ctx, func(ctx context.Context) error {
				_, err := e.Client.Ping(ctx)
				return err
			})
			if err != nil {
				return fmt.Errorf("compare the clocks: %w", err)
			}
		}
	}
	if d := skew(); d > maxStoreSkew {
		m.plan.problemf("the clocks of the two backends differ by %v, and at most %v is allowed; synchronize them with NTP", d.Round(time.Millisecond), maxStoreSkew)
	}
	return nil
}

// sameStore reports whether both endpoints lead to one store. Some stores have a fixed epoch.
func (m *migrator) sameStore(ctx context.Context, pods [2][]*fleet.Peer) (bool, error) {
	for i := range pods[0] {
		if slices.ContainsFunc(pods[1], func(p *fleet.Peer) bool { return p.ID == pods[0][i].ID }) {
			return true, nil
		}
	}
	if m.from.Epoch != m.to.Epoch || len(pods[0])+len(pods[1]) > 0 {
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

// chooseAction returns the action that fits the moves that the stores have recorded. It adds a problem to
// the plan if none does.
func (m *migrator) chooseAction() string {
	s, t := m.old[0], m.old[1]
	same := s != nil && s.ID == t.IDOrZero()
	paired := same || t.AwaitsSource(s, m.from.Epoch) || s.AwaitsSource(t, m.to.Epoch) || s.Crossed(t)
	const abandon = "finish that first, or use belfry migrate --abandon if its other backend is lost"
	switch {
	case s.Evacuated(t), t.Evacuated(s):
	case s.Evacuating():
		m.plan.problemf("the source is taking its jobs back from %s, which was full; %s", s.Peer, abandon)
	case same && s.Outgoing() && t.Role == meta.RoleTarget && s.Active() && t.Active():
		return ActionResume
	case same && s.Gone() && t.Role == meta.RoleTarget && (m.plan.Jobs == 0 || t.Active()):
		return ActionNothing
	case same && s.Outgoing() && s.Active(), same && t.Outgoing() && t.Active() && !s.Active():
		m.plan.problemf("the migration between these backends was abandoned in one of them; run belfry migrate --abandon on the other one too")
	case s.Gone() && !paired:
		m.plan.problemf("the jobs of the source have already moved to %s; use that backend as the source, or take the jobs back with belfry migrate --abandon if it is lost", s.Peer)
	case t.Gone() && t.Origin != s.OriginOrZero():
		m.plan.problemf("the target holds the sealed copies of jobs that moved to %s, and the source does not have those jobs; to get them back, run belfry migrate --abandon on the target; to discard them, empty the target", t.Peer)
	case s.Active() && (!paired || s.Role == meta.RoleStandby || s.Role == meta.RoleRestore):
		m.plan.problemf("the source is %s; %s", s.Describe(), abandon)
	case t.Active() && t.Role != meta.RoleStandby && (!paired || t.Role == meta.RoleRestore):
		m.plan.problemf("the target is %s; %s", t.Describe(), abandon)
	case t.Outgoing() && t.Active():
		return ActionReverse
	}
	return ActionStart
}

// checkPods returns the live pods of a store, and reports those that are too old.
func (m *migrator) checkPods(ctx context.Context, e *endpoint, name string) ([]*fleet.Peer, error) {
	pods, err := storeio.Read(ctx, e.Conn, fleet.ListPeers, e.store)
	pods = slices.DeleteFunc(pods, func(p *fleet.Peer) bool {
		return e.now()-p.Status.HeartbeatTime() > clock.FromDuration(p.TTL+clock.MaxSkew)
	})
	var old []string
	for i := range pods {
		if !pods[i].Status.Migrates {
			old = append(old, pods[i].Pod)
		}
	}
	if len(old) > 0 {
		m.plan.problemf("these pods of the %s run a belfry version that does not support migration: %s; upgrade or stop them", name, format.Abbreviate(old))
	}
	return pods, err
}

// A jobClass stands for the jobs that need the same kind of pod.
type jobClass struct{ queue, handler, everyPod string }

func (c jobClass) servedBy(pods []*fleet.Peer) bool {
	return slices.ContainsFunc(pods, func(p *fleet.Peer) bool {
		return !p.Status.Draining && p.Status.CanRun(&jobdef.Job{Queue: c.queue, Handler: c.handler, EveryPod: c.everyPod})
	})
}

// maxUnserved is the number of unserved classes that the checks remember.
const maxUnserved = 1000

// checkJobs counts and measures the jobs of the source, and checks that the target's pods can run them.
func (m *migrator) checkJobs(ctx context.Context, pods [2][]*fleet.Peer) error {
	var mu sync.Mutex
	queues, unserved := map[string]bool{}, map[jobClass]bool{}
	var newer []string
	err := inParallel(ctx, transferWorkers, m.from.pages(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix, Spec: true}), func(ctx context.Context, page []storetype.Record) error {
		size, err := m.sizeInTarget(ctx, page)
		if err != nil {
			return err
		}
		classes, n := map[jobClass]bool{}, 0
		var unreadable []string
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
			n++
			if err == nil && !state.Idle() || !strings.Contains(page[i].Key, keyspace.TaskMark) {
				job := jobdef.FactsOf(&page[i])
				classes[jobClass{job.QueueName(), job.HandlerName(), job.EveryPod}] = true
			}
		}
		mu.Lock()
		defer mu.Unlock()
		m.room.needed += size
		m.plan.Jobs = m.plan.Jobs + n
		newer = append(newer, unreadable[:min(len(unreadable), 1)]...)
		for c := range classes {
			if c.servedBy(pods[0]) {
				queues[c.queue] = true
			}
			if len(unserved) < maxUnserved && !c.servedBy(pods[1]) {
				unserved[c] = true
			}
		}
		return nil
	})
	m.queues = slices.Sorted(maps.Keys(queues))
	if len(pods[0]) == 0 { // only the target can run the due jobs
		for i := range pods[1] {
			m.queues = append(m.queues, pods[1][i].Status.Queues...)
		}
		m.queues = slices.Compact(slices.Sorted(slices.Values(m.queues)))
	}
	if len(newer) > 0 {
		m.plan.problemf("a newer belfry version has written the record %s; run the migration with that version", newer[0])
	}
	m.reportUnserved(unserved, pods[0])
	return err
}

// reportUnserved reports the classes that no pod of the target serves. A class that the source's pods
// do not serve either is only a warning.
func (m *migrator) reportUnserved(unserved map[jobClass]bool, sourcePods []*fleet.Peer) {
	var lost, idle []string
	for c := range unserved {
		text := fmt.Sprintf("handler %s in queue %s", c.handler, c.queue)
		if c.everyPod != "" {
			text += " on every pod " + c.everyPod
		}
		if !m.opts.AllowUnserved && (len(sourcePods) == 0 || c.servedBy(sourcePods)) {
			lost = append(lost, text)
		} else {
			idle = append(idle, text)
		}
	}
	slices.Sort(lost)
	slices.Sort(idle)
	if len(lost) > 0 {
		m.plan.problemf("no pod of the target can run these jobs: %s; start such pods with --standby, or use --allow-unserved", format.Abbreviate(lost))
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
			t := newParcel(&rec).state.Transit.OrZero()
			return !isOwnJob(&rec) || m.old[1].Incoming() && t.Arrived == m.old[1].ID && !t.Local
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
		m.plan.problemf("these jobs exist in both backends, so they may be running twice: %s; delete them from the target, or empty the target and start its pods with --standby", format.Abbreviate(both))
	}
	return nil
}
