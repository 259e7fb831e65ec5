package core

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
)

func (p *MigrationPlan) jobs() int {
	if p == nil {
		return 0
	}
	return p.Jobs
}

func (p *MigrationPlan) problemf(format string, args ...any) {
	p.Problems = append(p.Problems, fmt.Sprintf(format, args...))
}

// maxStoreSkew is how far the clocks of the two stores may differ.
const maxStoreSkew = 500 * time.Millisecond

// check fills in the plan, and returns an error if the plan has problems.
func (m *migrator) check(ctx context.Context, source, target transferHost) (err error) {
	var pods [2][]*peer
	var ends [2]*endpoint
	for i, host := range []transferHost{source, target} {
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
	m.from, m.to = ends[0], ends[1]
	m.plan.SourcePods, m.plan.TargetPods = len(pods[0]), len(pods[1])
	if same, err := m.sameStore(ctx, pods); err != nil || same {
		return errors.Join(err, &FieldError{Field: "to", Problem: "the source and the target are the same store", Remedy: "use two different backends, or two different key prefixes"})
	}
	if err := errors.Join(m.checkClocks(ctx), m.measureRoom(ctx), m.checkJobs(ctx, pods), m.checkCollisions(ctx)); err != nil {
		return err
	}
	m.plan.Action = m.chooseAction()
	if m.old[1].evacuating() {
		m.plan.Warnings = append(m.plan.Warnings, "an interrupted move back may have left jobs in transit; they move too, but are not counted")
	}
	m.checkRoom()
	if len(m.plan.Problems) > 0 {
		return fmt.Errorf("%w: %s", ErrRefused, strings.Join(m.plan.Problems, "\n"))
	}
	return nil
}

// checkClocks adds a problem if the stores' clocks differ. A slow response makes a store's clock look
// late, so the check takes several samples before it reports a difference.
func (m *migrator) checkClocks(ctx context.Context) error {
	const samples = 5
	skew := func() time.Duration { return (m.to.now() - m.from.now()).duration().Abs() }
	for i := 1; i < samples && skew() > maxStoreSkew; i++ {
		for _, e := range []*endpoint{m.from, m.to} {
			err := e.retry(ctx, func(ctx context.Context) error {
				_, err := e.calls.ping(ctx)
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
func (m *migrator) sameStore(ctx context.Context, pods [2][]*peer) (bool, error) {
	for i := range pods[0] {
		if slices.ContainsFunc(pods[1], func(p *peer) bool { return p.ID == pods[0][i].ID }) {
			return true, nil
		}
	}
	if m.from.epoch != m.to.epoch || len(pods[0])+len(pods[1]) > 0 {
		return false, nil
	}
	a, err := query(ctx, m.from.conn, m.from.store.List, ListQuery{Limit: listPage})
	if err != nil {
		return false, err
	}
	b, err := query(ctx, m.to.conn, m.to.store.List, ListQuery{Limit: listPage})
	equal := func(x, y Record) bool {
		return x.Key == y.Key && x.Version == y.Version && bytes.Equal(x.State, y.State)
	}
	return err == nil && slices.EqualFunc(a, b, equal), err
}

// chooseAction returns the action that fits the moves that the stores have recorded. It adds a problem to
// the plan if none does.
func (m *migrator) chooseAction() string {
	s, t := m.old[0], m.old[1]
	same := s != nil && s.ID == t.id()
	paired := same || t.awaitsSource(s, m.from.epoch) || s.awaitsSource(t, m.to.epoch) || s.crossed(t)
	const abandon = "finish that first, or use belfry migrate --abandon if its other backend is lost"
	switch {
	case s.evacuated(t), t.evacuated(s):
	case s.evacuating():
		m.plan.problemf("the source is taking its jobs back from %s, which was full; %s", s.Peer, abandon)
	case same && s.outgoing() && t.Role == MigrationTarget && s.active() && t.active():
		return MigrateResume
	case same && s.gone() && t.Role == MigrationTarget && (m.plan.Jobs == 0 || t.active()):
		return MigrateNothing
	case same && s.outgoing() && s.active(), same && t.outgoing() && t.active() && !s.active():
		m.plan.problemf("the migration between these backends was abandoned in one of them; run belfry migrate --abandon on the other one too")
	case s.gone() && !paired:
		m.plan.problemf("the jobs of the source have already moved to %s; use that backend as the source, or take the jobs back with belfry migrate --abandon if it is lost", s.Peer)
	case t.gone() && t.Origin != s.origin():
		m.plan.problemf("the target holds the sealed copies of jobs that moved to %s, and the source does not have those jobs; to get them back, run belfry migrate --abandon on the target; to discard them, empty the target", t.Peer)
	case s.active() && (!paired || s.Role == MigrationStandby || s.Role == MigrationRestore):
		m.plan.problemf("the source is %s; %s", s.describe(), abandon)
	case t.active() && t.Role != MigrationStandby && (!paired || t.Role == MigrationRestore):
		m.plan.problemf("the target is %s; %s", t.describe(), abandon)
	case t.outgoing() && t.active():
		return MigrateReverse
	}
	return MigrateStart
}

// describe completes the sentence "the store is" for an unfinished move.
func (m *move) describe() string {
	switch m.Role {
	case MigrationStandby:
		return "on standby"
	case MigrationSource:
		return "moving its jobs to " + m.Peer
	}
	return "receiving jobs from " + m.Peer
}

// checkPods returns the live pods of a store, and reports those that are too old.
func (m *migrator) checkPods(ctx context.Context, e *endpoint, name string) ([]*peer, error) {
	pods, err := query(ctx, e.conn, listPeers, e.store)
	pods = slices.DeleteFunc(pods, func(p *peer) bool { return e.now()-p.info.heartbeatTime() > toMicros(p.TTL+maxClockSkew) })
	var old []string
	for i := range pods {
		if !pods[i].info.Migrates {
			old = append(old, pods[i].Pod)
		}
	}
	if len(old) > 0 {
		m.plan.problemf("these pods of the %s run a belfry version that does not support migration: %s; upgrade or stop them", name, abbreviate(old))
	}
	return pods, err
}

// A jobClass stands for the jobs that need the same kind of pod.
type jobClass struct{ queue, handler, everyPod string }

func (c jobClass) servedBy(pods []*peer) bool {
	return slices.ContainsFunc(pods, func(p *peer) bool {
		return !p.info.Draining && p.info.canRun(&Job{Queue: c.queue, Handler: c.handler, EveryPod: c.everyPod})
	})
}

// maxUnserved is the number of unserved classes that the checks remember.
const maxUnserved = 1000

// checkJobs counts and measures the jobs of the source, and checks that the target's pods can run them.
func (m *migrator) checkJobs(ctx context.Context, pods [2][]*peer) error {
	var mu sync.Mutex
	queues, unserved := map[string]bool{}, map[jobClass]bool{}
	var newer []string
	err := inParallel(ctx, transferWorkers, m.from.pages(ctx, ListQuery{Prefix: jobPrefix, Spec: true}), func(ctx context.Context, page []Record) error {
		size, err := m.sizeInTarget(ctx, page)
		if err != nil {
			return err
		}
		classes, n := map[jobClass]bool{}, 0
		var unreadable []string
		for i := range page {
			if isSealed(page[i].State) {
				continue
			}
			st, err := decodeState(page[i].State)
			if errors.Is(err, ErrFormat) {
				unreadable = append(unreadable, page[i].Key)
			}
			if err == nil && st.Mode == modeDeleted && st.idle() {
				continue
			}
			if n++; err == nil && !st.idle() || !strings.Contains(page[i].Key, taskMark) {
				job := factsOf(&page[i])
				classes[jobClass{job.queue(), job.handler(), job.EveryPod}] = true
			}
		}
		mu.Lock()
		defer mu.Unlock()
		m.room.needed += size
		m.plan.Jobs, newer = m.plan.Jobs+n, append(newer, unreadable[:min(len(unreadable), 1)]...)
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
	if m.queues = slices.Sorted(maps.Keys(queues)); len(pods[0]) == 0 { // only the target can run the due jobs
		for i := range pods[1] {
			m.queues = append(m.queues, pods[1][i].info.Queues...)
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
func (m *migrator) reportUnserved(unserved map[jobClass]bool, sourcePods []*peer) {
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
		m.plan.problemf("no pod of the target can run these jobs: %s; start such pods with --standby, or use --allow-unserved", abbreviate(lost))
	}
	if len(idle) > 0 {
		m.plan.Warnings = append(m.plan.Warnings, "no pod of the target can run these jobs: "+abbreviate(idle))
	}
}

// checkCollisions reports the jobs that both stores have independently.
func (m *migrator) checkCollisions(ctx context.Context) error {
	var both []string
	for page, err := range m.to.pages(ctx, ListQuery{Prefix: jobPrefix}) {
		if err != nil {
			return err
		}
		page = slices.DeleteFunc(page, func(rec Record) bool {
			t := newParcel(&rec).st.Transit.value()
			return !isOwnJob(&rec) || m.old[1].incoming() && t.Arrived == m.old[1].ID && !t.Local
		})
		here, err := m.from.get(ctx, GetQuery{Keys: keysOf(page)})
		if err != nil {
			return err
		}
		for i := range here {
			if here[i].Version != 0 && isOwnJob(&here[i]) {
				both = append(both, strings.TrimPrefix(here[i].Key, jobPrefix))
			}
		}
	}
	if len(both) > 0 {
		m.plan.problemf("these jobs exist in both backends, so they may be running twice: %s; delete them from the target, or empty the target and start its pods with --standby", abbreviate(both))
	}
	return nil
}
