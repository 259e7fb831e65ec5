package etcd

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// maxReplacedEpochs limits the length of epoch.Replaced. A client whose epoch has dropped off that
// list is rejected until it is restarted.
const maxReplacedEpochs = 16

// Adopt implements [core.Adopter]. It accepts the store's current data as valid and starts a new
// epoch.
//
// A client can write in the new epoch without restarting if any of the following is true:
//   - The client called Adopt.
//   - The store rejected the client's writes after a rollback.
//   - The client was using the previous epoch.
//   - The client was using an older epoch that the previous epoch replaced.
func (s *Store) Adopt(ctx context.Context) (string, error) {
	for range maxAttempts {
		id, err := s.adopt(ctx)
		if err != nil || id != "" {
			return id, err
		}
	}
	return "", fmt.Errorf("%w: cannot start a new epoch because other clients are trying to start one at the same time", core.ErrConflict)
}

// adopt makes one attempt to write a new epoch. It returns "" if another client changed the epoch
// first. The caller must then retry, so that it replaces that client's epoch.
func (s *Store) adopt(ctx context.Context) (string, error) {
	kv, _, err := s.readEpoch(ctx)
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	refused, _, err := s.refusedEpochs(ctx)
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	g, _ := s.tracker.guard()
	e := epoch{ID: table.NewEpoch(), Replaced: replacedEpochs(g.id, kv, refused...)}
	text, err := e.text()
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	resp, err := s.writeEpoch(ctx, e, kv)
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	if !resp.GetSucceeded() {
		return "", nil
	}
	s.tracker.mu.Lock()
	defer s.tracker.mu.Unlock()
	s.tracker.reset(e, text, resp.GetHeader())
	return e.ID, nil
}

// replacedEpochs returns the IDs that a new epoch replaces: the client's epoch, the stored epoch in
// kv, the epochs of refused clients, and the stored epoch's predecessors. A corrupt stored epoch is
// ignored.
func replacedEpochs(known string, kv *mvccpb.KeyValue, refused ...string) []string {
	e, err := parseEpoch(kv)
	if err != nil {
		e = epoch{}
	}
	var all []string
	for _, id := range slices.Concat([]string{known, e.ID}, refused, e.Replaced) {
		if id != "" && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return all[:min(len(all), maxReplacedEpochs)]
}

// readEpoch returns the epoch key, or nil if it does not exist. It returns [core.ErrFormat] if the
// store has an unsupported format version.
func (s *Store) readEpoch(ctx context.Context) (*mvccpb.KeyValue, *pb.ResponseHeader, error) {
	answers, h, err := s.readOps(ctx, []*pb.RequestOp{getOp(s.keys.epoch()), getOp(s.keys.format())})
	if err != nil {
		return nil, nil, err
	}
	if v := kvOf(answers[1]); v != nil && string(v.GetValue()) != strconv.Itoa(format) {
		return nil, nil, fmt.Errorf("the key %s says that the store has format %q, but this version of belfry supports format %d: %w", s.keys.format(), v.GetValue(), format, core.ErrFormat)
	}
	return kvOf(answers[0]), h, nil
}

// writeEpoch writes e if the epoch key has not changed since it was read as was. If was is nil, the
// key must not exist.
func (s *Store) writeEpoch(ctx context.Context, e epoch, was *mvccpb.KeyValue) (*pb.TxnResponse, error) {
	text, err := e.text()
	if err != nil {
		return nil, err
	}
	req := &pb.TxnRequest{
		Compare: []*pb.Compare{atVersion(s.keys.epoch(), was.GetModRevision())},
		Success: []*pb.RequestOp{
			putOp(s.keys.epoch(), []byte(text)), putOp(s.keys.format(), []byte(strconv.Itoa(format))),
		},
	}
	return s.writeTxn(ctx, req)
}
