package web

import (
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// A maintenanceResponse lists the holds, cordons and overrides that are in effect.
type maintenanceResponse struct {
	admin.Maintenance

	Effect   string   `json:"effect"`   // what happens to the work that becomes due during a hold
	Warnings []string `json:"warnings"` // about the hold that the request has just started
}

func (q *request) maintenance() (any, error) { return q.readMaintenance() }

func (q *request) readMaintenance() (*maintenanceResponse, error) {
	m, err := q.api.s.Maintenance(q.Context())
	return &maintenanceResponse{m, explain.HoldEffect, []string{}}, err
}

func (q *request) hold(in admintype.Hold) (any, error) {
	before, err := q.api.s.Maintenance(q.Context())
	if err != nil {
		return nil, err
	}
	if err := q.api.s.Hold(q.Context(), in); err != nil {
		return nil, err
	}
	resp, err := q.readMaintenance()
	if warning := explain.StrictnessWarning(before.Holds, &in); warning != "" {
		resp.Warnings = append(resp.Warnings, warning)
	}
	return resp, err
}

func (q *request) endHold() (any, error) {
	return nil, q.api.s.EndHold(q.Context(), q.query.Get("queue"))
}

func (q *request) cordon(in cancelBody) (any, error) {
	return nil, q.api.s.Cordon(q.Context(), q.name(), in.Reason)
}

func (q *request) uncordon() (any, error) {
	return nil, q.api.s.Uncordon(q.Context(), q.name())
}
