package raft

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A quorumWait limits how long the requests of one member or client are retried without a leader.
type quorumWait struct {
	lastExpiry atomic.Pointer[time.Time]
}

// quorumTimeout is long enough to notice a frozen leader, and for several rounds of an election.
func (s *Settings) quorumTimeout() time.Duration { return max(2*s.Timeout, 10*s.Election) }

// check returns an error if a request that began at the given time, and whose latest attempt has failed
// with cause, must not be tried again. For one election timeout after a request has waited in vain, others
// get only one attempt, so that requests which were queued behind it do not each wait in turn.
func (w *quorumWait) check(s *Settings, began time.Time, cause error) error {
	now, last := time.Now(), w.lastExpiry.Load()
	switch {
	case now.Sub(began) >= s.quorumTimeout():
		w.lastExpiry.Store(&now)
	case last == nil || now.Sub(*last) >= s.Election:
		return nil
	}
	return &noQuorumError{waited: s.quorumTimeout(), cause: cause}
}

// A noQuorumError is also a timeout, which determines exit codes and HTTP statuses.
type noQuorumError struct {
	waited time.Duration
	cause  error
}

func (e *noQuorumError) Error() string {
	problem := fmt.Sprintf("no quorum of the Raft cluster was reachable for %v", e.waited)
	if errors.Is(e.cause, core.ErrRefused) { // the cause has its own remedy
		return fmt.Sprintf("%s: %v", problem, e.cause)
	}
	return fmt.Sprintf("%s (%v); start the missing voters, or repair the network", problem, e.cause)
}

func (e *noQuorumError) Unwrap() []error {
	return []error{core.ErrNoQuorum, context.DeadlineExceeded, e.cause}
}
