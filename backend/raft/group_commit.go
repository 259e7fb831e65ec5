package raft

import (
	"sync"
	"time"
)

// hashicorp/raft writes whatever has arrived as soon as its previous write ends. Under load, most of
// its writes therefore hold one or two entries, and each costs every member two syncs. This file
// passes proposals to Raft in groups instead. DESIGN.md has the reasons, under "Group commit".

const (
	// commitDelay is the pause after a group, during which its clients can send their next writes.
	commitDelay = time.Millisecond

	// maxGroupWait is how long a group waits for the previous one. Raft may never complete a proposal,
	// and that must not block the later ones.
	maxGroupWait = 50 * time.Millisecond
)

// A groupCommit lets one group of proposals commit at a time.
type groupCommit struct {
	onPause func() // called when a pause begins; must not block

	mu     sync.Mutex
	open   *commitGroup // the group that new proposals join; nil if none is waiting
	latest *commitGroup // the group that was submitted last
}

// A commitGroup is a set of proposals that Raft receives together.
type commitGroup struct {
	submits []func()
	pending int       // proposals without a result
	began   time.Time // of the submission

	submitted chan struct{}
	over      chan struct{} // closed when the next group may be submitted
}

// join calls submit together with the functions of the other proposals in its group, and returns
// afterwards. It does not wait while no other group is committing or pausing. The caller must call done
// when Raft has returned the proposal's result.
func (c *groupCommit) join(submit func()) (done func()) {
	c.mu.Lock()
	g, previous := c.open, c.latest
	first := g == nil
	if first {
		g = &commitGroup{submitted: make(chan struct{}), over: make(chan struct{})}
		c.open = g
	}
	g.submits = append(g.submits, submit)
	g.pending++
	c.mu.Unlock()

	if first {
		previous.await()
		c.submit(g)
	}
	<-g.submitted
	return func() { c.leave(g) }
}

// await waits until the next group may be submitted. g may be nil.
func (g *commitGroup) await() {
	if g == nil {
		return
	}
	select {
	case <-g.over:
	case <-time.After(maxGroupWait):
	}
}

// submit closes g to new proposals and submits them. One goroutine does so without a pause, because
// Raft would otherwise start to write after the first.
func (c *groupCommit) submit(g *commitGroup) {
	c.mu.Lock()
	c.open, c.latest = nil, g
	c.mu.Unlock()

	g.began = time.Now()
	for _, submit := range g.submits {
		submit()
	}
	close(g.submitted)
}

// leave records the result of one proposal. The group's last result starts a pause, unless the
// proposal was alone or the pause would take longer than the commit did.
func (c *groupCommit) leave(g *commitGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	g.pending--
	if g.pending > 0 {
		return
	}
	if len(g.submits) > 1 && time.Since(g.began) > commitDelay {
		time.AfterFunc(commitDelay, func() { close(g.over) })
		c.onPause()
	} else {
		close(g.over)
	}
	g.submits = nil // the latest group must not keep its entries in memory
}
