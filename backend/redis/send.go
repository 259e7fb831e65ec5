package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// A call is one invocation of apply.lua and its result.
type call struct {
	node      *nodePool
	partition int
	known     epochState // epoch state sent to the script
	plan      *plan
	purpose   purpose
	confirm   bool // the call writes something that must reach the replicas, if any are required
	guard     *sendGuard

	reply     reply
	err       error
	sent      bool // the write may have been applied even if err is not nil
	abandoned bool // the caller stopped waiting, and the command may still be in flight
}

// A failure is an error together with the node that caused it.
type failure struct {
	node *nodePool
	err  error
}

// firstEpochError returns the first error in failed that is a [core.ErrEpoch], or nil.
func firstEpochError(failed []failure) error {
	for _, f := range failed {
		if errors.Is(f.err, core.ErrEpoch) {
			return f.err
		}
	}
	return nil
}

// newCalls builds the calls for the partitions that the operations in round belong to. If round is
// empty, it builds a call for every partition.
func (s *Store) newCalls(v *view, b *batch, round []int) []*call {
	var calls []*call
	first := ""
	for partition, group := range s.layout.groupByPartition(b.Ops, round) {
		if len(group) == 0 && len(round) > 0 {
			continue
		}
		known := s.knownEpoch(partition)
		node := v.of(s.layout.tagOf(partition))
		for to, ops := range b.byPurpose(group) {
			if known.id == "" && first == "" && to != purposeRead {
				first = table.NewEpoch()
			}
			calls = append(calls, &call{
				node: node, partition: partition, known: known, purpose: to,
				confirm: len(ops) > 0 || b.needsInit && s.confirmsFirstEpoch(),
				plan:    s.layout.planFor(s.reusedPlan(), b.Ops, ops, partition, to, known, node.server, first),
			})
		}
	}
	return calls
}

// send sends each call once and waits for all of them to finish. It uses one pipeline per node and
// contacts the nodes concurrently.
func (s *Store) send(ctx context.Context, v *view, calls []*call) {
	if len(v.nodes) == 1 {
		s.sendTo(ctx, v.nodes[0], calls)
		return
	}
	var wg sync.WaitGroup
	for _, n := range v.nodes {
		var theirs []*call
		for _, c := range calls {
			if c.node == n {
				theirs = append(theirs, c)
			}
		}
		if len(theirs) > 0 {
			wg.Go(func() { s.sendTo(ctx, n, theirs) })
		}
	}
	wg.Wait()
}

// sendTo sends calls to one node. Calls that fail with NOSCRIPT are sent again, together with the
// script's source.
func (s *Store) sendTo(ctx context.Context, n *nodePool, calls []*call) {
	s.sendAs(ctx, n, calls, false)
	for {
		var unknown []*call
		for _, c := range calls {
			if c.err != nil && !c.sent && goredis.HasErrorPrefix(c.err, "NOSCRIPT") {
				unknown = append(unknown, c)
			}
		}
		if len(unknown) == 0 {
			return
		}
		s.sendAs(ctx, n, unknown, true)
	}
}

// sendAs sends calls in one pipeline using EVALSHA. If withSource is true, the first call of each
// script uses EVAL instead, which also caches the script on the node.
func (s *Store) sendAs(ctx context.Context, n *nodePool, calls []*call, withSource bool) { //nolint:revive // the flag only selects EVAL or EVALSHA
	cmds := make([]goredis.Cmder, 0, len(calls)+1)
	var sent [numPurposes]bool
	for _, c := range calls {
		c.guard = new(sendGuard)
		sc := s.scripts.of(n.server, c.purpose)
		if withSource && !sent[c.purpose] {
			sent[c.purpose] = true
			cmds = append(cmds, c.command(ctx, "eval", sc.text))
			continue
		}
		cmds = append(cmds, c.command(ctx, "evalsha", sc.sha))
	}
	var wait *goredis.Cmd
	if slices.ContainsFunc(calls, func(c *call) bool { return c.confirm }) {
		wait = s.waitCommand(ctx)
	}
	if wait != nil {
		cmds = append(cmds, wait)
	}
	err := s.pipeTo(ctx, n, cmds)
	for i, c := range calls {
		if c.abandoned = err != nil; c.abandoned {
			c.fail(err)
			continue
		}
		v, err := cmds[i].(*goredis.Cmd).Result() //nolint:forcetypeassert // call.command returns a *goredis.Cmd
		if err != nil {
			c.fail(s.explainError(ctx, err))
			continue
		}
		c.reply, c.err = parseReply(v)
		c.reply.epoch.runID = n.server.runID
		if c.err == nil && c.needsConfirmation() {
			c.err = s.checkConfirmed(wait)
		}
		c.sent = true
	}
}

// pipeTo runs cmds on a node. It returns an error only if it has not waited for their results.
func (s *Store) pipeTo(ctx context.Context, n *nodePool, cmds []goredis.Cmder) error {
	client := n.clientFor(ctx)
	if client == n.client && ctx.Done() != nil {
		if wasFree, err := n.direct.tryPipe(ctx, s, cmds); wasFree {
			return err
		}
	}
	_, err := run(ctx, s, func(ctx context.Context) (struct{}, error) {
		pipe(ctx, client, cmds)
		return struct{}{}, nil
	})
	return err
}

// pipe runs cmds on a single connection. Errors are stored in the individual commands.
func pipe(ctx context.Context, c *goredis.Client, cmds []goredis.Cmder) {
	if len(cmds) == 1 {
		_ = c.Process(ctx, cmds[0])
		return
	}
	p := c.Pipeline()
	for _, cmd := range cmds {
		_ = p.Process(ctx, cmd)
	}
	_, _ = p.Exec(ctx)
}

// command builds the Redis command for the call.
func (c *call) command(ctx context.Context, name, what string) *goredis.Cmd {
	p := c.plan
	line := append(slices.Grow(p.line[:0], 4+len(p.keys)+len(p.args)), name, what, len(p.keys))
	for i := range p.keys {
		line = append(line, &p.keys[i])
	}
	p.line = append(append(line, p.args...), c.guard)
	return goredis.NewCmd(ctx, p.line...)
}

// fail records the call's error, and whether the write may have been applied despite it.
func (c *call) fail(err error) {
	c.err, c.sent = err, c.guard.withdraw() && !changedNothing(err)
}

// wrapError adds the node's address to err if the view has more than one node.
func (v *view) wrapError(n *nodePool, err error) error {
	if len(v.nodes) == 1 {
		return err
	}
	return fmt.Errorf("node %s: %w", n.addr, err)
}
