package core

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// SessionPrefix is the key prefix of the records in which a [RecordLocker] stores sessions. These
// records have stripe 0, no queue and no due time.
const SessionPrefix = keyspace.SessionPrefix // "session/"

const (
	sessionPage      = 1000             // session records read per page
	sessionRetention = 24 * time.Hour   // how long an ended session remains listed
	sessionRecovered = 10 * time.Minute // time after which the runs of an ended session have been recovered
	maxEndedSessions = 200              // maximum recovered sessions kept, because every pod reads them at every heartbeat
	sessionAttempts  = 64               // maximum writes per renewal; concurrent renewals conflict, but one succeeds in each round
)

// Records is the subset of [Store] that a [RecordLocker] requires.
type Records interface {
	Apply(ctx context.Context, ops []Op) (Applied, error)
	Get(ctx context.Context, q GetQuery) ([]Record, error)
	List(ctx context.Context, q ListQuery) ([]Record, error)
}

// A RecordLocker implements [Locker] for stores without native leases. It stores each session as a
// record. While a session is open, the record's version serves as the heartbeat number.
//
// To use a RecordLocker, embed it in your Store and set RecordLocker.Records to that Store. A
// wrapper that overrides a Store's Apply method needs its own RecordLocker. Without one, session
// writes bypass the wrapper's Apply method.
//
// The records of ended sessions expire according to the store's clock. If the store has no clock,
// those records never expire.
//
// A RecordLocker is safe for concurrent use and must not be copied after first use.
type RecordLocker struct {
	Records Records

	latest atomic.Int64 // latest store time seen, in microseconds; 0 if none has been seen
}

var _ Locker = (*RecordLocker)(nil)

// ChangeOf returns the [Change] that watchers receive after a write. The argument r is the record
// after the write. For a deletion, r.Version is 0.
//
// If r holds a session, ChangeOf returns an empty Change, as the [Store] contract requires. Every
// backend must use ChangeOf to build the values that its Watch method delivers.
func ChangeOf(r Record) Change {
	if strings.HasPrefix(r.Key, SessionPrefix) {
		return Change{}
	}
	return Change{Key: r.Key, Version: r.Version, Queue: r.Queue, Due: r.Due}
}

// OpenSession implements [Locker].
func (l *RecordLocker) OpenSession(ctx context.Context, s Session) (Session, error) {
	if err := ValidSession(s); err != nil {
		return Session{}, fmt.Errorf("open session %s: %w", s.ID, err)
	}
	opened, _, err := l.writeOpen(ctx, s, 0)
	switch {
	case errors.Is(err, ErrConflict):
		return Session{}, fmt.Errorf("open session %s: %w", s.ID, ErrExists)
	case err != nil:
		return Session{}, fmt.Errorf("open session %s: %w", s.ID, err)
	}
	return opened, nil
}

// writeOpen writes s as an open session if the stored heartbeat matches, and returns s with its new
// heartbeat. A heartbeat of 0 requires that the record does not exist, and announces the session. On
// ErrConflict, writeOpen also returns the current record.
func (l *RecordLocker) writeOpen(ctx context.Context, s Session, heartbeat uint64) (Session, Record, error) {
	op, err := sessionOp(s, sessionHeader{Pod: s.Pod, TTL: s.TTL.String()}, heartbeat)
	if err != nil {
		return Session{}, Record{}, err
	}
	op.Announce = heartbeat == 0
	res, now, err := l.apply(ctx, op)
	if err != nil {
		return Session{}, res.Current, err
	}
	s.Beat = res.Version
	s.Ended = false
	s.Now = now
	return s, Record{}, nil
}

// RenewSession implements [Locker].
//
// If the write conflicts while the session is open, an earlier renewal succeeded but its response
// was lost. RenewSession writes a new heartbeat anyway, because the caller expects the session to
// last a full TTL from this call. The TTL from the earlier renewal may have almost run out.
func (l *RecordLocker) RenewSession(ctx context.Context, s Session) (Session, error) {
	if err := ValidSession(s); err != nil {
		return Session{}, fmt.Errorf("renew session %s: %w", s.ID, err)
	}
	renewed, err := l.renew(ctx, s)
	if err != nil {
		return Session{}, fmt.Errorf("renew session %s: %w", s.ID, err)
	}
	return renewed, nil
}

