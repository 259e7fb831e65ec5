package transfer_test

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/transfer"
)

// A command is the work of one process. It must pass its stores through connect.
type command func(connect func(core.Store) core.Store)

func migration(from, to *site) command {
	return func(connect func(core.Store) core.Store) {
		_, _ = transfer.Migrate(from.t.Context(), connect(from.store), connect(to.store), core.MigrateOptions{AllowUnserved: true})
	}
}

func restoration(s *site, file []byte) command {
	return func(connect func(core.Store) core.Store) {
		_, _ = transfer.Restore(s.t.Context(), connect(s.store), bytes.NewReader(file), transfer.RestoreOptions{})
	}
}

func abandonment(s *site) command {
	return func(connect func(core.Store) core.Store) {
		if client, err := core.New(connect(s.store), nil); err == nil {
			_, _ = transfer.Abandon(s.t.Context(), client.Store())
		}
	}
}

// A stall selects the call at which a command stalls. Its functions are called until one returns true.
type stall struct {
	write func(ops []core.Op) bool                // the command stalls before a matching write
	read  func(store core.Store, key string) bool // or after a read with a matching first key or prefix

	// arrives makes the stalled writes reach the store when the command wakes up. Otherwise they are lost.
	arrives bool
}

func writeNumber(n int) func([]core.Op) bool {
	return func([]core.Op) bool {
		n--
		return n == 0
	}
}

func writeOf(key string) func([]core.Op) bool {
	return func(ops []core.Op) bool { return ops[0].Old.Key == key }
}

// deliveryOf matches a write that stores the definition of a job.
func deliveryOf(id string) func([]core.Op) bool {
	return func(ops []core.Op) bool {
		return slices.ContainsFunc(ops, func(op core.Op) bool { return op.Old.Key == "job/"+id && len(op.New.Spec) > 0 })
	}
}

// A stalledCommand is a process that stalls until a test wakes it.
type stalledCommand struct {
	at stall

	stalled, woken, ended chan struct{}

	mu   sync.Mutex
	late []string // keys of the records that the command has changed after it woke up
}

// startCommand runs a command until it stalls or ends.
func startCommand(at stall, run command) *stalledCommand {
	c := &stalledCommand{at: at, stalled: make(chan struct{}), woken: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		run(func(store core.Store) core.Store { return stallingStore{store, c} })
	}()
	select {
	case <-c.stalled:
	case <-c.ended:
	}
	return c
}

func (c *stalledCommand) wantStalled(t *testing.T) {
	t.Helper()
	if !isClosed(c.stalled) {
		t.Fatal("the command ended without stalling")
	}
}

// wake lets the command continue, and waits for its end.
func (c *stalledCommand) wake() {
	close(c.woken)
	<-c.ended
}

// stallIf begins the stall if matches returns true. It waits during the stall, and reports whether it did.
func (c *stalledCommand) stallIf(matches func() bool) bool {
	c.mu.Lock()
	if !isClosed(c.stalled) && matches() {
		close(c.stalled)
	}
	c.mu.Unlock()
	if !isClosed(c.stalled) || isClosed(c.woken) {
		return false
	}
	<-c.woken
	return true
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// A stallingStore is the connection of a stalledCommand.
type stallingStore struct {
	core.Store

	command *stalledCommand
}

func (s stallingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	c := s.command
	waited := c.stallIf(func() bool { return len(ops) > 0 && c.at.write != nil && c.at.write(ops) })
	if waited && !c.at.arrives {
		return core.Applied{Results: slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(ops))}, nil
	}

	applied, err := s.Store.Apply(context.WithoutCancel(ctx), ops)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, result := range applied.Results {
		if result.Err == nil && isClosed(c.woken) {
			c.late = append(c.late, ops[i].Old.Key)
		}
	}
	return applied, err
}

func (s stallingStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if len(q.Keys) > 0 {
		defer s.afterRead(q.Keys[0])
	}
	return s.Store.Get(ctx, q)
}

func (s stallingStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	defer s.afterRead(q.Prefix)
	return s.Store.List(ctx, q)
}

func (s stallingStore) afterRead(key string) {
	c := s.command
	c.stallIf(func() bool { return c.at.read != nil && c.at.read(s.Store, key) })
}
