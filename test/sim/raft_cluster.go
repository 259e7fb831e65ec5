//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/backend/raft"
)

// A cluster is the store of a simulation that runs real Raft members.
type cluster struct {
	w      *world
	net    *network
	ledger *ledger
	life   context.Context //nolint:containedctx // cancelled when the simulation ends
	end    context.CancelFunc

	mu    sync.Mutex
	sites []*site
	conns []*raftConn
	port  int
	ids   int
}

// A site is a simulated machine with an address, a disk and a clock. It runs one Raft member
// process at a time.
type site struct {
	busy chan struct{} // semaphore held by the running process
	skew atomic.Int64  // wall clock offset in nanoseconds

	// The remaining fields are guarded by cluster.mu.
	addr string
	id   string
	disk *raft.SimDisk
	now  *raftConn // the running member, or nil
}

// Simulated members keep a short log, so that lagging members have to install snapshots.
const (
	simTrail  = 24 << 10
	simBehind = 4 << 10
	simDead   = 5 * time.Second
)

func newCluster(ctx context.Context, w *world) *cluster {
	c := &cluster{w: w, net: newNetwork(w.fork(), w.faults.OneWay), ledger: newLedger(w), port: 7000}
	c.life, c.end = context.WithCancel(ctx)
	r := w.fork()
	for range w.Members {
		s := &site{busy: make(chan struct{}, 1)}
		c.settle(s)
		s.skew.Store(int64(w.drawOffset(r)))
		c.sites = append(c.sites, s)
	}
	return c
}

// drawOffset returns a random clock offset for a member.
func (w *world) drawOffset(r *rand.Rand) time.Duration {
	return time.Duration(r.Int64N(2*int64(w.Offset)+1)) - w.Offset
}

// settle gives a site a new address and an empty disk.
func (c *cluster) settle(s *site) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.port++
	s.addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(c.port))
	c.format(s)
}

// wipe gives a site an empty disk. The member also gets a new ID unless Shape.KeepID is set.
func (c *cluster) wipe(s *site) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := s.id
	c.format(s)
	if c.w.KeepID {
		s.id, s.disk = old, raft.NewSimDisk(old, simTrail, simBehind)
	}
}

func (c *cluster) format(s *site) {
	c.ids++
	s.id = fmt.Sprintf("m%d", c.ids)
	s.disk = raft.NewSimDisk(s.id, simTrail, simBehind)
}

// hosts returns the addresses of all sites, for the members' configuration.
func (c *cluster) hosts() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for _, s := range c.sites {
		out = append(out, s.addr)
	}
	return out
}

// connect wraps own in a raftConn and opens its store in the background. If s is nil, the store is
// a client instead of a member.
func (c *cluster) connect(own *conn, s *site) {
	rc := &raftConn{conn: own, cluster: c, site: s, open: make(chan struct{}), shut: make(chan struct{}), host: &host{network: c.net, name: own.name, dead: make(chan struct{})}}
	own.Records, own.front = rc, rc
	c.mu.Lock()
	c.conns = append(c.conns, rc)
	c.mu.Unlock()
	c.w.life.Go(func() { c.open(rc) })
}

// open waits until the site is free and then opens the store. It keeps trying until the process is
// killed or the simulation ends.
func (c *cluster) open(rc *raftConn) {
	ctx, cancel := context.WithCancel(c.life)
	defer cancel()
	go func() {
		select {
		case <-rc.closed:
			cancel()
		case <-ctx.Done():
		}
	}()
	if rc.site != nil {
		select {
		case rc.site.busy <- struct{}{}:
		case <-ctx.Done():
			return
		}
	}
	store, err := raft.New(ctx, c.settings(rc))
	switch {
	case err != nil && ctx.Err() == nil:
		c.w.fail("open", "", "%s: %v", rc.name, err)
		fallthrough
	case err != nil:
		rc.vacate()
		return
	}
	rc.store = store
	close(rc.open)
	c.w.noteFault("%s is open", rc.name)
	if isClosed(rc.closed) {
		rc.end(true)
	}
}

