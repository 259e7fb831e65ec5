// Package storetest contains checks that the tests of several backends share. They are too
// expensive for the contract suite, or need a setup that depends on the backend.
package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// LargeBatch writes 70 MiB with one Apply. It reads the records back with one Get, and again as the
// conflicts of one small Apply. It returns the query of the Get.
func LargeBatch(t *testing.T, s core.Store) core.GetQuery {
	t.Helper()
	const n = 70
	spec := bytes.Repeat([]byte("s"), core.MaxSpec)
	ops, q := make([]core.Op, n), core.GetQuery{Spec: true}
	for i := range ops {
		q.Keys = append(q.Keys, fmt.Sprint("large-", i))
		ops[i] = core.Op{Old: core.Record{Key: q.Keys[i]}, New: core.Record{Spec: spec[i:]}}
	}
	created, err := s.Apply(t.Context(), ops)
	if err != nil {
		t.Fatal(err)
	}
	recs, err := s.Get(t.Context(), q)
	if err != nil || len(recs) != n {
		t.Fatalf("got %d of %d records: %v", len(recs), n, err)
	}
	for i := range recs {
		if err := created.Results[i].Err; err != nil || !bytes.Equal(recs[i].Spec, spec[i:]) {
			t.Fatalf("record %d has a Spec of %d bytes: %v", i, len(recs[i].Spec), err)
		}
		ops[i].New.Spec = spec[:1]
	}
	again, err := s.Apply(t.Context(), ops)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range again.Results {
		if !errors.Is(r.Err, core.ErrConflict) || !bytes.Equal(r.Current.Spec, spec[i:]) {
			t.Fatalf("conflict %d has a Spec of %d bytes: %v", i, len(r.Current.Spec), r.Err)
		}
	}
	return q
}

// Heartbeat opens, renews, lists and ends a session. Call it while other requests are blocked.
func Heartbeat(t *testing.T, l core.Locker) {
	t.Helper()
	s, err := l.OpenSession(t.Context(), core.Session{ID: "pod", TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	if s, err = l.RenewSession(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	if all, err := l.Sessions(t.Context()); err != nil || len(all) != 1 {
		t.Fatalf("got %d sessions, want 1: %v", len(all), err)
	}
	if err := l.EndSession(t.Context(), s.ID, s.Beat); err != nil {
		t.Fatal(err)
	}
}

// WatchGap checks that a watch reports a gap when it has subscribed, and again after disrupt has
// made it miss changes. The watch's callback is blocked while disrupt runs.
func WatchGap(t *testing.T, s core.Store, disrupt func()) {
	t.Helper()
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	gaps := make(chan struct{}, 1)
	ctx = storetype.OnWatchGap(ctx, func() {
		select {
		case gaps <- struct{}{}:
		default:
		}
	})
	awaitGap := func(when string) {
		select {
		case <-gaps:
		case <-ctx.Done():
			t.Errorf("the watch reported no gap %s", when)
		}
	}

	blocked, unblock := context.WithCancel(ctx)
	defer unblock()
	watching.Go(func() { _ = s.Watch(ctx, func(core.Change) { <-blocked.Done() }) })
	awaitGap("when it subscribed")
	disrupt()
	unblock()
	awaitGap("after the disruption")
}
