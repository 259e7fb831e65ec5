// Package faultstore wraps a [core.Store] so that a test can delay, refuse, lose or count its calls.
//
// Each [Rule] selects calls and specifies what happens to them. A call passes through the rules in
// order, and its reply passes back through them in reverse. A rule is therefore matched only after
// the delays of the rules before it, and never sees a call that one of them has refused.
//
// A wrapped store is safe for concurrent use, and works inside and outside a synctest bubble. Its
// only mutable state is in the switches and counters that the test supplies, so several stores can
// share a rule.
package faultstore

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Method is a set of methods of [core.Store]. Combine them with the | operator.
type Method uint

// The methods that a rule can match. Close and the other optional methods bypass the rules.
const (
	Apply Method = 1 << iota
	Get
	Due // also CountDue and SampleDue, which read the same index
	List
	Log
	OpenSession
	RenewSession
	EndSession
	Sessions
	Watch  // the subscription
	Notify // one notification of Watch, which Refuse or LoseRequest drops

	SessionWrites = OpenSession | RenewSession | EndSession
	Requests      = Watch - 1 // all methods except Watch and Notify
)

// A Call is one request and its reply. Only the fields of its method are set.
type Call struct {
	Ctx    context.Context //nolint:containedctx // a hook may wait for the context or replace it
	Method Method
	Keys   []string // of Apply, Get or Log
	Ops    []core.Op
	Due    core.DueQuery
	List   core.ListQuery
	Change core.Change

	// The reply, which [Rule.After] may change.
	Results  []core.Result
	Records  []core.Record // of Get, Due, SampleDue or List
	Entries  []core.Entry
	Sessions []core.Session
	Err      error

	notified time.Time // when the notification was sent, plus its delays so far
}

// A Rule matches calls and acts on them, in the order of its fields. Only Methods is required.
// The functions of a rule may be called concurrently.
type Rule struct {
	Methods Method
	While   *atomic.Bool     // switches the rule on and off; nil means always on
	If      func(*Call) bool // narrows the match; it sees only the request

	Count *atomic.Int64 // is incremented for each matching call

	// Delay holds the request back, even if its context ends. Delays of notifications overlap, as
	// on a network, and the notifications stay in order.
	Delay time.Duration

	Before func(*Call) // may block, and may refuse the call by setting Err
	Refuse error       // is returned without calling the store

	// LoseRequest reports [core.ErrUncertain] without calling the store. Apply reports the error in
	// the result of each operation, unless the batch is empty.
	LoseRequest bool

	ReplyDelay time.Duration // is like Delay, but for the reply; do not use it with Notify
	LoseReply  bool          // is like LoseRequest, but calls the store first
	After      func(*Call)   // may block, and is also called if the call has failed
}

// HasOps is a [Rule.If] that excludes the empty batches with which a pod probes its store.
func HasOps(c *Call) bool { return len(c.Ops) > 0 }

// KeyPrefix returns a [Rule.If] that matches a call if any of its keys has the prefix.
func KeyPrefix(prefix string) func(*Call) bool {
	return func(c *Call) bool {
		return slices.ContainsFunc(c.Keys, func(key string) bool { return strings.HasPrefix(key, prefix) })
	}
}

func (r *Rule) matches(c *Call) bool {
	return r.Methods&c.Method != 0 && (r.While == nil || r.While.Load()) && (r.If == nil || r.If(c))
}

// run passes c through the rules. It calls send unless a rule refuses or loses the request.
func (c *Call) run(rules []Rule, send func()) {
	for i := range rules {
		if r := &rules[i]; r.matches(c) {
			r.act(c, func() { c.run(rules[i+1:], send) })
			return
		}
	}
	send()
}

func (r *Rule) act(c *Call, next func()) {
	if r.Count != nil {
		r.Count.Add(1)
	}
	c.delay(r.Delay)
	if r.Before != nil {
		r.Before(c)
	}
	switch {
	case c.Err != nil:
	case r.Refuse != nil:
		c.Err = r.Refuse
	case r.LoseRequest:
		c.lose()
	default:
		next()
	}
	time.Sleep(r.ReplyDelay)
	if r.LoseReply && c.Err == nil {
		c.lose()
	}
	if r.After != nil {
		r.After(c)
	}
}

func (c *Call) delay(d time.Duration) {
	if c.Method == Notify {
		c.notified = c.notified.Add(d)
		d = time.Until(c.notified)
	}
	time.Sleep(d)
}

func (c *Call) lose() {
	if HasOps(c) {
		c.Results = slices.Repeat([]core.Result{{Err: core.ErrUncertain}}, len(c.Ops))
	} else {
		c.Err = core.ErrUncertain
	}
}
