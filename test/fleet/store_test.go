package fleet

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

const (
	roundTrip   = time.Millisecond
	headerBytes = 32 // stands for the version and the due time of a record, result or notification
)

var errCut = errors.New("the test has cut the connection")

// traffic counts what all clients have requested and received.
type traffic struct {
	calls, bytes atomic.Int64
	listings     atomic.Int64 // of the sessions
	rosters      atomic.Int64 // written
	delay        atomic.Int64 // added to each round trip, in nanoseconds
	frozenUntil  atomic.Int64 // Unix time in nanoseconds before which no call returns
	author       atomic.Pointer[conn]
}

// A conn is one client's connection to the store.
type conn struct {
	core.Store

	total     *traffic
	cut       atomic.Bool  // every call fails
	deaf      atomic.Bool  // notifications are lost silently
	noRoster  atomic.Bool  // writes of the roster fail
	renewedAt atomic.Int64 // Unix time of the latest heartbeat, in nanoseconds
}

// newConn connects to a store. It hides the optional interfaces, so that the measured costs also
// hold for a store without them.
func newConn(store core.Store, total *traffic) *conn {
	c := &conn{total: total}
	c.Store = faultstore.Wrap(faultstore.Bare(store),
		faultstore.Rule{Methods: faultstore.Requests &^ faultstore.Log, Before: c.send, After: c.countReply},
		faultstore.Rule{Methods: faultstore.Apply, While: &c.noRoster, If: writesRoster, Refuse: core.ErrFull},
		faultstore.Rule{Methods: faultstore.Apply, If: writesRoster, After: c.countRoster},
		faultstore.Rule{Methods: faultstore.Sessions, Count: &total.listings},
		faultstore.Rule{Methods: faultstore.RenewSession, Before: func(*faultstore.Call) { c.renewedAt.Store(time.Now().UnixNano()) }},
		faultstore.Rule{Methods: faultstore.Notify, If: func(*faultstore.Call) bool { return c.cut.Load() || c.deaf.Load() }, LoseRequest: true},
		faultstore.Rule{Methods: faultstore.Notify, Before: func(call *faultstore.Call) { c.receive(len(call.Change.Key) + len(call.Change.Queue)) }})
	return c
}

func writesRoster(call *faultstore.Call) bool { return len(call.Keys) == 1 && call.Keys[0] == "roster" }

func (c *conn) send(call *faultstore.Call) {
	bubble.Sleep(roundTrip + time.Duration(c.total.delay.Load()))
	bubble.Sleep(time.Until(time.Unix(0, c.total.frozenUntil.Load())))
	if c.cut.Load() {
		call.Err = errCut
		return
	}
	c.total.calls.Add(1)
	c.receive(0)
}

func (c *conn) receive(bytes int) { c.total.bytes.Add(int64(headerBytes + bytes)) }

func (c *conn) countReply(call *faultstore.Call) {
	for _, r := range call.Records {
		c.receive(len(r.Key) + len(r.Spec) + len(r.State))
	}
	for _, r := range call.Results {
		c.receive(len(r.Current.State))
	}
	for _, s := range call.Sessions {
		c.receive(len(s.ID) + len(s.Pod) + len(s.Info))
	}
}

func (c *conn) countRoster(call *faultstore.Call) {
	if call.Err == nil && call.Results[0].Err == nil {
		c.total.author.Store(c)
		c.total.rosters.Add(1)
	}
}
