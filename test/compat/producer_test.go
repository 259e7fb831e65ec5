package compat_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// producedGroups lists the groups of a [producer]. Each runs one task at a time. Their number is odd,
// so two binaries take turns within each group.
var producedGroups = []struct {
	name, queue string
	ordered     bool
}{
	{"g0", "default", true},
	{"g1", "held", true},
	{"g2", "default", false},
	{"g3", "held", false},
	{"g4", "held", true},
}

// A producer enqueues tasks one after another, in each of [producedGroups] in turn.
type producer struct {
	x        *scenario
	released []string // the binaries of earlier releases that the producer uses
	cancel   context.CancelFunc
	enqueued chan struct{}       // closed at the end
	tasks    map[string][]string // job IDs by group, in the order of enqueuing
}

// startProducer starts a producer that uses the binaries in turn.
func (x *scenario) startProducer(current string, released ...string) *producer {
	bins := append(slices.Clone(released), current)
	ctx, cancel := context.WithCancel(x.t.Context())
	p := &producer{x: x, released: released, cancel: cancel, enqueued: make(chan struct{}), tasks: map[string][]string{}}
	x.t.Cleanup(p.stop)
	go func() {
		defer close(p.enqueued)
		for i := 0; ctx.Err() == nil && p.enqueue(x.t, bins[i%len(bins)], i); i++ {
			select {
			case p.enqueued <- struct{}{}:
			default:
			}
		}
	}()
	return p
}

// enqueue enqueues task number i, and reports whether that succeeded.
func (p *producer) enqueue(t *testing.T, bin string, i int) bool {
	t.Helper()
	id, group := fmt.Sprint("produced", 99999-i), producedGroups[i%len(producedGroups)] // the IDs sort against the order
	line := fmt.Sprintf("task enqueue --id %s --queue %s --group %s --ordered=%t -- sh %s alone %[3]s",
		id, group.queue, group.name, group.ordered, filepath.Join(p.x.dir, "program"))
	a := call(t, bin, p.x.dir, p.x.s.client, line)
	if slices.Contains(p.released, bin) && strings.Contains(a.errors, "may or may not have been applied") {
		// Version 0.6.0 gives up if a Raft leader stops while it reads the clock. The ID makes a repeat safe.
		a = call(t, bin, p.x.dir, p.x.s.client, line)
	}
	if a.code != 0 {
		t.Errorf("%s %s: exit code %d\n%s%s", filepath.Base(bin), line, a.code, a.out, a.errors)
		return false
	}
	p.tasks[group.name] = append(p.tasks[group.name], "exec~"+id)
	return true
}

// await waits for n more tasks.
func (p *producer) await(n int) {
	p.x.t.Helper()
	for range n {
		waitfor.Value(p.x.t, "a task is enqueued", p.enqueued)
	}
}

func (p *producer) stop() {
	p.cancel()
	for open := true; open; {
		_, open = <-p.enqueued
	}
}

// verify stops the producer. It checks that each of its tasks runs once, alone in its group and in
// order if it is ordered, and that want lists all other executions.
func (p *producer) verify(want map[string]int) {
	p.x.t.Helper()
	p.stop()
	for _, ids := range p.tasks {
		for _, id := range ids {
			want[id] = 1
		}
	}
	p.x.expect(want)
	for _, group := range producedGroups {
		if group.ordered {
			p.x.expectOrder(p.tasks[group.name]...)
		}
	}
}
