package redis

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// An epochState is the epoch and commit number that a client last saw for one partition.
type epochState struct {
	id     string // epoch ID; empty if not yet known
	commit uint64 // highest commit number acknowledged to this client
	runID  string // run_id of the server that acknowledged it; empty if not recorded

	contact contact
}

// runIDFor returns the run_id that a request to the server to should give as the source of
// m.commit. If either run_id is unknown, the two servers cannot be distinguished and are treated as
// the same server.
func (m epochState) runIDFor(to server) string {
	if m.runID == "" || m.runID == unidentified || to.runID == unidentified {
		return to.runID
	}
	return m.runID
}

// epochStates holds the epochState of every partition.
type epochStates struct {
	byPartition []epochState
	name        string // value reported as Applied.Epoch
}

// updateName recomputes name after an epoch ID has changed. Normally all partitions share one ID,
// which is used as the name. The IDs differ only if two clients initialized the store concurrently
// or a partition was emptied. The name is then a digest of all IDs.
func (m *epochStates) updateName() {
	sum, same := sha256.New(), true
	for _, k := range m.byPartition {
		_, _ = io.WriteString(sum, k.id+" ") // writing to a hash never fails
		same = same && k.id == m.byPartition[0].id
	}
	if m.name = m.byPartition[0].id; !same {
		m.name = "several-" + hex.EncodeToString(sum.Sum(nil)[:8])
	}
}

// knownEpoch returns the epoch state that the client last saw for a partition.
func (s *Store) knownEpoch(partition int) epochState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known.byPartition[partition]
}

// epoch returns the name of the store's current epoch.
func (s *Store) epoch() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known.name
}

// allEpochsKnown reports whether the client knows the epoch of every partition.
func (s *Store) allEpochsKnown() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.known.byPartition, func(m epochState) bool { return m.id == "" })
}

// needsFirstEpoch reports whether the responses to calls show a store whose first epoch has yet to
// be written or confirmed. Clients commit only under a confirmed epoch, so any commit proves the
// confirmation.
func (s *Store) needsFirstEpoch(calls []*call) bool {
	if slices.ContainsFunc(calls, (*call).uninitialized) {
		return true
	}
	mayBeInUse := func(c *call) bool {
		return c.purpose != purposeRead || c.err != nil || c.known.id != "" || c.reply.epoch.commit > 0
	}
	return !slices.ContainsFunc(calls, mayBeInUse) && s.confirmsFirstEpoch()
}

// observeEpoch records the epoch state in the response to c, keeping the highest commit number. A
// response to a request from before an adoption is ignored.
//
// If the server has replicas, only a confirmed commit number counts. Any other may include writes
// that were never acknowledged, whose loss in a failover is not a rollback.
func (s *Store) observeEpoch(c *call) {
	got := c.reply.epoch
	if !c.durable {
		got.commit = 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch k := &s.known.byPartition[c.partition]; k.id {
	case got.id:
		if got.commit >= k.commit {
			k.commit, k.runID = got.commit, got.runID
		}
		k.contact.record(k.commit, c.reply.now, time.Now())
	case c.known.id:
		*k = got
		k.contact.record(k.commit, c.reply.now, time.Now())
		s.known.updateName()
	}
}

// epochError returns the error for a call that the script rejected because of its epoch. If the
// partition has been adopted, the client switches to the new epoch. The call still fails, because
// it was computed from data of the old epoch.
func (s *Store) epochError(c *call) error {
	known, r := c.known, c.reply
	where := "the store"
	if s.layout.cluster {
		where = "shard " + tagName(c.partition)
	}
	e := &rollbackError{partition: c.partition, known: known, found: r.epoch}
	switch {
	case r.adopted:
		s.observeEpoch(c)
		return fmt.Errorf("%w: the store's new epoch, %s, has replaced epoch %s", core.ErrEpoch, r.epoch.id, known.id)
	case r.epoch.id == "":
		e.problem = fmt.Sprintf("%s is empty, but it had epoch %s before", where, known.id)
	case r.epoch.id != known.id:
		e.problem = fmt.Sprintf("%s has epoch %s, but it had epoch %s before", where, r.epoch.id, known.id)
	default:
		e.problem = fmt.Sprintf("%s has gone back from commit %d to %d", where, known.commit, r.epoch.commit)
	}
	return e
}

// epochCheckInterval is how often a client that is writing to a cluster checks the epochs of all
// partitions.
const epochCheckInterval = time.Second

// An epochCheck is the state of the periodic check of all partitions. In a cluster, a single node
// can be emptied or rolled back. A client must detect that even if it only writes to the other
// nodes.
type epochCheck struct {
	lastCheck time.Time // time of the last check; all fields are guarded by Store.mu
	failing   bool      // a partition has rejected this client, and no full check has passed since
	pending   error     // error from a background check that no caller has received yet
}

// checkEpochs returns an error if any partition has rejected this client's epoch, even one that the
// current batch does not touch. While the client is writing, it asks the caller once a second to start
// a background check of all partitions. After a rejection, it checks them before every write. With a
// single partition it does nothing, because each write checks the epoch itself.
func (s *Store) checkEpochs(ctx context.Context, change bool) (startCheck bool, err error) {
	if s.layout.partitions() == 1 {
		return false, nil
	}
	s.mu.Lock()
	pending, failing, due := s.epochCheck.pending, s.epochCheck.failing, time.Since(s.epochCheck.lastCheck) >= epochCheckInterval
	s.epochCheck.pending = nil
	if due {
		s.epochCheck.lastCheck = time.Now()
	}
	s.mu.Unlock()
	switch {
	case pending != nil:
		return false, pending
	case change && failing:
		_, err := s.apply(ctx, nil)
		return false, err
	}
	return change && due, nil
}

// checkEpochsInBackground checks all partitions and saves any epoch error for the next caller.
// Otherwise the client could switch to a new epoch without a caller noticing.
func (s *Store) checkEpochsInBackground(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.settings.Timeout)
	defer cancel()
	if _, err := s.apply(ctx, nil); errors.Is(err, core.ErrEpoch) { // other errors do not indicate data loss
		s.mu.Lock()
		defer s.mu.Unlock()
		s.epochCheck.pending = err
	}
}

// refreshEpochs checks all partitions after one has rejected a write. If the store has been
// adopted, this switches the client to the new epoch in all partitions at once.
func (s *Store) refreshEpochs(ctx context.Context) {
	if s.layout.partitions() > 1 {
		_, _ = s.apply(ctx, nil) // the caller already has an error to return
	}
}

// recordEpochCheck marks the check as failing if err is an epoch error. It clears the mark when all
// partitions have responded without an error.
func (s *Store) recordEpochCheck(all bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case errors.Is(err, core.ErrEpoch):
		s.epochCheck.failing = true
	case all && err == nil:
		s.epochCheck.failing = false
	}
}
