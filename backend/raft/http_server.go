package raft

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// Paths of the HTTP API on the member's port. The first group uses the binary encoding of
// internal/codec, and the second group uses JSON.
const (
	pathApply   = "/v1/apply"
	pathAdopt   = "/v1/adopt"
	pathRewrite = "/v1/rewrite"
	pathGet     = "/v1/get"
	pathDue     = "/v1/due"
	pathCount   = "/v1/count"
	pathList    = "/v1/list"
	pathLog     = "/v1/log"
	pathWatch   = "/v1/watch"

	pathPing     = "/v1/ping"
	pathStatus   = "/v1/status"
	pathJoin     = "/v1/join"
	pathLeave    = "/v1/leave"
	pathRemove   = "/v1/remove"
	pathTransfer = "/v1/transfer"
	pathVerify   = "/v1/verify"
	pathDigest   = "/v1/digest"
	pathSnapshot = "/v1/snapshot"
)

// Values of transport.ResponseError.Code. Clients recognize errors by these codes, never by the
// message.
const (
	codeNotLeader   = "not-leader" // nothing was changed; Leader may hold the leader's address
	codeNoCluster   = "no-cluster" // nothing was changed; this member has not joined a cluster yet
	codeUncertain   = "uncertain"  // the write may have been applied, or may still be applied
	codeInvalid     = "invalid"
	codeRefused     = "refused" // nothing was changed, and retrying will not help
	codeClosed      = "closed"
	codeUnavailable = "unavailable" // nothing was changed, and the request can be retried
)

// maxRequestBytes limits how much one request can add to the log, and therefore how long it can
// delay other writes. Clients split batches at 1 MiB, and a single operation takes at most 3.2 MiB.
const maxRequestBytes = codec.MaxBatchBytes

// handler returns the handler for the member's HTTP API.
func (n *node) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+pathApply, n.serveChange(codec.KindBatch, codec.CheckCompressedBatch))
	mux.HandleFunc("POST "+pathAdopt, n.serveChange(codec.KindAdopt, validAdopt))
	mux.HandleFunc("POST "+pathRewrite, n.serveChange(codec.KindRewrite, validRewrite))
	mux.HandleFunc("POST "+pathGet, serveRead(n, codec.DecodeGetQuery, n.getPage, codec.AppendRecords))
	mux.HandleFunc("POST "+pathDue, serveRead(n, codec.DecodeDueQuery, n.due, codec.AppendRecords))
	mux.HandleFunc("POST "+pathCount, serveRead(n, codec.DecodeDueQuery, n.count, codec.AppendCount))
	mux.HandleFunc("POST "+pathList, serveRead(n, codec.DecodeListQuery, n.list, codec.AppendRecords))
	mux.HandleFunc("POST "+pathLog, serveRead(n, codec.DecodeLogQuery, n.history, codec.AppendHistoryPage))
	mux.HandleFunc("GET "+pathWatch, n.serveWatch)
	mux.HandleFunc("GET "+pathPing, func(w http.ResponseWriter, _ *http.Request) { transport.WriteJSON(w, n.ping()) })
	mux.HandleFunc("GET "+pathStatus, func(w http.ResponseWriter, _ *http.Request) { transport.WriteJSON(w, n.status()) })
	mux.HandleFunc("GET "+pathDigest, func(w http.ResponseWriter, _ *http.Request) { transport.WriteJSON(w, n.digest()) })
	mux.HandleFunc("GET "+pathSnapshot, n.serveSnapshot)
	mux.HandleFunc("POST "+pathJoin, serveJSON(n, n.handleJoin))
	mux.HandleFunc("POST "+pathLeave, serveJSON(n, n.handleLeave))
	mux.HandleFunc("POST "+pathRemove, serveJSON(n, n.handleRemove))
	mux.HandleFunc("POST "+pathTransfer, serveJSON(n, n.transferLeadership))
	mux.HandleFunc("POST "+pathVerify, serveJSON(n, n.writeVerify))
	if n.settings.isLocal() {
		return refuseBrowsers(n.settings.Hosts, mux)
	}
	return mux
}

