package raft

import (
	"context"
	"errors"
	"testing"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
)

// A stoppingLeader loses the response to the first write, and answers the others.
type stoppingLeader struct {
	storeBackend

	writes int
}

func (l *stoppingLeader) write(context.Context, codec.Kind, []byte) (*codec.ApplyResult, error) {
	l.writes++
	if l.writes == 1 {
		return nil, core.ErrUncertain
	}
	return &codec.ApplyResult{Server: "cluster"}, nil
}

func TestOnlyAnEmptyBatchIsResent(t *testing.T) {
	t.Parallel()
	s := &Store{impl: &stoppingLeader{}}
	if a, err := s.send(t.Context(), nil); err != nil || a.Server != "cluster" {
		t.Errorf("an empty batch returned %+v, %v", a, err)
	}

	leader := &stoppingLeader{}
	s = &Store{impl: leader}
	a, err := s.send(t.Context(), []core.Op{{Old: core.Record{Key: "a"}}})
	if err != nil || leader.writes != 1 || !errors.Is(a.Results[0].Err, core.ErrUncertain) {
		t.Errorf("a batch with an operation was sent %d times, and returned %+v, %v", leader.writes, a, err)
	}
}
