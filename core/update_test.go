package core_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// A replyLoser applies every write, but loses the next reply to a write of a key with the prefix.
type replyLoser struct {
	core.Store
	prefix string
	armed  atomic.Bool
}

func (s *replyLoser) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	if err == nil && len(ops) == 1 && strings.HasPrefix(ops[0].Old.Key, s.prefix) && s.armed.Swap(false) {
		return core.Applied{Results: []core.Result{{Err: core.ErrUncertain}}}, nil
	}
	return applied, err
}

// TestLostReplyKeepsTheAuditEntry loses the reply to each kind of change of a record that is not a
// job. The change must succeed, and must be audited exactly once.
func TestLostReplyKeepsTheAuditEntry(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		store := &replyLoser{Store: c.Store}
		s, err := core.New(store, nil)
		c.Must(err)
		ctx := core.WithActor(t.Context(), "operator")
		putCalendar := func(day core.Day) error {
			_, err := s.PutCalendar(ctx, core.Calendar{Name: "holidays", Days: []core.DayOff{{Day: day}}})
			return err
		}
		createToken := func() error {
			_, err := admin.New(s).CreateToken(ctx, admintype.Token{Name: "ci", Role: admintype.RoleViewer})
			return err
		}
		for i, change := range []struct {
			kind, did string
			apply     func() error
		}{
			{admintype.AuditCalendar, "created", func() error { return putCalendar(20000) }},
			{admintype.AuditCalendar, "edited", func() error { return putCalendar(20001) }},
			{admintype.AuditCalendar, "deleted", func() error { return s.DeleteCalendar(ctx, "holidays") }},
			{admintype.AuditToken, "created", createToken},
			{admintype.AuditToken, "revoked", func() error { return admin.New(s).RevokeToken(ctx, "ci") }},
			{admintype.AuditMaintenance, "held", func() error { return admin.New(s).Hold(ctx, admintype.Hold{Reason: "upgrade"}) }},
			{admintype.AuditMaintenance, "resumed", func() error { return admin.New(s).EndHold(ctx, "") }},
		} {
			store.prefix = change.kind
			store.armed.Store(true)
			if err := change.apply(); err != nil || store.armed.Load() {
				t.Fatalf("%s %s: error %v, reply lost: %t", change.kind, change.did, err, !store.armed.Load())
			}
			var log []string
			for entry, err := range admin.New(s).Audit(ctx, admintype.AuditQuery{}) {
				c.Must(err)
				log = append(log, entry.Kind+" "+entry.Did)
			}
			if want := change.kind + " " + change.did; len(log) != i+1 || log[0] != want {
				t.Fatalf("the audit log is %q, want %d entries, of which the newest is %q", log, i+1, want)
			}
		}
	})
}

// closingStore stalls after a write of a key with the prefix, and then fails one read of the
// metadata.
func closingStore(store core.Store, prefix string) core.Store {
	var closed atomic.Bool
	writesKey := func(call *faultstore.Call) bool {
		return len(call.Keys) == 1 && strings.HasPrefix(call.Keys[0], prefix)
	}
	readsMeta := func(call *faultstore.Call) bool {
		return slices.Contains(call.Keys, keyspace.MetaKey) && closed.Swap(false)
	}
	return faultstore.Wrap(store,
		faultstore.Rule{Methods: faultstore.Apply, If: writesKey, ReplyDelay: storeio.MoveSettle, After: func(*faultstore.Call) { closed.Store(true) }},
		faultstore.Rule{Methods: faultstore.Get, If: readsMeta, Refuse: core.ErrClosed})
}

// TestUnconfirmedCreationIsAudited fails the migration check that follows the creation of a record.
// The record exists, so the audit log must show it although the call returns an error.
func TestUnconfirmedCreationIsAudited(t *testing.T) {
	for kind, create := range map[string]func(context.Context, *core.Scheduler) error{
		admintype.AuditCalendar: func(ctx context.Context, s *core.Scheduler) error {
			_, err := s.PutCalendar(ctx, core.Calendar{Name: "holidays", Days: []core.DayOff{{Day: 20000}}})
			return err
		},
		admintype.AuditToken: func(ctx context.Context, s *core.Scheduler) error {
			_, err := admin.New(s).CreateToken(ctx, admintype.Token{Name: "ci", Role: admintype.RoleViewer})
			return err
		},
		admintype.AuditMaintenance: func(ctx context.Context, s *core.Scheduler) error {
			return admin.New(s).Hold(ctx, admintype.Hold{Reason: "upgrade"})
		},
	} {
		clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
			s, err := core.New(closingStore(c.Store, kind), nil)
			c.Must(err)
			ctx := core.WithActor(t.Context(), "operator")
			if err := create(ctx, s); !errors.Is(err, core.ErrUncertain) {
				t.Fatalf("%s: got the error %v, want ErrUncertain", kind, err)
			}
			var log []string
			for entry, err := range admin.New(s).Audit(ctx, admintype.AuditQuery{}) {
				c.Must(err)
				log = append(log, entry.Kind)
			}
			if !slices.Equal(log, []string{kind}) {
				t.Fatalf("the audit log is %q, want one entry of the kind %q", log, kind)
			}
		})
	}
}
