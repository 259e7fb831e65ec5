package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A Lock is a named distributed lock held by this pod. Its methods are safe for concurrent use.
type Lock struct {
	s     *Scheduler
	name  string
	claim string
	token uint64
	ctx   context.Context //nolint:containedctx // the context represents the lock's validity
}

// Token returns the lock's fencing token, which is greater than the token of every previous holder.
func (l *Lock) Token() uint64 { return l.token }

// Context returns a context that is cancelled with the cause [ErrSessionLost] when the pod loses
// its session. After that, another pod may acquire the lock.
func (l *Lock) Context() context.Context { return l.ctx }

// lockState is the state stored in a lock's record.
type lockState struct {
	Format int    `json:"f"`
	Claim  string `json:"id,omitempty"` // claim ID of the holder; empty if the lock is free
	Pod    string `json:"pod,omitempty"`
	Token  uint64 `json:"t"`
	Since  micros `json:"at,omitempty"` // when the lock was acquired, or when it arrived from another store

	// During a migration, the lock is in one of the two stores at a time (R33).
	Away  micros `json:"away,omitempty"`  // ID of the move that took the lock to the other store
	Turn  uint64 `json:"turn,omitempty"`  // increases with each handover
	Yield micros `json:"yield,omitempty"` // the other store wants the lock, so nobody acquires it before this time
}

// away reports whether the lock may be held through another store.
func (ls *lockState) away(mv *move) bool {
	return (ls.Away > mv.id() || mv.twoFleets() && (ls.Away != 0 || ls.Format == 0)) && !breakLockMove
}

func decodeLock(b []byte) (lockState, error) {
	var ls lockState
	if err := json.Unmarshal(b, &ls); err != nil {
		return lockState{}, fmt.Errorf("decode lock: %w", err)
	}
	if ls.Format > formatVersion {
		return lockState{}, fmt.Errorf("decode lock: %w", ErrFormat)
	}
	return ls, nil
}

// lockPoll is the interval at which Lock retries a lock that is already held.
const lockPoll = 200 * time.Millisecond

// Lock acquires the named distributed lock for this pod. It blocks until the lock is free or ctx is
// done. A lock becomes free when its holder unlocks it, or when the holder's pod is declared dead.
// The calling pod must be running and have an open session.
//
// The name can be at most 200 characters long. It may contain ASCII letters, digits, ".", "_", "/",
// ":", "@" and "-". Lock returns [ErrInvalid] if the name is invalid.
func (s *Scheduler) Lock(ctx context.Context, name string) (*Lock, error) {
	for range backoff(ctx, lockPoll, lockPoll) {
		l, err := s.TryLock(ctx, name)
		if !errors.Is(err, ErrLocked) {
			return l, err
		}
	}
	return nil, fmt.Errorf("lock %q: %w", name, context.Cause(ctx))
}

