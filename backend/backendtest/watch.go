package backendtest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

func watchCases() []Case {
	return []Case{
		{"watch announced changes", []string{
			"If Announce is true, the store notifies watchers of the change",
			"A Change notifies a watcher that a record has changed",
			"A Change contains neither Spec nor State, so a watcher that needs them must read the record",
			"the new version; 0 if the record was deleted",
		}, watchChanges},
		{"watch from one goroutine", []string{
			"Watch calls fn for each change made by an Op whose Announce field is true",
			"All calls to fn come from the same goroutine",
			"Watch returns nil when ctx is done",
		}, watchGoroutine},
		{"watch ends", []string{
			"Watch calls fn for each change made by an Op whose Announce field is true",
			"All calls to fn come from the same goroutine",
			"Watch returns nil when ctx is done",
		}, watchEnds},
		{"watch never holds up a writer", []string{
			"Notifications are only hints: changes may be coalesced or missed, and missed changes are not replayed",
		}, watchSlow},
		{"watch sessions", []string{
			"key of the record; empty if a session was opened or ended",
		}, watchSessions},
	}
}

// A watcher is a running call of Watch and the changes that it has received.
type watcher struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when Watch has returned
	err    error         // the error returned by Watch

	mu      sync.Mutex
	changes []core.Change
}

// watch starts a watcher, which the caller must stop. fn may be nil.
func (e *env) watch(s core.Store, fn func(core.Change)) *watcher {
	ctx, cancel := context.WithCancel(e.ctx)
	f := &watcher{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(f.done)
		f.err = s.Watch(ctx, func(c core.Change) {
			if fn != nil {
				fn(c)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			f.changes = append(f.changes, c)
		})
	}()
	return f
}

// seen returns the changes received so far.
func (f *watcher) seen() []core.Change {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]core.Change(nil), f.changes...)
}

// stop cancels the watch. It returns an error unless Watch promptly returns nil.
func (f *watcher) stop() error {
	f.cancel()
	if !closesPromptly(f.done) {
		return fmt.Errorf("watch has not returned %v after its context ended", returnTimeout)
	}
	if f.err != nil {
		return fmt.Errorf("watch returned %w, want nil", f.err)
	}
	return nil
}

// retryUntilNotified repeats act until the received changes satisfy want. It has to retry because
// any single notification may be missed. Each attempt waits longer, in case notifications are slow.
func (e *env) retryUntilNotified(f *watcher, what string, act func(), want func([]core.Change) bool) error {
	var timeout time.Duration
	return e.eventually(caseTimeout/2, func() error {
		act()
		timeout += 50 * time.Millisecond
		return e.eventually(timeout, func() error {
			seen := f.seen()
			if want(seen) {
				return nil
			}
			return fmt.Errorf("watch: %s was announced many times but never delivered; received %d changes, the last being %v",
				what, len(seen), seen[max(0, len(seen)-1):])
		})
	})
}

// containsChange returns a predicate that reports whether any received change matches one.
func containsChange(one func(core.Change) bool) func([]core.Change) bool {
	return func(seen []core.Change) bool { return slices.ContainsFunc(seen, one) }
}

// watchChanges checks that one connection is notified of the changes that another connection
// announces.
func watchChanges(e *env) (err error) {
	writer := e.connect()
	f := e.watch(e.store, nil)
	defer func() { err = cmp.Or(err, f.stop()) }()
	var r, last core.Record
	write := func() {
		next := dueRecord("a", time.Second)
		op := update(r, next)
		op.Old.Key, op.Old.Stripe, op.Announce = "a", next.Stripe, true
		r = e.mustApply(writer, op)
		last = r
	}
	err = e.retryUntilNotified(f, "a change", write, containsChange(func(c core.Change) bool {
		return c.Key == "a" && c.Version == last.Version && c.Queue == "q" && c.Due.Equal(last.Due)
	}))
	if err != nil {
		return err
	}
	erase := func() {
		write()
		op := remove(r)
		op.Announce = true
		r = e.mustApply(writer, op)
	}
	return e.retryUntilNotified(f, "a deletion", erase, containsChange(func(c core.Change) bool { return c.Key == "a" && c.Version == 0 }))
}