// renew implements RenewSession for a session that has been validated.
func (l *RecordLocker) renew(ctx context.Context, s Session) (Session, error) {
	heartbeat := s.Beat
	for range sessionAttempts {
		if heartbeat == 0 || s.Ended { // the write would create the session or revive an ended session
			return Session{}, ErrSessionLost
		}
		renewed, stored, err := l.writeOpen(ctx, s, heartbeat)
		if !errors.Is(err, ErrConflict) {
			return renewed, err
		}
		if stored.Version == 0 {
			return Session{}, ErrSessionLost
		}
		cur, err := sessionOf(stored)
		if err != nil {
			return Session{}, err
		}
		if cur.Ended {
			return Session{}, ErrSessionLost
		}
		heartbeat = cur.Beat
	}
	return Session{}, fmt.Errorf("cannot update the session because %d attempts conflicted with concurrent renewals: %w", sessionAttempts, ErrUncertain)
}

// EndSession implements [Locker].
func (l *RecordLocker) EndSession(ctx context.Context, id string, heartbeat uint64) error {
	if err := validSessionID(id); err != nil {
		return fmt.Errorf("end session %s: %w", id, err)
	}
	if err := l.end(ctx, id, heartbeat); err != nil {
		return fmt.Errorf("end session %s: %w", id, err)
	}
	return nil
}

// end implements EndSession. The initial read may be stale, so it is used only to copy the pod's
// details into the ended record. If the read shows an ended session, it can be trusted, because
// sessions never reopen.
func (l *RecordLocker) end(ctx context.Context, id string, heartbeat uint64) error {
	recs, err := l.Records.Get(ctx, GetQuery{Keys: []string{SessionPrefix + id}})
	if err != nil {
		return err
	}
	s := Session{ID: id}
	if recs[0].Version != 0 {
		s, err = sessionOf(recs[0])
		if err != nil {
			return err
		}
	}
	if s.Ended {
		return nil
	}

	now, err := l.now(ctx)
	if err != nil {
		return err
	}
	version := heartbeat // the number of a heartbeat is the version that it gave the record
	cur, err := l.writeEnded(ctx, s, heartbeat, version, now)
	if heartbeat != 0 && errors.Is(err, ErrConflict) && cur.Version == 0 {
		// The record is missing. Mark the session as ended, so that it cannot be reopened.
		cur, err = l.writeEnded(ctx, s, heartbeat, 0, now)
	}
	if !errors.Is(err, ErrConflict) || cur.Version == 0 {
		return err
	}

	// The conflict is harmless if another caller has ended the session.
	stored, decodeErr := sessionOf(cur)
	if decodeErr != nil {
		return decodeErr
	}
	if stored.Ended {
		return nil
	}
	return err
}

// writeEnded marks s as ended if its record has the given version. last is the final heartbeat, and
// at is the end time according to the store's clock. On ErrConflict, writeEnded also returns the
// current record.
func (l *RecordLocker) writeEnded(ctx context.Context, s Session, last, version uint64, at time.Time) (Record, error) {
	head := sessionHeader{Pod: s.Pod, Ended: true, EndedAt: at, Heartbeat: last}
	if s.TTL > 0 {
		head.TTL = s.TTL.String()
	}
	op, err := sessionOp(s, head, version)
	if err != nil {
		return Record{}, err
	}
	op.Announce = true
	res, _, err := l.apply(ctx, op)
	return res.Current, err
}

// Sessions implements [Locker]. As a side effect, it deletes sessions that ended more than a day
// ago. It also deletes the oldest ended sessions if the store holds too many.
func (l *RecordLocker) Sessions(ctx context.Context) ([]Session, error) {
	var (
		sessions []Session
		over     []endedSession // ended sessions whose runs have been recovered
		old      []Op
		now      = l.latest.Load()
	)
	for page, err := range l.pages(ctx) {
		if err != nil {
			return nil, fmt.Errorf("list sessions: %w", err)
		}
		for _, r := range page {
			s, ended, err := decodeSession(r)
			if err != nil {
				return nil, fmt.Errorf("list sessions: %w", err)
			}
			if !ended.IsZero() && now-ended.UnixMicro() > sessionRetention.Microseconds() {
				old = append(old, Op{Old: r, Delete: true})
				continue
			}
			if !ended.IsZero() && now-ended.UnixMicro() > sessionRecovered.Microseconds() {
				over = append(over, endedSession{s.ID, ended, r})
			}
			sessions = append(sessions, s)
		}
	}

	if many := len(over) - maxEndedSessions; many > 0 {
		slices.SortFunc(over, func(a, b endedSession) int { return a.at.Compare(b.at) })
		gone := make(map[string]bool, many)
		for _, s := range over[:many] {
			gone[s.id] = true
			old = append(old, Op{Old: s.record, Delete: true})
		}
		sessions = slices.DeleteFunc(sessions, func(s Session) bool { return gone[s.ID] })
	}
	l.deleteExpired(ctx, old)
	return sessions, nil
}

