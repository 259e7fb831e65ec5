package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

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
	confirm   bool // the call writes something that must reach the replicas
	guard     *sendGuard

	reply     reply
	err       error
	sent      bool // the write may have been applied even if err is not nil
	durable   bool // no failover to an in-sync replica can lose the commit number of the reply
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
				confirm: len(ops) > 0 || b.needsInit && !s.settings.accepts("replicas"),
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
		s.sendTo(ctx, v, calls)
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
			wg.Go(func() { s.sendTo(ctx, v, theirs) })
		}
	}
	wg.Wait()
}

// sendTo sends calls to their common node. Calls that fail with NOSCRIPT are sent again, together
// with the script's source.
func (s *Store) sendTo(ctx context.Context, v *view, calls []*call) {
	s.sendAs(ctx, v, calls, false)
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
		s.sendAs(ctx, v, unknown, true)
	}
}

// sendAs sends calls in one pipeline using EVALSHA. If withSource is true, the first call of each
// script uses EVAL instead, which also caches the script on the node.
func (s *Store) sendAs(ctx context.Context, v *view, calls []*call, withSource bool) { //nolint:revive // the flag only selects EVAL or EVALSHA
	n := calls[0].node
	replication := s.newReplication(ctx, v, n, slices.ContainsFunc(calls, func(c *call) bool { return c.confirm }))
	cmds := make([]goredis.Cmder, 0, len(calls)+1)
	var sent [numPurposes]bool
	for _, c := range calls {
		c.guard = new(sendGuard)
		if replication.waits() && c.purpose != purposeRead {
			c.plan.alwaysWrite()
		}
		sc := s.scripts.of(n.server, c.purpose)
		if withSource && !sent[c.purpose] {
			sent[c.purpose] = true
			cmds = append(cmds, c.command(ctx, "eval", sc.text))
			continue
		}
		cmds = append(cmds, c.command(ctx, "evalsha", sc.sha))
	}
	if err := s.pipeTo(ctx, n, replication.appendTo(cmds)); err != nil {
		for _, c := range calls {
			c.abandoned = true
			c.fail(err)
		}
		return
	}
	for i, c := range calls {
		s.readReply(ctx, c, cmds[i].(*goredis.Cmd)) //nolint:forcetypeassert // call.command returns a *goredis.Cmd
	}
	s.confirmCalls(ctx, replication, calls)
}

// readReply records the result of the call's command.
func (s *Store) readReply(ctx context.Context, c *call, cmd *goredis.Cmd) {
	v, err := cmd.Result()
	if err != nil {
		c.fail(s.explainError(ctx, err))
		return
	}
	c.reply, c.err = parseReply(v)
	c.reply.epoch.runID = c.node.server.runID
	c.sent = true
}

// confirmCalls waits until the replicas have the writes of calls. A read-only or refused call writes
// nothing, so WAIT does not cover what it has read.
func (s *Store) confirmCalls(ctx context.Context, r *replication, calls []*call) {
	r.review()
	wrote := func(c *call) bool { return c.err == nil && c.confirm && !c.reply.refused }
	var confirmed bool
	var err error
	if slices.ContainsFunc(calls, wrote) {
		confirmed, err = r.await(ctx)
	}
	unreplicated := s.settings.Confirm.Replicas == 0 && r.node.replicas.none(time.Now())
	for _, c := range calls {
		c.durable = unreplicated
		if wrote(c) {
			c.durable, c.err = confirmed, err
		}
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