// TryLock is like [Scheduler.Lock], but returns [ErrLocked] instead of waiting if the lock is
// already held.
func (s *Scheduler) TryLock(ctx context.Context, name string) (*Lock, error) {
	var c validator
	if c.name("name", name, maxID); len(c) > 0 {
		return nil, fmt.Errorf("lock %q: %w", name, errors.Join(c...))
	}
	p := s.pod.Load()
	if p == nil {
		return nil, fmt.Errorf("lock %q: %w", name, errNotRunning)
	}
	session, tenure, err := p.validSession()
	if err != nil {
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	l := &Lock{s: s, name: name, claim: session + "." + newID(), ctx: tenure}
	s.trackLock(l.claim)
	if err := l.take(ctx, p); err != nil {
		s.untrackLock(l.claim)
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	return l, nil
}

// take records l as the holder in the lock's record. If the other store of a migration has the lock,
// take asks the migration for it and waits briefly.
func (l *Lock) take(ctx context.Context, p *pod) error {
	deadline := l.s.clock.now().mono + lockHandoverWait
	for range backoff(ctx, lockHandoverPoll, lockHandoverPoll) {
		elsewhere := false
		err := l.update(ctx, func(ls *lockState, rec *Record, mv *move) (*Op, error) {
			now := l.s.clock.now()
			yielding := ls.Claim == "" && now.store < ls.Yield
			elsewhere = ls.Claim != l.claim && (ls.away(mv) || yielding)
			switch {
			case !elsewhere:
				return l.acquire(ls, p, now.store)
			case mv.gone():
				return nil, mv.errMigrated()
			case now.mono > deadline:
				return nil, fmt.Errorf("%w by the other backend of a migration", ErrLocked)
			case !ls.away(mv) || !rec.Due.IsZero(): // the lock is about to leave, or was already requested
				return noWrite()
			}
			ls.Format = formatVersion
			ls.Away = max(ls.Away, mv.id())
			return &Op{New: Record{State: marshalPlain(ls), Queue: incomingQueue, Due: now.store.time()}}, nil
		})
		if err != nil || !elsewhere {
			return err
		}
	}
	return context.Cause(ctx)
}

// acquire returns the operation that makes l the holder of a lock in this store, and sets l's token.
func (l *Lock) acquire(ls *lockState, p *pod, now micros) (*Op, error) {
	if ls.Claim == l.claim { // an earlier write succeeded, although resending it was rejected
		l.token = ls.Token
		return noWrite()
	}
	hasHolder := ls.Claim != "" && !l.s.orphaned(ls.Claim, claimOwner(l.claim))
	if hasHolder && p.liveness(claimOwner(ls.Claim)) != dead {
		return nil, ErrLocked
	}
	l.token = max(ls.Token+1, uint64(now)) //nolint:gosec // positive
	held := lockState{Format: formatVersion, Claim: l.claim, Pod: l.s.opts.Name, Token: l.token, Since: now, Turn: ls.Turn}
	return &Op{New: Record{State: marshalPlain(&held)}, Announce: true}, nil
}

// update changes the lock's record. The state is zero if the record does not exist.
func (l *Lock) update(ctx context.Context, change func(*lockState, *Record, *move) (*Op, error)) error {
	return l.s.calls.update(ctx, update{
		keys:   []string{lockPrefix + l.name},
		guard:  sharedByFleets,
		server: l.s.server,
		change: func(_ int, rec *Record, mv *move) (*Op, error) {
			if rec.Version == 0 {
				return change(&lockState{}, rec, mv)
			}
			ls, err := decodeLock(rec.State)
			if err != nil {
				return nil, err
			}
			return change(&ls, rec, mv)
		},
	})
}

const (
	lockHandoverWait = 2 * time.Second // how long TryLock waits for a lock that is in another store
	lockHandoverPoll = 25 * time.Millisecond
)

// trackLock records that this pod holds or is acquiring the lock with the given claim ID.
func (s *Scheduler) trackLock(claim string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.locks == nil {
		s.locks = map[string]bool{}
	}
	s.locks[claim] = true
}

// untrackLock removes a claim ID recorded by trackLock.
func (s *Scheduler) untrackLock(claim string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.locks, claim)
}

// orphaned reports whether a claim belongs to this pod's session but has no holder in this process.
// This happens when the response to acquiring the lock was lost and the caller gave up.
func (s *Scheduler) orphaned(claim, session string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return claimOwner(claim) == session && !s.locks[claim]
}

// Unlock releases the lock. It returns [ErrFenced] if another holder has acquired the lock in the
// meantime.
func (l *Lock) Unlock(ctx context.Context) error {
	err := l.update(ctx, func(ls *lockState, _ *Record, _ *move) (*Op, error) {
		switch {
		case ls.Claim == "" && ls.Token == l.token: // already released
			return noWrite()
		case ls.Claim != l.claim:
			return nil, ErrFenced
		}
		ls.Claim = ""
		ls.Pod = ""
		ls.Since = 0
		return &Op{New: Record{State: marshalPlain(ls)}, Announce: true}, nil
	})
	if err != nil {
		return fmt.Errorf("unlock %q: %w", l.name, err)
	}
	l.s.untrackLock(l.claim)
	return nil
}

// server returns the name of the store server that the pod is using. It returns "" if the pod is
// not running or the server is unknown.
func (s *Scheduler) server() string {
	if p := s.pod.Load(); p != nil {
		return p.storeServer()
	}
	return ""
}

// Locks returns the locks that are currently held, sorted by name. A lock whose holder is dead
// counts as free and is omitted.
func (s *Scheduler) Locks(ctx context.Context) ([]LockInfo, error) {
	liveness, err := s.liveness(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the sessions to find the lock holders: %w", err)
	}
	var locks []LockInfo
	for recs, err := range listPages(ctx, s.store.List, ListQuery{Prefix: lockPrefix, Limit: listPage}) {
		if err != nil {
			return nil, fmt.Errorf("cannot list the locks: %w", err)
		}
		for i := range recs {
			ls, err := decodeLock(recs[i].State)
			if err != nil {
				return nil, fmt.Errorf("cannot read lock record %s: %w", recs[i].Key, err)
			}
			if ls.Claim == "" || liveness(claimOwner(ls.Claim)) == dead || !accessOf(ctx).allowsName(RoleViewer, strings.TrimPrefix(recs[i].Key, lockPrefix)) {
				continue
			}
			locks = append(locks, LockInfo{
				Name: strings.TrimPrefix(recs[i].Key, lockPrefix), Pod: ls.Pod, Session: claimOwner(ls.Claim), Token: ls.Token, Since: ls.Since.time(),
			})
		}
	}
	return locks, nil
}