// A lastPager reports whether a page is the last page of a listing. This saves one request per
// heartbeat.
type lastPager interface {
	ListPage(ctx context.Context, q ListQuery) (page []Record, last bool, err error)
}

// pages returns an iterator over the session records.
func (l *RecordLocker) pages(ctx context.Context) iter.Seq2[[]Record, error] {
	list := l.Records.List
	if pager, ok := l.Records.(lastPager); ok {
		done := false
		list = func(ctx context.Context, q ListQuery) (page []Record, err error) {
			if !done {
				page, done, err = pager.ListPage(ctx, q)
			}
			return page, err
		}
	}
	return storeio.ListPages(ctx, list, ListQuery{Prefix: SessionPrefix, Limit: sessionPage})
}

// An endedSession is an ended session whose record can be deleted.
type endedSession struct {
	id     string
	at     time.Time
	record Record
}

// deleteExpired deletes the records of expired sessions. It ignores errors, because the next call
// to Sessions tries again.
func (l *RecordLocker) deleteExpired(ctx context.Context, old []Op) {
	if len(old) == 0 || storetype.IsReadOnly(ctx) {
		return
	}
	_, _ = l.Records.Apply(ctx, old[:min(len(old), MaxBatch)])
}

// apply applies one operation. It returns the operation's error as well as any error of the batch.
func (l *RecordLocker) apply(ctx context.Context, op Op) (Result, time.Time, error) {
	a, err := l.Records.Apply(ctx, []Op{op})
	if err != nil {
		return Result{}, time.Time{}, err
	}
	l.observeTime(a.Now)
	return a.Results[0], a.Now, a.Results[0].Err
}

// now returns the store's current time, or the zero time if the store has no clock.
func (l *RecordLocker) now(ctx context.Context) (time.Time, error) {
	a, err := l.Records.Apply(ctx, nil)
	if err != nil {
		return time.Time{}, err
	}
	l.observeTime(a.Now)
	return a.Now, nil
}

// observeTime records now if it is the latest store time seen so far.
func (l *RecordLocker) observeTime(now time.Time) {
	if now.IsZero() {
		return
	}
	us := now.UnixMicro()
	for {
		old := l.latest.Load()
		if us <= old || l.latest.CompareAndSwap(old, us) {
			return
		}
	}
}

// ValidSession checks that the ID, TTL and Info of s are within the limits of the [Locker]
// contract. If they are not, it returns an error that wraps [ErrInvalid].
func ValidSession(s Session) error {
	if err := validSessionID(s.ID); err != nil {
		return err
	}
	if s.TTL <= 0 {
		return &FieldError{Field: "ttl", Problem: fmt.Sprintf("the duration %v is not positive", s.TTL)}
	}
	if len(s.Info) > MaxInfo {
		return &FieldError{Field: "info", Problem: fmt.Sprintf("the value has %d bytes, but the limit is %d", len(s.Info), MaxInfo)}
	}
	return nil
}

// validSessionID checks the length and characters of a session ID.
func validSessionID(id string) error {
	if len(id) == 0 || len(id) > MaxSessionID {
		return &FieldError{Field: "session", Problem: fmt.Sprintf("the ID has %d bytes, but must have 1 to %d", len(id), MaxSessionID)}
	}
	for _, c := range []byte(id) {
		digit := '0' <= c && c <= '9'
		lower := 'a' <= c && c <= 'z'
		upper := 'A' <= c && c <= 'Z'
		if !digit && !lower && !upper {
			return &FieldError{Field: "session", Problem: fmt.Sprintf("%q must contain only letters and digits", id)}
		}
	}
	return nil
}
