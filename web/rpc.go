package web

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/operation"
	"github.com/belfry-io/belfry/internal/rpc"
)

// maxEditCall is the size limit of a call that can hold many jobs.
const maxEditCall = 32 << 20

// call serves a request of the belfry command. See package rpc. Such a request has no time limit,
// because it may list any number of jobs.
func (a *api) call(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	q := &request{Request: r, w: w, api: a, user: userOf(r.Context())}
	method := r.PathValue("method")
	performed := rpc.Methods()[method]
	call, err := q.decodeCall(method, performed)
	if err != nil {
		writeError(w, err)
		return
	}
	claimed, _ := url.QueryUnescape(r.Header.Get(rpc.ActorHeader))
	actor := cmp.Or(q.user.name, claimed, q.actor())
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // the server's read timeout would cancel a long call
	err = call.Serve(core.WithActor(r.Context(), actor), w)
	if performed.Writes() && len(call.Args) > 0 { // Tokens has no arguments and changes nothing
		a.logCall(r.Context(), call, method, []slog.Attr{slog.String("user", actor), slog.String("from", r.RemoteAddr), slog.Any("error", err)})
	}
}

func (a *api) logCall(ctx context.Context, call *rpc.Call, method string, attrs []slog.Attr) {
	subject, _ := call.Args[0].(string)
	switch arg := call.Args[0].(type) {
	case core.TaskChange:
		if arg.DryRun {
			return
		}
		subject = describeChange(&arg)
	case []core.Task:
		subject = fmt.Sprintf("(%d tasks)", len(arg))
	default:
		a.snapshots.invalidate(subject)
	}
	attrs = append([]slog.Attr{slog.String("did", method), slog.String("name", subject)}, attrs...)
	a.opts.Logger.LogAttrs(ctx, slog.LevelInfo, "change requested through the HTTP API", attrs...)
}

func (q *request) decodeCall(method string, performed operation.Operation) (*rpc.Call, error) {
	if performed.Role() == 0 {
		return nil, &pathError{q.URL.Path}
	}
	if err := q.user.authorize(performed.Role()); err != nil {
		return nil, err
	}
	limit := int64(maxBody)
	if performed.Edits() {
		limit = maxEditCall
	}
	local := &rpc.Local{Client: q.api.s, Backend: q.api.s.Store(), Archive: q.api.opts.Archive}
	needsCheck := performed.Edits() && q.api.opts.CheckJob != nil && !q.api.opts.TrustCLI
	if needsCheck {
		local.CheckTask = q.api.checkTask
	}
	call, err := local.Decode(method, http.MaxBytesReader(q.w, q.Body, limit))
	if err != nil || !needsCheck {
		return call, err
	}
	return call, q.api.checkArguments(q.Context(), call.Args)
}
