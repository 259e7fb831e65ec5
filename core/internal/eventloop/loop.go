// Package eventloop connects a goroutine that owns state and never blocks to the goroutines that work for it.
package eventloop

import (
	"context"
	"sync"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// A Loop is the part of an event loop that other goroutines use. They post functions to the loop, and the
// loop starts goroutines so that it never waits for the store.
type Loop struct {
	ctx     context.Context //nolint:containedctx // parent of the background calls
	running sync.WaitGroup
	wake    chan struct{}
	posted  Mailbox[func(clock.Reading)]
}

// New returns a Loop that accepts posts, but cannot start goroutines until Begin is called.
func New() *Loop { return &Loop{wake: make(chan struct{}, 1)} }

// Begin sets the context of the goroutines.
func (l *Loop) Begin(ctx context.Context) { l.ctx = ctx }

// Go calls f on a new goroutine.
func (l *Loop) Go(f func(context.Context)) { l.running.Go(func() { f(l.ctx) }) }

// Wait waits for those goroutines.
func (l *Loop) Wait() { l.running.Wait() }

// Wake makes the loop run a round.
func (l *Loop) Wake() { clock.Signal(l.wake) }

// Woken receives a value after Wake.
func (l *Loop) Woken() <-chan struct{} { return l.wake }

// Post has the loop call f.
func (l *Loop) Post(f func(clock.Reading)) { l.posted.Send(l, f) }

// Call is like Post, but waits until f has returned.
func (l *Loop) Call(f func(clock.Reading)) {
	done := make(chan struct{})
	l.Post(func(now clock.Reading) {
		f(now)
		close(done)
	})
	<-done
}

// RunPosted calls the posted functions. Only the loop may call it.
func (l *Loop) RunPosted(now clock.Reading) {
	for _, f := range l.posted.Take() {
		f(now)
	}
}

// A Mailbox collects messages for one receiver. It is safe for concurrent use.
type Mailbox[T any] struct {
	mu          sync.Mutex
	list, taken []T
}

// Put adds messages.
func (m *Mailbox[T]) Put(messages ...T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.list = append(m.list, messages...)
}

// Send is like Put, and wakes the loop that receives the messages.
func (m *Mailbox[T]) Send(to *Loop, messages ...T) {
	if len(messages) > 0 {
		m.Put(messages...)
		to.Wake()
	}
}

// Len returns the number of messages.
func (m *Mailbox[T]) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.list)
}

// maxSpare is the largest capacity of a list that is reused.
const maxSpare = 1 << 14

// Take removes and returns the messages. The result is valid only until the next call.
func (m *Mailbox[T]) Take() []T {
	if cap(m.taken) > maxSpare {
		m.taken = nil
	}
	clear(m.taken)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.list, m.taken = m.taken[:0], m.list
	return m.taken
}
