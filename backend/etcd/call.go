package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/belfry-io/belfry/core"
)

// begin registers a call for Close to wait for. It returns [core.ErrClosed] if the store is already
// closed.
func (s *Store) begin() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return core.ErrClosed
	}
	s.calls.Add(1)
	return nil
}

// read calls fn with the client of the current member, and retries on the other members if there is
// no response. Because of these retries, fn must be read-only or idempotent.
func (s *Store) read(ctx context.Context, fn func(context.Context, *clientv3.Client) error) error {
	_, err := s.call(ctx, fn, attempt.unanswered)
	return err
}

// change calls fn to perform a write at most once. It tries another member only if the request was
// never sent, or if the member rejected it without applying it. If the write may have been applied,
// the error wraps [core.ErrUncertain].
func (s *Store) change(ctx context.Context, fn func(context.Context, *clientv3.Client) error) error {
	last, err := s.call(ctx, fn, attempt.unsent)
	if err != nil && last.uncertain {
		return fmt.Errorf("%w: %w", core.ErrUncertain, err)
	}
	return err
}

// An attempt is the result of calling a function with one member's client.
type attempt struct {
	err       error // nil on success
	class     errorClass
	answered  bool // at least one request succeeded
	uncertain bool // at least one request has an unknown outcome
}

// unanswered reports whether the attempt failed in a way that another member might not.
func (a attempt) unanswered() bool {
	return a.err != nil && (a.class == classUncertain || a.class == classTryOtherMember)
}

// unsent reports whether the attempt is unanswered and definitely changed nothing.
func (a attempt) unsent() bool { return a.unanswered() && !a.answered && !a.uncertain }

// call runs fn on each member in turn, starting with the current member, until again returns false.
// It returns the last attempt. While the cluster has no leader, call keeps cycling through the
// members for up to the store's timeout, which is longer than most elections.
func (s *Store) call(ctx context.Context, fn func(context.Context, *clientv3.Client) error, again func(attempt) bool) (last attempt, err error) {
	if err := ctx.Err(); err != nil {
		return last, err
	}
	if err := s.begin(); err != nil {
		return last, err
	}
	defer s.calls.Done()
	for deadline := time.Now().Add(s.settings.Timeout); ; {
		var failed failures
		election := false
		for _, m := range s.memberOrder() {
			last = s.attempt(ctx, m, fn)
			if !again(last) {
				return last, last.err
			}
			if ended := s.ended(ctx); ended != nil {
				return last, withCause(ended, last.err)
			}
			election = election || last.class == classTryOtherMember
			failed = append(failed, last.err)
		}
		if !election || time.Now().After(deadline) {
			return last, failed.join()
		}
		if ended := s.pause(ctx); ended != nil {
			return last, withCause(ended, failed.join())
		}
	}
}

// attempt calls fn with the client of m, limited by the store's timeout. If m does not respond, the
// store switches to the next member.
func (s *Store) attempt(ctx context.Context, m *member, fn func(context.Context, *clientv3.Client) error) attempt {
	kind := connKindOf(ctx)
	c, err := m.client(kind)
	if err != nil {
		return attempt{err: err, class: classRefused}
	}
	note := &sendStatus{}
	callCtx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), s.settings.Timeout)
	defer cancel()
	err = fn(context.WithValue(callCtx, sendStatusKey{}, note), c)
	if err == nil {
		m.missed[kind].Store(0)
		return attempt{}
	}
	a := attempt{err: err, class: classify(err).class, answered: note.answered.Load(), uncertain: note.uncertain.Load()}
	if a.class == classNotEtcd {
		return a
	}
	ended := s.ended(ctx)
	s.updateHealth(m, kind, a, ended)
	reason := s.explainAttempt(callCtx, m, a)
	if ended != nil && a.unanswered() {
		reason = ended
	}
	a.err = fmt.Errorf("etcd at %s: %w", m.addr, reason)
	return a
}

// updateHealth switches to the next member if m did not respond. If the caller's context ended
// before the store's timeout, it switches only after two such calls in a row.
func (s *Store) updateHealth(m *member, kind connKind, a attempt, ended error) {
	switch {
	case !a.unanswered(), errors.Is(a.err, rpctypes.ErrNoSpace): // the outcome is uncertain, but the member did respond
		m.missed[kind].Store(0)
	case ended == nil:
		s.switchMember(m)
	case !errors.Is(ended, core.ErrClosed) && m.missed[kind].Add(1) > 1:
		s.switchMember(m)
	}
}

// explainAttempt returns a more descriptive error for a failed attempt, such as the underlying dial
// error.
func (s *Store) explainAttempt(callCtx context.Context, m *member, a attempt) error {
	late := callCtx.Err() != nil || status.Code(a.err) == codes.DeadlineExceeded
	switch {
	case a.class != classUncertain:
		return s.settings.explain(a.err)
	case a.unsent() && m.lastDialError() != nil:
		return s.settings.explainDialError(m.lastDialError())
	case a.unsent() && late:
		return fmt.Errorf("could not connect within %v", s.settings.Timeout)
	case a.unsent():
		return s.settings.explainDialError(a.err)
	case late: // the store's timeout expired, so do not report the caller's context error
		return fmt.Errorf("%w within %v", errNoAnswer, s.settings.Timeout)
	}
	return s.settings.explain(a.err)
}

// errNoAnswer reports that a request was sent to a member but no response arrived.
var errNoAnswer = errors.New("no response")

// withCause wraps err with ended, the reason the call was interrupted, unless err already includes
// it.
func withCause(ended, err error) error {
	if errors.Is(err, ended) {
		return err
	}
	return fmt.Errorf("%w: %w", ended, err)
}
