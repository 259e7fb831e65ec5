package web

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/clusterwatch"
)

// outcomeWait is how long a request waits for a task's outcome. It is below requestTimeout, and below
// the idle timeouts of common proxies.
const outcomeWait = 10 * time.Second

// A taskOutcomeResponse is the result of a long poll. Unless Done is true, the client asks again.
type taskOutcomeResponse struct {
	Done    bool          `json:"done"`
	Outcome *core.Outcome `json:"outcome,omitempty"`
}

func (q *request) taskOutcome() (any, error) {
	wait := outcomeWait
	if wantsStream(q.Request) { // a stream repeats the request by itself, and must keep sending heartbeats
		wait = pollInterval
	}
	ctx, cancel := context.WithTimeout(q.Context(), wait)
	defer cancel()
	o, err := q.api.s.WaitTask(ctx, q.id())
	switch {
	case err == nil:
		return &taskOutcomeResponse{Done: true, Outcome: &o}, nil
	case ctx.Err() != nil && q.Context().Err() == nil && clusterwatch.Responds(ctx, q.api.s.Scheduler):
		return &taskOutcomeResponse{}, nil
	}
	return nil, q.withPathHint(err)
}
