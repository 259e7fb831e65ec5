package web

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"
)

const (
	streamLife = time.Hour        // afterwards the client must reconnect, which authenticates it again
	heartbeat  = 4 * time.Second  // an idle stream sends an event this often, so that clients can detect a dead connection
	writeWait  = 15 * time.Second // a client that accepts no data for this long is disconnected
)

// A stream sends server-sent events to one client.
type stream struct {
	w        http.ResponseWriter
	rc       *http.ResponseController
	lastSent time.Time
	last     map[string]json.RawMessage // the response as the client currently has it
	bad      bool                       // whether last is an error response
}

func (s *stream) send(kind string, data any) error {
	text, err := json.Marshal(data)
	if err != nil {
		return err
	}
	_ = s.rc.SetWriteDeadline(time.Now().Add(writeWait)) // if the server does not support deadlines, the write just blocks longer
	if _, err := fmt.Fprintf(s.w, "event: %s\ndata: %s\n\n", kind, text); err != nil {
		return err
	}
	s.lastSent = time.Now()
	return s.rc.Flush()
}

// wantsStream reports whether the client has asked for server-sent events.
func wantsStream(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept"), "text/event-stream")
}

// follow streams the full response and then its changes. It returns when the client disconnects,
// the server shuts down or streamLife has passed.
func (a *api) follow(w http.ResponseWriter, r *http.Request, to *route) {
	select {
	case a.streams <- struct{}{}:
		defer func() { <-a.streams }()
	default:
		writeError(w, errBusy)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no")
	s := &stream{w: w, rc: http.NewResponseController(w)}
	shutdown := a.shutdown.of(r.Context())
	end := time.After(streamLife)
	var seen *snapshot // snapshot up to which events have been sent
	for {
		changed, begin := a.snapshots.of(r.Context()).nextChange(), time.Now()
		var err error
		if to.path == "/events" {
			seen, err = a.sendEvents(w, r, s, seen)
		} else {
			err = a.sendChanges(w, r, s, to)
		}
		if err != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-shutdown:
			return
		case <-end:
			return
		case <-changed:
		case <-time.After(max(pollInterval, 5*time.Since(begin))): // poll slow resources less often
		}
	}
}

// sendChanges sends the members of the response that have changed since the last event.
func (a *api) sendChanges(w http.ResponseWriter, r *http.Request, s *stream, to *route) error {
	q, cancel := a.request(w, r)
	defer cancel()
	q.streaming = s.last != nil && !s.bad
	resp := a.read(q, to)
	now, err := resp.members, resp.err
	if err != nil {
		if now, err = members(problemOf(err)); err != nil {
			return err
		}
	}
	if s.bad != (resp.err != nil) {
		s.last, s.bad = nil, !s.bad
	}
	kind := "change"
	switch {
	case s.bad:
		kind = "problem"
	case s.last == nil:
		kind = "state"
	}
	differs := difference(s.last, now)
	s.last = now
	if len(differs) == 0 {
		if time.Since(s.lastSent) < heartbeat {
			return nil
		}
		kind = "now"
		if s.bad {
			kind, differs = "problem", maps.Clone(now)
		}
	}
	a.addNow(q, differs)
	return s.send(kind, differs)
}

// difference returns the members that were added or changed. Removed members have the value null.
func difference(old, now map[string]json.RawMessage) map[string]json.RawMessage {
	differs := map[string]json.RawMessage{}
	for k, v := range now {
		if was, ok := old[k]; !ok || string(was) != string(v) {
			differs[k] = v
		}
	}
	for k := range old {
		if _, ok := now[k]; !ok {
			differs[k] = json.RawMessage("null")
		}
	}
	return differs
}
