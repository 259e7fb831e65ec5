//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A response is the server's reply to a batch of operations.
type response struct {
	core.Applied

	err error
}

// Apply implements [core.Store].
//
// The request runs in its own goroutine. The server may therefore still execute it after the client
// has timed out, been frozen or died.
func (c *conn) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	defer c.gate()
	if err := c.enter(ctx, "apply"); err != nil {
		return core.Applied{}, err
	}
	whole, there, back := c.draw()
	fates := make([]fate, len(ops))
	apart := whole != fateFine && whole != fateRefused && !c.isCut() && c.roll(c.w.faults.Apart)
	for i := range fates {
		fates[i] = whole
		if apart {
			fates[i] = fate(c.within(time.Duration(fateGone)))
		}
	}
	if whole == fateRefused || len(ops) == 0 && whole != fateFine {
		if err := c.wait(ctx, "apply", there); err != nil {
			return core.Applied{}, err
		}
		return core.Applied{}, fmt.Errorf("apply: %w", errRefused)
	}
	out := make(chan response, 1)
	r := request{conn: c, ops: ops, fates: fates, times: c.firstSent(ops), server: c.w.server.named(), out: out}
	c.w.tasks.Go(func() { r.travel(there, back) })
	timeout := time.NewTimer(there + back + time.Second + 5*time.Second)
	defer timeout.Stop()
	select {
	case a := <-out:
		return a.Applied, a.err
	case <-ctx.Done():
	case <-timeout.C:
	case <-c.closed:
		return core.Applied{}, fmt.Errorf("apply: %w", core.ErrClosed)
	}
	if len(ops) == 0 {
		return core.Applied{}, fmt.Errorf("apply: %w", errReset)
	}
	return unknown(len(ops)), nil
}

// unknown returns n results with core.ErrUncertain, which is what a client gets when it times out.
func unknown(n int) core.Applied {
	uncertain := core.Result{Err: fmt.Errorf("apply: %w", core.ErrUncertain)}
	return core.Applied{Results: slices.Repeat([]core.Result{uncertain}, n)}
}

// firstSent returns, for each operation, the time at which this client first sent an identical
// change.
func (c *conn) firstSent(ops []core.Op) []time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]time.Time, len(ops))
	for i := range ops {
		key := ops[i].Old.Key
		s := sent{version: ops[i].Old.Version, state: string(ops[i].New.State), at: time.Now()}
		if old := c.first[key]; old.version == s.version && old.state == s.state {
			s.at = old.at
		}
		if !deletesNothing(&ops[i]) {
			c.first[key] = s
		}
		out[i] = s.at
	}
	return out
}

// A request is a batch of operations in flight.
type request struct {
	conn   *conn
	ops    []core.Op
	fates  []fate
	times  []time.Time
	server string // name of the server that the request was sent to
	out    chan response
}

// travel delivers the batch to the server and the response to the client, with the given network
// delays.
func (r *request) travel(there, back time.Duration) {
	w := r.conn.w
	time.Sleep(there + w.server.slot(float64(len(r.ops))))
	a, told := r.execute()
	for i, f := range r.fates {
		if f == fateLate {
			late := 10*time.Millisecond + r.conn.within(100*time.Millisecond)
			if r.conn.within(2) == 0 {
				late += r.conn.within(w.faults.LateTime)
			}
			w.tasks.Go(func() {
				time.Sleep(late)
				r.executeOne(i)
			})
		}
	}
	time.Sleep(back)
	if !told {
		time.Sleep(r.conn.within(100 * time.Millisecond)) // time for the client to notice the broken connection
	}
	r.out <- a
}

// execute applies the operations that are neither late nor dropped. It reports whether any result
// reaches the client.
func (r *request) execute() (a response, told bool) {
	s := r.conn.w.server
	s.mu.Lock()
	defer s.mu.Unlock()
	r.conn.w.count.batches.Add(1)
	switch {
	case r.server != s.server():
		if len(r.ops) == 0 {
			return response{err: fmt.Errorf("apply: %w", errReset)}, false
		}
		return response{Applied: unknown(len(r.ops))}, false
	case time.Now().Before(s.down):
		return response{err: fmt.Errorf("apply: %w", errRefused)}, true
	}
	if err := r.conn.admit(s); err != nil {
		return response{err: err}, true
	}
	a.Applied = unknown(len(r.ops))
	for i := range r.ops {
		if f := r.fates[i]; f == fateLate || f == fateGone {
			continue
		}
		res := s.apply(r.conn, &r.ops[i], r.times[i])
		if r.fates[i] == fateLost {
			continue
		}
		a.Results[i], told = res, true
		r.conn.learn(s, r.ops[i].Old.Key)
	}
	r.conn.w.counted(a.Results)
	if told || len(r.ops) == 0 {
		a.Epoch, a.Server = s.epoch(), s.server()
		if !r.conn.w.NoClock {
			a.Now = s.clock()
		}
		r.conn.mu.Lock()
		r.conn.life, r.conn.seq = s.life, s.seq
		r.conn.mu.Unlock()
		told = true
	}
	return a, told
}

// executeOne applies an operation after its client has timed out, provided that the server it was
// sent to is still serving.
func (r *request) executeOne(i int) {
	s := r.conn.w.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.server != s.server() || time.Now().Before(s.down) {
		return
	}
	if res := s.apply(r.conn, &r.ops[i], r.times[i]); res.Err == nil {
		r.conn.w.count.late.Add(1)
	}
}

// admit rejects a client that has seen commits that the server does not have. The caller holds the
// server's lock, which is always taken before the client's lock.
func (c *conn) admit(s *server) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.life == s.life && c.seq > s.seq {
		c.w.count.refused.Add(1)
		return fmt.Errorf("apply: commit %d was seen, the server has %d: %w", c.seq, s.seq, core.ErrEpoch)
	}
	return nil
}

// learn records that the client has seen the latest version of key.
func (c *conn) learn(s *server, key string) {
	if p := s.keys[key]; p != nil && len(*p) > 0 {
		c.mu.Lock()
		c.seen[key] = (*p)[len(*p)-1].seq
		c.mu.Unlock()
	}
}

func (s *server) named() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.server()
}
