package web

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A groupOverrideBody holds the settings of a [core.Override] for a group.
type groupOverrideBody struct {
	Limit  *int      `json:"limit,omitempty"`
	Rate   core.Rate `json:"rate,omitzero"`
	Hold   *bool     `json:"hold,omitempty"`
	Until  time.Time `json:"until,omitzero"`
	Reason string    `json:"reason,omitempty"`
}

// A queueOverrideBody holds the settings of a [core.Override] for a queue.
type queueOverrideBody struct {
	Rate   core.Rate `json:"rate"`
	Until  time.Time `json:"until,omitzero"`
	Reason string    `json:"reason,omitempty"`
}

// An overrideResponse reports why a stored override does not take full effect at once, and where it
// allows more than the value that it replaces.
type overrideResponse struct {
	Warnings []string `json:"warnings"`
}

func (q *request) overrideGroup(in groupOverrideBody) (any, error) {
	if in.Hold != nil && !*in.Hold {
		return nil, &core.FieldError{Field: "hold", Problem: "false does not end a hold", Remedy: "omit the field, or send DELETE with setting=hold"}
	}
	if in.Limit != nil && *in.Limit == 0 {
		return nil, &core.FieldError{Field: "limit", Problem: "0 is not a limit", Remedy: "set hold to stop the group, or send DELETE with setting=limit"}
	}
	o := &core.Override{Group: q.name(), Rate: in.Rate, Hold: in.Hold != nil, Until: in.Until, Reason: in.Reason}
	if in.Limit != nil {
		o.Limit = *in.Limit
	}
	return q.setOverride(o)
}

func (q *request) overrideQueue(in queueOverrideBody) (any, error) {
	return q.setOverride(&core.Override{Queue: q.name(), Rate: in.Rate, Until: in.Until, Reason: in.Reason})
}

func (q *request) setOverride(o *core.Override) (any, error) {
	raised := explain.RaiseWarnings(q.Context(), q.api.s, o)
	if _, err := q.api.s.SetOverride(q.Context(), *o); err != nil {
		return nil, err
	}
	m, err := q.api.s.Maintenance(q.Context())
	if err != nil {
		return nil, fmt.Errorf("the override is stored, but its result is unknown: %w", err)
	}
	warnings := append(explain.OverrideWarnings(o, m.Overrides), raised...)
	return &overrideResponse{Warnings: warnings}, nil
}

func (q *request) clearGroupOverride() (any, error) {
	filter := core.OverrideFilter{Group: q.name()}
	for _, setting := range q.query["setting"] {
		switch setting {
		case "limit":
			filter.Limit = true
		case "rate":
			filter.Rate = true
		case "hold":
			filter.Hold = true
		default:
			return nil, &core.FieldError{Field: "setting", Problem: fmt.Sprintf("%q is not a setting", setting), Remedy: "use limit, rate or hold"}
		}
	}
	return nil, q.api.s.ClearOverride(q.Context(), filter)
}

func (q *request) clearQueueOverride() (any, error) {
	return nil, q.api.s.ClearOverride(q.Context(), core.OverrideFilter{Queue: q.name()})
}