// watchGoroutine checks that fn is always called from the same goroutine and never concurrently.
func watchGoroutine(e *env) (err error) {
	var (
		mu     sync.Mutex
		inside int
		broken error
		id     []byte
	)
	f := e.watch(e.store, func(core.Change) {
		mu.Lock()
		inside++
		if inside > 1 {
			broken = errors.New("watch: fn was called concurrently")
		}
		if me := goroutineID(); id == nil {
			id = me
		} else if !bytes.Equal(id, me) {
			broken = errors.New("watch: fn was called from two different goroutines")
		}
		mu.Unlock()
		runtime.Gosched()
		mu.Lock()
		inside--
		mu.Unlock()
	})
	defer func() { err = cmp.Or(err, f.stop()) }()
	n := 0
	write := func() {
		var ops []core.Op
		for range 5 {
			op := create(record(fmt.Sprint("key-", n)))
			op.Announce = true
			ops = append(ops, op)
			n++
		}
		e.mustApplyAll(e.store, ops)
	}
	if err := e.retryUntilNotified(f, "a change", write, func(seen []core.Change) bool { return len(seen) > 20 }); err != nil {
		return err
	}
	mu.Lock()
	defer mu.Unlock()
	return broken
}

// goroutineID returns the current goroutine's identifier from its stack trace.
func goroutineID() []byte {
	buf := make([]byte, 64)
	buf = buf[:runtime.Stack(buf, false)]
	name, _, _ := bytes.Cut(buf, []byte(" ["))
	return name
}

// watchEnds cancels watches before and after they start, and checks that fn is not called after
// Watch returns.
func watchEnds(e *env) error {
	ended, cancel := context.WithCancel(e.ctx)
	cancel()
	if err := e.store.Watch(ended, func(core.Change) {}); err != nil {
		return fmt.Errorf("watch with a done context returned %w, want nil", err)
	}
	f := e.watch(e.store, nil)
	n := 0
	write := func() {
		op := create(record(fmt.Sprint("key-", n)))
		op.Announce = true
		n++
		e.mustApply(e.store, op)
	}
	if err := e.retryUntilNotified(f, "a change", write, containsChange(func(core.Change) bool { return true })); err != nil {
		return cmp.Or(err, f.stop())
	}
	if err := f.stop(); err != nil {
		return err
	}
	notified := len(f.seen())
	for range 5 {
		write()
	}
	e.wait(100 * time.Millisecond)
	if now := len(f.seen()); now != notified {
		return fmt.Errorf("watch: fn was called %d times after Watch returned", now-notified)
	}
	return nil
}

// batchTimeout is how long one batch of watchSlow may take. Time during which this process was
// stalled does not count.
const batchTimeout = 20 * time.Second

// watchSlow checks that a blocked watcher does not slow down writers. No batch may exceed
// batchTimeout. If the batches exceed it together, that counts against the store only if writes become
// fast once the watcher is released, because the machine may be busy.
func watchSlow(e *env) (err error) {
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	f := e.watch(e.store, func(core.Change) { <-released })
	defer func() {
		release()
		err = cmp.Or(err, f.stop())
	}()
	blocked := e.announceBatches("blocked")
	if blocked < batchTimeout {
		return nil
	}
	release()
	if free := e.announceBatches("free"); blocked > 10*free {
		return fmt.Errorf("4,000 announced changes took at least %v while a watcher was blocked, and %v afterwards", blocked, free)
	}
	return nil
}

// announceBatches writes 40 batches of 100 announced changes. It returns their total duration without
// the slowest batch, in which the machine may have stalled. It fails if a batch exceeds batchTimeout.
func (e *env) announceBatches(prefix string) time.Duration {
	var total, slowest time.Duration
	for i := range 40 {
		var ops []core.Op
		for j := range 100 {
			op := create(record(fmt.Sprintf("%s-%d-%d", prefix, i, j)))
			op.Announce = true
			ops = append(ops, op)
		}
		begin := time.Now()
		if !returnsWithin(batchTimeout, func() { e.mustApplyAll(e.store, ops) }) {
			failf("watch: a batch of 100 announced changes took more than %v", batchTimeout)
		}
		took := time.Since(begin)
		total += took
		slowest = max(slowest, took)
	}
	return total - slowest
}

// watchSessions checks that a watcher is notified when another connection opens or ends a session.
func watchSessions(e *env) (err error) {
	peer := e.connect()
	f := e.watch(e.store, nil)
	defer func() { err = cmp.Or(err, f.stop()) }()
	n, notified := 0, 0
	var s core.Session
	isSession := func(seen []core.Change) bool {
		return slices.ContainsFunc(seen[notified:], func(c core.Change) bool { return c.Key == "" })
	}
	openOne := func() {
		n++
		s = e.open(peer, fmt.Sprintf("s%d", n))
	}
	if err := e.retryUntilNotified(f, "an opened session", openOne, isSession); err != nil {
		return err
	}
	endOne := func() {
		openOne()
		e.wait(100 * time.Millisecond)
		notified = len(f.seen())
		e.end(peer, s)
	}
	return e.retryUntilNotified(f, "an ended session", endOne, isSession)
}