// settings returns the Raft settings for a member or a client.
func (c *cluster) settings(rc *raftConn) raft.Settings {
	s := raft.Settings{
		Hosts: c.hosts(), Logger: slog.New(historyHandler{w: c.w, who: rc.name}),
		Fatal: func(err error) { c.w.fail("fatal", "", "%s: %v", rc.name, err) },
	}
	around := &raft.Sim{Network: rc.host}
	if rc.site == nil {
		return s.Simulated(around)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	rc.site.now = rc
	rc.host.name = rc.site.addr
	around.Disk, around.Gate = rc.site.disk, rc.gate
	around.Skew = func() time.Duration { return time.Duration(rc.site.skew.Load()) }
	around.Took = func() { c.countSnapshot(rc) }
	around.Stamped = c.ledger.stamped
	around.Applied = func(e *raft.SimEntry) { c.ledger.applied(rc.name, e) }
	s.Listen, s.Advertise, s.Dead = rc.site.addr, rc.site.addr, simDead
	return s.Simulated(around)
}

// countSnapshot counts a snapshot that a member received from the leader. It ignores the member's
// own snapshot, which is restored at startup.
func (c *cluster) countSnapshot(rc *raftConn) {
	if isClosed(rc.open) {
		c.w.count.installs.Add(1)
		c.w.note("", "%s gets a snapshot", rc.name)
	}
}

// vacate frees the site for the next process.
func (rc *raftConn) vacate() {
	if rc.site == nil {
		return
	}
	rc.cluster.mu.Lock()
	if rc.site.now == rc {
		rc.site.now = nil
	}
	rc.cluster.mu.Unlock()
	<-rc.site.busy
}

// opened waits for the store to open and reports whether it did.
func (c *conn) opened(ctx context.Context) bool {
	rc, ok := c.front.(*raftConn)
	if !ok {
		return true
	}
	select {
	case <-rc.open:
		return true
	case <-rc.closed:
	case <-ctx.Done():
	}
	return false
}

// leave closes the process's store gracefully, unless the process was killed, and frees its site.
func (c *conn) leave() {
	rc, ok := c.front.(*raftConn)
	if !ok {
		return
	}
	if rc.cluster.ending() {
		_ = rc.Close()
	}
	if !isClosed(rc.open) {
		_ = rc.Close() // cluster.open frees the site
		return
	}
	rc.end(false)
	rc.once.Do(func() { close(rc.closed) })
}

// ending reports whether the simulation is ending. Members then skip the graceful shutdown.
func (c *cluster) ending() bool { return isClosed(c.w.stop) || c.w.violated() }

// close stops all remaining members and clients.
func (c *cluster) close() {
	c.end()
	c.mu.Lock()
	conns := c.conns
	c.mu.Unlock()
	for _, rc := range conns {
		_ = rc.Close()
	}
}

// members returns the running members whose stores are open.
func (c *cluster) members() []*raftConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []*raftConn
	for _, s := range c.sites {
		if s.now == nil {
			continue
		}
		select {
		case <-s.now.closed:
		case <-s.now.open:
			out = append(out, s.now)
		default:
		}
	}
	return out
}

// leader returns the current leader, or nil. If several members claim to lead, it returns the
// member with the highest term.
func (c *cluster) leader() (*raftConn, raft.SimView) {
	var best *raftConn
	var view raft.SimView
	for _, m := range c.members() {
		if v := m.store.SimView(); v.Leads && (best == nil || v.Term > view.Term) {
			best, view = m, v
		}
	}
	return best, view
}

// now returns the store's time.
func (c *cluster) now() time.Time {
	if _, v := c.leader(); v.Leads {
		return raft.SimTime(v.Clock)
	}
	return c.ledger.now()
}

// verify checks, at the end of a Raft simulation, that the membership is correct and all members
// have identical tables.
func (w *world) verify(ctx context.Context) {
	c := w.raft
	if c == nil {
		return
	}
	lead, view := c.leader()
	if lead == nil {
		w.fail("members", "", "there is no leader")
		return
	}
	w.count.terms.Store(view.Term)
	c.net.mu.Lock()
	w.count.resets.Store(uint64(c.net.resets))
	c.net.mu.Unlock()
	live := len(c.members())
	want := min(5, live)
	if want%2 == 0 {
		want--
	}
	if len(view.Voters) != want || len(view.Voters)+len(view.Others) != live {
		w.fail("members", "", "%d members run, but %v vote and %v do not", live, view.Voters, view.Others)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	digests, err := lead.store.Verify(ctx)
	if err != nil {
		w.fail("same hash", "", "verify: %v", err)
		return
	}
	for _, d := range digests {
		if d.Error != "" || d.Hash != digests[0].Hash || d.Index != digests[0].Index {
			w.fail("same hash", "", "the members' tables differ: %+v", digests)
		}
	}
	w.note("", "%d members have the hash %s at entry %d", len(digests), digests[0].Hash, digests[0].Index)
}