// validAdopt returns an error if body is not a valid KindAdopt body. An invalid entry in the log
// would halt every member.
func validAdopt(body []byte) error {
	_, _, err := codec.DecodeAdopt(body)
	return err
}

// serveChange returns a handler that validates a forwarded write and proposes it, if this member is
// the leader.
func (n *node) serveChange(k codec.Kind, valid func([]byte) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := transport.ReadBody(w, r, maxRequestBytes)
		if err == nil {
			err = valid(body)
		}
		if err != nil {
			transport.WriteError(w, &transport.ResponseError{Status: http.StatusBadRequest, Code: codeInvalid, Message: err.Error()})
			return
		}
		if err := n.requireLeader(); err != nil {
			transport.WriteError(w, toResponseError(err))
			return
		}
		// A proposal cannot be withdrawn, so keep waiting if the client disconnects. Only this
		// member's shutdown cancels the wait.
		ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
		defer cancel()
		defer context.AfterFunc(n.ctx, cancel)()
		a, err := n.proposeWithinQuota(ctx, k, body)
		if err != nil {
			transport.WriteError(w, toResponseError(err))
			return
		}
		transport.WriteBytes(w, codec.AppendApplyResult(nil, a))
	}
}

// requireLeader returns nil if this member is the leader and accepts writes. Otherwise the error
// includes the leader's address, if it is known.
func (n *node) requireLeader() error {
	l := n.leadership.Load()
	switch {
	case !n.running():
		return &transport.ResponseError{Status: http.StatusServiceUnavailable, Code: codeNoCluster, Message: "this member has not joined a cluster yet"}
	case l.self && l.ready:
		return nil
	case l.self:
		return &transport.ResponseError{Status: http.StatusMisdirectedRequest, Code: codeNotLeader, Message: "this member was elected leader but is not ready yet"}
	}
	return &transport.ResponseError{Status: http.StatusMisdirectedRequest, Code: codeNotLeader, Leader: l.addr, Message: "this member is not the leader"}
}

// toResponseError converts err to an HTTP error response.
func toResponseError(err error) *transport.ResponseError {
	var respErr *transport.ResponseError
	switch {
	case errors.As(err, &respErr):
		return respErr
	case errors.Is(err, core.ErrUncertain):
		return &transport.ResponseError{Status: http.StatusGatewayTimeout, Code: codeUncertain, Message: err.Error()}
	case errors.Is(err, core.ErrInvalid):
		return &transport.ResponseError{Status: http.StatusBadRequest, Code: codeInvalid, Message: err.Error()}
	case errors.Is(err, core.ErrRefused), errors.Is(err, core.ErrNotFound):
		return &transport.ResponseError{Status: http.StatusConflict, Code: codeRefused, Message: err.Error()}
	case errors.Is(err, transport.ErrNotSent):
		return &transport.ResponseError{Status: http.StatusMisdirectedRequest, Code: codeNotLeader, Message: err.Error()}
	}
	return &transport.ResponseError{Status: http.StatusServiceUnavailable, Code: codeUnavailable, Message: err.Error()}
}

// paramPaged is the URL parameter without which a member of version 0.6.0 responds to a Get with all
// records, instead of those for the leading keys.
const paramPaged = "paged"

// serveRead returns a handler that runs a query on this member's local state.
func serveRead[Q, R any](n *node, decode func([]byte) (Q, error), query func(context.Context, uint64, Q) (R, error), encode func([]byte, R) []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := transport.ReadBody(w, r, maxRequestBytes)
		var q Q
		if err == nil {
			q, err = decode(body)
		}
		if err != nil {
			transport.WriteError(w, &transport.ResponseError{Status: http.StatusBadRequest, Code: codeInvalid, Message: err.Error()})
			return
		}
		seen, _ := strconv.ParseUint(r.Header.Get(transport.IndexHeader), 10, 64)
		ctx, cancel := context.WithTimeout(r.Context(), n.settings.Timeout)
		defer cancel()
		results, err := query(ctx, seen, q)
		if err != nil {
			transport.WriteError(w, toResponseError(err))
			return
		}
		_, at := n.fsm.Identity() // this index is at least as recent as the data that was read
		w.Header().Set(transport.IndexHeader, strconv.FormatUint(at.Index, 10))
		transport.WriteBytes(w, encode(nil, results))
	}
}

