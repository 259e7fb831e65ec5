package backendtest

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

// maxStaleness is the staleness that the contract allows, plus a margin. A read violates the
// contract only if it starts later than this after the commit.
const maxStaleness = time.Second + 500*time.Millisecond

func stalenessCases() []Case {
	return []Case{
		{"own changes are seen", []string{
			"Get, Due, List, Log and Sessions may return stale data",
			"However, a read must reflect every commit that is more than one second old",
			"A read must also reflect every commit that this client has already observed",
		}, ownChanges},
		{"changes of others are seen", []string{
			"Get, Due, List, Log and Sessions may return stale data",
			"However, a read must reflect every commit that is more than one second old",
			"A read must also reflect every commit that this client has already observed",
		}, othersChanges},
		{"what a conflict told is seen", []string{
			"Get, Due, List, Log and Sessions may return stale data",
			"However, a read must reflect every commit that is more than one second old",
			"A read must also reflect every commit that this client has already observed",
		}, conflictSeen},
	}
}

// writeChange makes the nth change to record "a". It returns the record and the history entry that
// reads must then return.
func (e *env) writeChange(s core.Store, old core.Record, n int) (core.Record, core.Entry) {
	next := dueRecord("a", time.Duration(n)*time.Second)
	next.State, next.Spec = fmt.Appendf(nil, "state %d", n), fmt.Appendf(nil, "spec %d", n)
	en := incidentOf("a", n%core.MaxSlots, time.Duration(n)*time.Second)
	op := update(old, next)
	op.Old.Key, op.Old.Stripe, op.History = "a", next.Stripe, []core.Entry{en}
	return e.mustApply(s, op), en
}

// checkVisible checks that Get, Due, List and Log all return the given record or entry.
func (e *env) checkVisible(s core.Store, r core.Record, en core.Entry) error {
	return cmp.Or(
		e.wantRecords(s, r),
		e.wantDue(s, r.Stripe, []core.Record{r}),
		e.wantList(s, core.ListQuery{Prefix: "a", Limit: 5, Spec: true}, []core.Record{r}),
		e.wantLog(s, core.LogQuery{Key: r.Key, Limit: 1}, []core.Entry{en}),
		e.wantLog(s, core.LogQuery{Limit: 1}, []core.Entry{en}),
	)
}

// ownChanges checks that a connection can read each of its own writes immediately.
func ownChanges(e *env) error {
	var r core.Record
	s := e.open(e.store, "one")
	for n := range 50 {
		var en core.Entry
		r, en = e.writeChange(e.store, r, n)
		s = e.renew(e.store, s)
		if err := cmp.Or(e.checkVisible(e.store, r, en), e.wantListed(e.store, s)); err != nil {
			return fmt.Errorf("change %d: %w", n, err)
		}
	}
	return nil
}

// othersChanges checks that one connection sees another connection's writes within the staleness
// limit.
func othersChanges(e *env) error {
	writer := e.connect()
	s := e.open(writer, "one")
	var r core.Record
	for n := range 5 {
		var en core.Entry
		r, en = e.writeChange(writer, r, n)
		s = e.renew(writer, s)
		err := e.eventually(maxStaleness, func() error { return cmp.Or(e.checkVisible(e.store, r, en), e.wantListed(e.store, s)) })
		if err != nil {
			return fmt.Errorf("change %d, %v later: %w", n, maxStaleness, err)
		}
	}
	return nil
}

// conflictSeen reads immediately after a conflict. The client has observed the record returned with
// the conflict, so its reads must include that commit.
func conflictSeen(e *env) error {
	writer := e.connect()
	var r core.Record
	for n := range 30 {
		old := r
		var en core.Entry
		r, en = e.writeChange(writer, r, n)
		op := update(old, record("a"))
		op.Old.Key, op.Old.Stripe = "a", r.Stripe
		res := e.mustRefuse(e.store, op, core.ErrConflict)
		if res.Current.Version != r.Version {
			return errors.New("the conflict did not return the latest committed version")
		}
		if err := e.checkVisible(e.store, r, en); err != nil {
			return fmt.Errorf("read of change %d after a conflict returned it: %w", n, err)
		}
	}
	return nil
}
