package etcd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/belfry-io/belfry/core"
)

// A sessionHead is the first line of a session's value, encoded as JSON. The session's Info follows
// it unchanged, so the whole value is readable with etcdctl.
type sessionHead struct {
	Pod           string `json:"pod,omitempty"`
	TTL           string `json:"ttl,omitempty"`
	LastHeartbeat uint64 `json:"beat,omitempty"` // set only for ended sessions
}

// openValue encodes an open session. It returns the error from [core.ValidSession] if n is invalid.
func openValue(n core.Session) ([]byte, error) {
	if err := core.ValidSession(n); err != nil {
		return nil, err
	}
	return sessionValue(n, sessionHead{Pod: n.Pod, TTL: n.TTL.String()})
}

// endedValue encodes an ended session with its last heartbeat. A session whose key had already
// disappeared has no pod or TTL.
func endedValue(n core.Session, last uint64) ([]byte, error) {
	head := sessionHead{Pod: n.Pod, LastHeartbeat: last}
	if n.TTL > 0 {
		head.TTL = n.TTL.String()
	}
	return sessionValue(n, head)
}

// sessionValue joins the encoded head and the session's Info.
func sessionValue(n core.Session, head sessionHead) ([]byte, error) {
	line, err := json.Marshal(head)
	if err != nil {
		return nil, fmt.Errorf("encode session: %w", err)
	}
	return append(append(line, '\n'), n.Info...), nil
}

// sessionOf decodes the key and value of an open or ended session.
func (k keys) sessionOf(kv *mvccpb.KeyValue) (core.Session, error) {
	key := string(kv.GetKey())
	line, info, ok := bytes.Cut(kv.GetValue(), []byte{'\n'})
	if !ok {
		return core.Session{}, fmt.Errorf("key %s does not hold a valid session: %w", key, core.ErrFormat)
	}
	var head sessionHead
	if err := json.Unmarshal(line, &head); err != nil {
		return core.Session{}, fmt.Errorf("key %s holds a session with invalid JSON: %w: %w", key, err, core.ErrFormat)
	}
	n := core.Session{Pod: head.Pod, Beat: uint64(kv.GetModRevision())}
	if n.ID, ok = strings.CutPrefix(key, k.session("")); !ok {
		n.ID, n.Ended, n.Beat = strings.TrimPrefix(key, k.ended("")), true, head.LastHeartbeat
	}
	if len(info) > 0 {
		n.Info = info
	}
	if head.TTL != "" {
		ttl, err := time.ParseDuration(head.TTL)
		if err != nil {
			return core.Session{}, fmt.Errorf("key %s holds a session with an invalid TTL: %w: %w", key, err, core.ErrFormat)
		}
		n.TTL = ttl
	}
	return n, nil
}
