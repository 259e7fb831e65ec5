package redis

import (
	"context"
	_ "embed" // for the script
	"fmt"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

//go:embed scripts/replicas.lua
var replicasScript string

// replicasField is the field of the epoch hash that holds a run_id and the number of in-sync
// replicas of that server process.
const replicasField = "replicas"

// A replication makes sure that the writes of one pipeline have reached the replicas. Its commands
// end that pipeline, because WAIT only covers the writes of its own connection.
type replication struct {
	store *Store
	node  *nodePool
	key   string // the epoch hash that has the node's replicasField; "" if there is no replica to wait for

	minimum      *goredis.Cmd // WAIT for [Confirm]; nil if it requires no replica
	inSync       inSyncWait
	stored, info *goredis.Cmd // the review of the server's replicas; nil if none is due
}

// newReplication returns the replication for a pipeline to n, which must own a partition.
func (s *Store) newReplication(ctx context.Context, v *view, n *nodePool, writes bool) *replication { //nolint:revive // the flag describes the pipeline
	r := &replication{store: s, node: n}
	if c := s.settings.Confirm; writes && c.Replicas > 0 {
		r.minimum = goredis.NewCmd(ctx, "wait", c.Replicas, c.Within.Milliseconds())
	}
	now := time.Now()
	count, review := n.replicas.required(now)
	if count > 0 || review || !n.replicas.none(now) {
		r.key = s.layout.epoch(s.firstPartitionOf(v, n))
	}
	if writes && count > 0 {
		r.inSync = newInSyncWait(ctx, count)
	}
	if review {
		r.stored, r.info = goredis.NewCmd(ctx, "hmget", r.key, replicasField), goredis.NewCmd(ctx, "info", "replication")
	}
	return r
}

// firstPartitionOf returns the lowest partition that n owns in v.
func (s *Store) firstPartitionOf(v *view, n *nodePool) int {
	partition := 0
	for v.of(s.layout.tagOf(partition)) != n {
		partition++
	}
	return partition
}

// An inSyncWait is a WAIT for the in-sync replicas. It is zero if there are none.
type inSyncWait struct {
	cmd     *goredis.Cmd
	asked   int
	timeout time.Duration
}

// newInSyncWait returns a WAIT for count replicas. It ends well before ctx does, because only its
// reply shows that a replica has fallen behind.
func newInSyncWait(ctx context.Context, count int) inSyncWait {
	timeout := ackTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(min(timeout, time.Until(deadline)/2), time.Millisecond) // 0 would wait forever
	}
	return inSyncWait{cmd: goredis.NewCmd(ctx, "wait", count, timeout.Milliseconds()), asked: count, timeout: timeout}
}

// waits reports whether the pipeline has a WAIT.
func (r *replication) waits() bool { return r.minimum != nil || r.inSync.cmd != nil }

// appendTo appends the commands that must end the pipeline.
func (r *replication) appendTo(cmds []goredis.Cmder) []goredis.Cmder {
	for _, cmd := range []*goredis.Cmd{r.minimum, r.inSync.cmd, r.stored, r.info} {
		if cmd != nil {
			cmds = append(cmds, cmd)
		}
	}
	return cmds
}

// review records what the pipeline has read about the server's replicas.
func (r *replication) review() {
	if r.info == nil {
		return
	}
	values, err := r.stored.Slice()
	text, infoErr := r.info.Text()
	if err != nil || len(values) != 1 || infoErr != nil && !commandUnavailable(infoErr) {
		return // the next pipeline tries again
	}
	stored, _ := values[0].(string)
	inSync := 0
	if runID, count, _ := strings.Cut(stored, " "); runID == r.node.server.runID {
		inSync, _ = strconv.Atoi(count) // the script has written a number
	}
	r.node.replicas.reviewed(inSync, countOnline(parseInfo(text)), time.Now())
}

// await returns when the in-sync replicas have the pipeline's writes. After an error, the outcome
// of the writes is uncertain.
//
// A write of a session does not wait for a replica that has fallen behind, because the pod would
// lose its session. The result is then false. A claim that depends on the session comes later in
// the replication stream, so a failover cannot lose only the session.
func (r *replication) await(ctx context.Context) (confirmed bool, err error) {
	if err := r.store.checkMinimum(r.minimum); err != nil {
		return false, err
	}
	if r.key == "" {
		return true, nil
	}
	confirmed, err = r.awaitInSync(ctx)
	if err != nil && !confirmed && !isSessionRequest(ctx) {
		return false, fmt.Errorf("wait for the replicas: %w", opaqueError{err})
	}
	return confirmed, nil
}

// awaitInSync follows the verdicts of the node's replica set. An error can follow the confirmation.
func (r *replication) awaitInSync(ctx context.Context) (confirmed bool, err error) {
	wait := r.inSync
	for {
		acked, err := r.acknowledged(wait.cmd)
		if err != nil {
			return confirmed, err
		}
		next := r.node.replicas.judge(waitResult{asked: wait.asked, acked: acked, hurried: wait.timeout < ackTimeout/2}, time.Now())
		confirmed = confirmed || next.confirmed
		if !next.store && !next.trial && (confirmed || isSessionRequest(ctx)) {
			return confirmed, nil
		}
		if wait, err = r.waitAgain(ctx, next); err != nil {
			return confirmed, err
		}
	}
}

// acknowledged returns the result of wait, which may be nil. If the server denies the command, work
// continues without it, and [Store.Check] reports that.
func (r *replication) acknowledged(wait *goredis.Cmd) (int, error) {
	if wait == nil {
		return 0, nil
	}
	acked, err := wait.Int()
	if waitUnavailable(err) {
		r.node.replicas.waitDenied(time.Now())
		return 0, nil
	}
	return acked, err
}

// waitAgain makes another write, and waits for the replicas that the verdict asks for.
func (r *replication) waitAgain(ctx context.Context, next verdict) (inSyncWait, error) {
	count := ""
	if next.store {
		count = strconv.Itoa(next.ask)
	}
	write := goredis.NewCmd(ctx, "eval", replicasScript, 1, r.key, r.node.server.runID, count)
	wait := newInSyncWait(ctx, next.ask)
	if err := r.store.pipeTo(ctx, r.node, []goredis.Cmder{write, wait.cmd}); err != nil {
		return inSyncWait{}, err
	}
	inSync, err := write.Int()
	if err != nil {
		return inSyncWait{}, err
	}
	r.node.replicas.stored(inSync)
	return wait, nil
}

// waitUnavailable reports whether an ACL denies WAIT, or the server does not have the command.
func waitUnavailable(err error) bool {
	return errorCode(err) == "NOPERM" || goredis.HasErrorPrefix(err, "unknown command")
}

// An opaqueError hides the Redis error reply that it wraps. It is used for errors from WAIT, which
// must not be mistaken for a rejection of the preceding write. The outcome of that write is
// uncertain.
type opaqueError struct{ error }
