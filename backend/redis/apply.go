package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// maxRedirects is the maximum number of times Apply sends a round of calls when the data has moved
// to another server.
const maxRedirects = 3

// A batch holds the state of an Apply call in progress.
type batch struct {
	remote.Batch

	answered       bool   // at least one call has received a response
	mayHaveWritten bool   // a request that may have changed data has been sent
	server         string // name of the view that responded first
	needsInit      bool   // the store is new and needs its first epoch
	firstCommit    bool   // the batch is the first write to a new store
	outOfMemory    bool   // the server has reported that it is out of memory
	resend         []int  // operations to send again because this round corrected their header
}

// Apply implements [core.Store] using a Lua script. In a cluster, Apply runs the script once per
// shard and contacts the nodes concurrently. A batch larger than about 4 MiB takes several round
// trips.
//
// In a cluster, the time in [storetype.Applied.Now] always comes from the same node, so that all clients
// use the same clock.
func (s *Store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if err := table.CheckBatch(ops); err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	due, err := s.checkEpochs(ctx, len(ops) > 0)
	if err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	a, err := s.apply(ctx, ops)
	if due && s.begin() == nil { // a check during the write could report an adoption a second time
		go func() {
			defer s.calls.Done()
			s.checkEpochsInBackground(ctx)
		}()
	}
	if err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	return a, nil
}

// apply is like Apply, but assumes that ops has been validated and contains each key at most once.
func (s *Store) apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	b := &batch{Batch: remote.NewBatch(ops)}
	for first := true; first || len(b.Left) > 0; first = false {
		err := s.applyRound(ctx, b)
		b.Left, b.resend = append(b.Left, b.resend...), nil
		if errors.Is(err, core.ErrEpoch) && len(ops) > 0 {
			s.refreshEpochs(ctx)
		}
		switch {
		case err == nil:
		case !b.mayHaveWritten:
			return core.Applied{}, err
		case ctx.Err() != nil: // the caller cannot know which operations were sent before the cancellation
			b.markUncertain(b.Left, err)
			b.Left = nil
		default:
			b.RefuseLeft(err)
		}
	}
	if b.firstCommit && !s.layout.cluster {
		s.startGroupIndex(ctx)
	}
	return b.Applied, nil
}

// applyRound sends one round of calls and records the results. If it returns an error, none of the
// remaining operations was applied, and none will be applied later.
func (s *Store) applyRound(ctx context.Context, b *batch) error {
	for try := 1; ; try++ {
		v := s.current()
		b.refuseMoved(v.name)
		if b.answered && len(b.Left) == 0 {
			return nil
		}
		round, later := splitBySize(b.Ops, b.Left)
		calls := s.newCalls(v, b, round)
		begin := time.Now()
		s.send(ctx, v, calls)
		if !b.needsInit && !storetype.IsReadOnly(ctx) && s.needsFirstEpoch(calls) {
			b.needsInit = true
			try--
			continue
		}
		unsent, failed := s.collectResults(b, v, calls)
		for _, c := range calls {
			if !c.abandoned {
				s.reuse(c.plan)
			}
		}
		if len(failed) == 0 || b.mayHaveWritten {
			s.recordResponse(b, v, calls, begin)
		}
		if len(failed) == 0 {
			b.Left = later
			return nil
		}
		b.Left = slices.Concat(unsent, later)
		if !b.outOfMemory && slices.ContainsFunc(failed, failure.outOfMemory) {
			b.outOfMemory = true
			try--
			continue
		}
		if refusal := firstEpochError(failed); refusal != nil {
			s.handleRollbacks(ctx, failed)
			return refusal
		}
		switch {
		case try < maxRedirects && ctx.Err() == nil && s.updateView(ctx, v, failed):
		case len(b.Left) == 0 && len(failed) < len(calls) && s.allEpochsKnown(): // an empty batch succeeds even if some nodes are unreachable
			s.recordResponse(b, v, calls, begin)
			return nil
		default:
			return failed[0].err
		}
	}
}

