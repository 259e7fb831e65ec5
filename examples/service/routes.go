package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A request holds the path parameter and the JSON body. Each route uses some of the fields.
type request struct {
	Message

	ID     string    `json:"-"`
	At     time.Time `json:"at"`
	Zone   string    `json:"zone"`
	Owner  string    `json:"owner"`
	Emails []Message `json:"emails"`
}

// routes returns the service's HTTP API. A real service would authenticate its clients.
func (svc *service) routes() http.Handler {
	s, mux := svc.scheduler, http.NewServeMux()
	mux.Handle("POST /emails", route(func(ctx context.Context, r request) (any, error) {
		return Email.Enqueue(ctx, s, r.Message, mailTask("", time.Time{}))
	}))
	mux.Handle("POST /reminders/{id}", route(func(ctx context.Context, r request) (any, error) {
		return Reminder.Enqueue(ctx, s, r.Message, mailTask(r.ID, r.At))
	}))
	mux.Handle("PATCH /reminders/{id}", route(func(ctx context.Context, r request) (any, error) {
		return s.RescheduleTask(ctx, Reminder.TaskID(r.ID), r.At)
	}))
	mux.Handle("DELETE /reminders/{id}", route(func(ctx context.Context, r request) (any, error) {
		return struct{}{}, s.CancelTask(ctx, Reminder.TaskID(r.ID))
	}))
	mux.Handle("PUT /digests/{id}", route(func(ctx context.Context, r request) (any, error) {
		return struct{}{}, s.Put(ctx, digestJob(r.ID, r.Zone))
	}))
	mux.Handle("DELETE /digests/{id}", route(func(ctx context.Context, r request) (any, error) {
		return struct{}{}, s.Delete(ctx, digestID(r.ID))
	}))
	mux.Handle("POST /campaigns/{id}", route(func(ctx context.Context, r request) (any, error) {
		return svc.startCampaign(ctx, r.ID, r.Owner, r.Emails)
	}))
	mux.Handle("GET /campaigns/{id}", route(func(ctx context.Context, r request) (any, error) {
		return svc.campaignStatus(ctx, r.ID)
	}))
	if svc.accounts != nil {
		mux.Handle("PUT /users/{id}", route(func(ctx context.Context, r request) (any, error) {
			return struct{}{}, svc.signUp(ctx, r.ID)
		}))
	}
	return mux
}

// A route is an HTTP handler that receives a decoded request and returns a JSON value.
type route func(context.Context, request) (any, error)

// ServeHTTP calls the route and maps belfry's errors to status codes.
func (f route) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req := request{ID: r.PathValue("id")}
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10))
	body.DisallowUnknownFields()
	if err := body.Decode(&req); err != nil && !errors.Is(err, io.EOF) {
		http.Error(w, "invalid JSON body: "+err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second)
	defer cancel()
	switch result, err := f(ctx, req); {
	case errors.Is(err, core.ErrNotFound):
		http.Error(w, err.Error(), http.StatusNotFound)
	case errors.Is(err, core.ErrInvalid):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case err != nil:
		slog.ErrorContext(ctx, "request failed", "route", r.Pattern, "error", err)
		http.Error(w, "the request may not have been applied; try again", http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(result); err != nil {
			slog.WarnContext(ctx, "cannot write the response", "route", r.Pattern, "error", err)
		}
	}
}