// watchHeartbeatInterval is how often a watch stream gets an empty frame, so that both sides can
// detect a broken connection.
const watchHeartbeatInterval = 2 * time.Second

// watchGapKey is the key of the change with which a member reports that it has dropped others. It
// names no record.
const watchGapKey = "~watch-gap"

// serveWatch streams changes as length-prefixed frames until the client disconnects.
func (n *node) serveWatch(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(watchContext(r))
	defer cancel()
	stop := context.AfterFunc(n.ctx, cancel)
	defer stop()
	changes := make(chan core.Change, 256)
	var dropped atomic.Bool
	watching := make(chan struct{})
	go func() {
		defer close(watching)
		_ = n.fsm.Watch(storetype.OnWatchGap(ctx, func() { dropped.Store(true) }), func(c core.Change) {
			select {
			case changes <- c:
			case <-ctx.Done():
			}
		})
	}()
	defer func() { cancel(); <-watching }()
	heartbeat := time.NewTicker(watchHeartbeatInterval)
	defer heartbeat.Stop()
	out := http.NewResponseController(w)
	frame := appendFrame(nil, nil) // an immediate heartbeat confirms the watch to the client
	for {
		_ = out.SetWriteDeadline(time.Now().Add(n.settings.Timeout))
		if _, err := w.Write(frame); err != nil || out.Flush() != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case c := <-changes:
			frame = appendFrame(frame[:0], codec.AppendChange(nil, c))
			for range len(changes) {
				frame = appendFrame(frame, codec.AppendChange(nil, <-changes))
			}
		case <-heartbeat.C:
			frame = appendFrame(frame[:0], nil)
		}
		if dropped.Swap(false) {
			frame = appendFrame(frame, codec.AppendChange(nil, core.Change{Key: watchGapKey}))
		}
	}
}

// serveSnapshot streams a snapshot of the current state in the format that Recover reads.
func (n *node) serveSnapshot(w http.ResponseWriter, _ *http.Request) {
	if !n.running() {
		transport.WriteError(w, toResponseError(n.requireLeader()))
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if err := n.writeSnapshot(w); err != nil {
		n.log.Warn("could not send a snapshot", slog.Any("error", err))
		panic(http.ErrAbortHandler) // abort the response so that the client detects the truncation
	}
}

// serveJSON returns a handler that runs a membership or administrative operation, if this member is
// the leader.
func serveJSON[Q, A any](n *node, op func(context.Context, Q) (A, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q Q
		body, err := transport.ReadBody(w, r, 1<<16)
		if err == nil {
			err = json.Unmarshal(body, &q)
		}
		if err != nil {
			transport.WriteError(w, &transport.ResponseError{Status: http.StatusBadRequest, Code: codeInvalid, Message: err.Error()})
			return
		}
		if err := n.requireLeader(); err != nil {
			transport.WriteError(w, toResponseError(err))
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), 2*n.settings.Timeout)
		defer cancel()
		a, err := op(ctx, q)
		if err != nil {
			transport.WriteError(w, toResponseError(err))
			return
		}
		transport.WriteJSON(w, a)
	}
}

// appendFrame appends data to b with a four-byte length prefix.
func appendFrame(b, data []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(data)))
	return append(b, data...)
}

// maxFrame is the maximum size of an encoded change, which holds a key, a queue name and a few
// numbers.
const maxFrame = 1 << 21

// readFrame reads one frame that appendFrame encoded. It reuses the memory of b.
func readFrame(r io.Reader, b []byte) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(head[:]))
	if size > maxFrame {
		return nil, errors.New("a frame in the watch stream is too long")
	}
	if cap(b) < size {
		b = make([]byte, size)
	}
	_, err := io.ReadFull(r, b[:size])
	return b[:size], err
}
