package fsm

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// startWatch starts a watch in a synctest bubble and returns a function that stops it. Call
// synctest.Wait before inspecting the received changes.
func startWatch(t *testing.T, m *FSM, fn func(core.Change)) (end func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Watch(ctx, fn) }()
	synctest.Wait()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("watch: %v", err)
		}
	}
}

func TestWatchersReceiveAnnouncedChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var one, two []core.Change
		endOne := startWatch(t, f.FSM, func(c core.Change) { one = append(one, c) })
		endTwo := startWatch(t, f.FSM, func(c core.Change) { two = append(two, c) })
		quiet, gone := put("quiet", 0), put("a", 0)
		quiet.Announce = false
		a := f.apply(t, f.send(codec.Position{}, put("a", 0), quiet, put("refused", 7), put(core.SessionPrefix+"x", 0)))
		version := a.Results[0].Version
		synctest.Wait()
		endTwo()
		gone.Delete, gone.Old.Version = true, version
		f.apply(t, f.send(codec.Position{}, gone))
		f.apply(t, f.send(codec.Position{Epoch: "lost", Index: 1}, put("no epoch", 0)))
		f.apply(t, f.send(codec.Position{}, put("twice", 0), put("twice", 0)))
		synctest.Wait()
		endOne()
		want := []core.Change{{Key: "a", Version: version, Queue: "q", Due: noon}, {}, {Key: "a", Queue: "q", Due: noon}}
		if !reflect.DeepEqual(one, want) || !reflect.DeepEqual(two, want[:2]) {
			t.Errorf("heard %+v and %+v, want %+v", one, two, want)
		}
		if n := len(f.feed.Watchers); n != 0 {
			t.Errorf("%d watchers are left", n)
		}
	})
}

func TestWatchedChangeIsReadable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		received := 0
		end := startWatch(t, f.FSM, func(c core.Change) {
			received++
			recs, err := f.Query(core.GetQuery{Keys: []string{c.Key}}, (*table.Table).Get)
			if err != nil || recs[0].Version < c.Version {
				t.Errorf("heard of version %d, read %d, error %v", c.Version, recs[0].Version, err)
			}
		})
		defer end()
		for i := range 20 {
			f.apply(t, f.send(codec.Position{}, put(fmt.Sprint(i), 0)))
		}
		synctest.Wait()
		if received != 20 {
			t.Errorf("heard of %d changes", received)
		}
	})
}

func TestSlowWatcherDoesNotBlock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		slow, fast := 0, 0
		block := make(chan struct{})
		endSlow := startWatch(t, f.FSM, func(core.Change) { slow++; <-block })
		endFast := startWatch(t, f.FSM, func(core.Change) { fast++ })
		const n = table.Backlog + 500
		for i := range n {
			f.apply(t, f.send(codec.Position{}, put(fmt.Sprint(i), 0)))
			synctest.Wait()
		}
		if slow != 1 || fast != n {
			t.Errorf("heard %d and %d of %d", slow, fast, n)
		}
		close(block)
		synctest.Wait()
		if slow != table.Backlog+1 {
			t.Errorf("the slow one heard %d in the end", slow)
		}
		endSlow()
		endFast()
	})
}

func TestWatchStopsDespiteBacklog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		ctx, cancel := context.WithCancel(t.Context())
		received := 0
		done := make(chan error, 1)
		go func() {
			done <- f.Watch(ctx, func(core.Change) {
				received++
				time.Sleep(time.Second)
			})
		}()
		synctest.Wait()
		for i := range 10 {
			f.apply(t, f.send(codec.Position{}, put(fmt.Sprint(i), 0)))
		}
		synctest.Wait()
		cancel()
		if err := <-done; err != nil || received != 1 {
			t.Errorf("error %v after %d changes", err, received)
		}
	})
}
