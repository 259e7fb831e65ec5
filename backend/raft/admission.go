package raft

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
)

// isUserWork reports whether package core stores a job or task under key. The jobs that deliver
// notifications do not count, because a full store must not silence the alerts.
func isUserWork(key string) bool {
	return strings.HasPrefix(key, "job/") && !strings.HasPrefix(key, "job/belfry:notify")
}

// An admission is the leader's decision about a batch.
type admission struct {
	body    []byte         // the batch to propose
	bytes   int64          // the amount that was added to memoryQuota.pending
	refused map[int]uint64 // the versions that the refused operations expected, by position in the batch
}

// proposeWithinQuota is like propose, but gives the result [core.ErrFull] to the operations for which
// there is no room. They never reach the log, so members need not agree on the quota or know of it.
func (n *node) proposeWithinQuota(ctx context.Context, k codec.Kind, body []byte) (*codec.ApplyResult, error) {
	if k != codec.KindBatch {
		return n.propose(ctx, k, body)
	}
	quota := n.quota.cluster.Load()
	admitted, err := n.admit(body, quota)
	if err != nil {
		return nil, err
	}
	defer n.quota.pending.Add(-admitted.bytes)
	a, err := n.propose(ctx, k, admitted.body)
	if err != nil || a.Err != nil {
		return a, err
	}
	a.Overfull = n.fsm.Size() >= quota+reserveOf(quota)
	if len(admitted.refused) == 0 {
		return a, nil
	}

	full := fmt.Errorf("%w: the data has reached the quota of %s; %s", core.ErrFull, mebibytes(quota), remedyFull)
	for i, expected := range admitted.refused {
		if r := &a.Results[i]; errors.Is(r.Err, core.ErrConflict) && r.Current.Version == expected {
			*r = core.Result{Err: full}
		}
	}
	return a, nil
}

// admit reserves room for a batch, and replaces the operations that do not fit with probes.
func (n *node) admit(body []byte, quota int64) (admission, error) {
	n.quota.admitting.Lock()
	defer n.quota.admitting.Unlock()
	free := quota - n.quota.pending.Load() // read first, so that a batch that is applied meanwhile is not missed
	free -= n.fsm.Size()
	if size := int64(codec.DecompressedLen(body)); size <= free {
		n.quota.pending.Add(size)
		return admission{body: body, bytes: size}, nil
	}

	known, ops, err := codec.DecodeCompressedBatch(body)
	if err != nil {
		return admission{}, err
	}
	a := admission{body: body, refused: map[int]uint64{}}
	for i := range ops {
		op := &ops[i]
		storedSpec := n.fsm.SpecLen(op.Old.Key)
		room := free - a.bytes
		if newWork := isUserWork(op.Old.Key) && table.GrowsSpec(op, storedSpec); !newWork {
			room += reserveOf(quota)
		}
		switch {
		case !table.Grows(op, storedSpec):
		case room > 0:
			a.bytes += int64(codec.OpSize(op))
		default:
			a.refused[i] = op.Old.Version
			*op = probeFor(op)
		}
	}
	if len(a.refused) > 0 {
		a.body = codec.CompressBatch(known, ops)
	}
	n.quota.pending.Add(a.bytes)
	return a, nil
}

// probeFor returns a small operation that always conflicts, and so reveals the record as op would
// have found it. If op would have conflicted too, its client needs that result instead of ErrFull,
// because op may be the resend of a write that has succeeded.
func probeFor(op *core.Op) core.Op {
	return core.Op{
		Old: core.Record{Key: op.Old.Key, Stripe: op.Old.Stripe, Version: math.MaxUint64},
		New: core.Record{Spec: op.New.Spec[:min(1, len(op.New.Spec))]}, // a conflict includes the spec if the operation has one
	}
}