// collectResults records the results of calls in b. It returns the operations that were definitely
// not applied, and the errors of their calls.
func (s *Store) collectResults(b *batch, v *view, calls []*call) (unsent []int, failed []failure) {
	for _, c := range calls {
		switch {
		case c.err == nil && c.reply.refused:
			failed = append(failed, failure{c.node, s.epochError(c)})
		case c.err == nil:
			s.observeEpoch(c)
			b.mayHaveWritten = b.mayHaveWritten || len(c.plan.ops) > 0
			b.recordResults(c.plan, c.reply)
			continue
		case c.sent && len(c.plan.ops) > 0:
			b.mayHaveWritten = true
			b.markUncertain(c.plan.ops, v.wrapError(c.node, c.err))
			continue
		default:
			failed = append(failed, failure{c.node, v.wrapError(c.node, c.err)})
		}
		unsent = append(unsent, c.plan.ops...)
	}
	var err error
	if len(failed) > 0 {
		err = failed[0].err
		if r := firstEpochError(failed); r != nil {
			err = r
		}
	}
	s.recordEpochCheck(len(calls) == s.layout.partitions(), err)
	return unsent, failed
}

// recordResponse stores the server name, the epoch and the server time in the batch's result.
func (s *Store) recordResponse(b *batch, v *view, calls []*call, begin time.Time) {
	b.answered, b.server = true, v.name
	b.Applied.Server, b.Applied.Epoch = v.name, s.epoch()
	if now := s.clock.read(v, calls, begin); now != 0 {
		b.Applied.Now = table.Time(now)
	}
}

// refuseMoved fails the operations that were computed from the data of a server other than runID.
// It does nothing if runID is empty. That is safe, because nothing can be sent until the first
// connection has identified the server.
func (b *batch) refuseMoved(runID string) {
	if runID == "" {
		return
	}
	if b.server != "" && b.server != runID {
		b.RefuseLeft(core.ErrMoved) // all results of one Apply must come from the same server
		return
	}
	b.RefuseMoved(runID)
}

// markUncertain sets the result of the given operations to [core.ErrUncertain], because their
// response was lost. The cause may be a context error.
func (b *batch) markUncertain(positions []int, cause error) {
	for _, at := range positions {
		b.Refuse(at, fmt.Errorf("%w: %w", core.ErrUncertain, cause))
	}
}

// recordResults records the results of a call that received a response.
func (b *batch) recordResults(p *plan, r reply) {
	b.firstCommit = b.firstCommit || len(p.ops) > 0 && r.epoch.commit == 1
	for _, at := range p.ops {
		if !b.Ops[at].Delete {
			b.Applied.Results[at].Version = uint64(r.now)
		}
	}
	for i := 0; i+3 < len(r.results); i += 4 {
		n, _ := r.results[i].(int64)
		code, _ := r.results[i+1].(string)
		value, _ := r.results[i+2].(string)
		spec, _ := r.results[i+3].(string)
		if n < 1 || int(n) > len(p.ops) {
			b.markUncertain(p.ops, fmt.Errorf("the reply refers to operation %d, but only %d were sent", n, len(p.ops)))
			return
		}
		b.recordResult(p.ops[n-1], code, value, spec)
	}
}

// correctHeader queues an operation again if it has the stored version but another due time, stripe
// or queue, and reports whether it did. Only the version decides a conflict, but the script cannot
// update a due index that the call did not declare.
func (b *batch) correctHeader(at int, stored *core.Record) bool {
	old := &b.Ops[at].Old
	if stored.Version != old.Version || bytes.Equal(appendHead(nil, stored), appendHead(nil, old)) {
		return false
	}
	if len(b.resend) == 0 {
		b.Ops = slices.Clone(b.Ops) // the slice belongs to the caller
	}
	b.Ops[at].Old = *stored
	b.Applied.Results[at] = core.Result{}
	b.resend = append(b.resend, at)
	return true
}

// recordResult records the result that the script returned for one operation.
func (b *batch) recordResult(at int, code, value, spec string) {
	switch code {
	case "version":
		v, err := strconv.ParseUint(value, 10, 64)
		if err != nil {
			b.markUncertain([]int{at}, err)
			return
		}
		b.Applied.Results[at].Version = v
	case "conflict":
		cur := core.Record{Key: b.Ops[at].Old.Key}
		b.Refuse(at, core.ErrConflict)
		if value != "" {
			var err error
			if cur, err = parseRecord(cur.Key, value); err != nil {
				b.Refuse(at, err)
				return
			}
		}
		if b.correctHeader(at, &cur) {
			return
		}
		if spec != "" {
			cur.Spec = []byte(spec)
		}
		b.Applied.Results[at].Current = cur
	case "twice":
		b.Refuse(at, fmt.Errorf("%w: the key appears twice in the batch", core.ErrInvalid))
	case "error":
		b.Refuse(at, withAdvice(errors.New(value)))
	default:
		b.markUncertain([]int{at}, fmt.Errorf("unknown result code %q", code))
	}
}
