package core

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// A sessionHeader is the first line of a session record's State, encoded as JSON. The session's
// Info follows it unencoded, so that an operator can read both directly in the store.
type sessionHeader struct {
	Pod       string    `json:"pod,omitempty"`
	TTL       string    `json:"ttl,omitempty"`
	Ended     bool      `json:"ended,omitempty"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
	Heartbeat uint64    `json:"beat,omitempty"` // last heartbeat of an ended session; the ended record's version is not a heartbeat
}

// sessionOp returns the operation that writes head and s.Info if the record's version equals
// heartbeat.
func sessionOp(s Session, head sessionHeader, heartbeat uint64) (Op, error) {
	state, err := json.Marshal(head)
	if err != nil {
		return Op{}, fmt.Errorf("encode session: %w", err)
	}
	state = append(append(state, '\n'), s.Info...)
	key := SessionPrefix + s.ID
	return Op{Old: Record{Key: key, Version: heartbeat}, New: Record{Key: key, State: state}}, nil
}

// sessionOf decodes a session record.
func sessionOf(r Record) (Session, error) {
	s, _, err := decodeSession(r)
	return s, err
}

// decodeSession decodes a session record. It also returns the session's end time according to the
// store's clock.
func decodeSession(r Record) (Session, time.Time, error) {
	line, info, ok := bytes.Cut(r.State, []byte{'\n'})
	if !ok {
		return Session{}, time.Time{}, fmt.Errorf("cannot decode session record %s: %w", r.Key, ErrFormat)
	}
	var h sessionHeader
	if err := json.Unmarshal(line, &h); err != nil {
		return Session{}, time.Time{}, fmt.Errorf("cannot decode session record %s (%w): %w", r.Key, err, ErrFormat)
	}
	s := Session{
		ID:    strings.TrimPrefix(r.Key, SessionPrefix),
		Pod:   h.Pod,
		Beat:  r.Version,
		Ended: h.Ended,
	}
	if h.Ended {
		s.Beat = h.Heartbeat
	}
	if len(info) > 0 {
		s.Info = info
	}
	if h.TTL != "" {
		ttl, err := time.ParseDuration(h.TTL)
		if err != nil {
			return Session{}, time.Time{}, fmt.Errorf("cannot decode session record %s (%w): %w", r.Key, err, ErrFormat)
		}
		s.TTL = ttl
	}
	return s, h.EndedAt, nil
}
