package request

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/audit"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// auditEntry returns the entry for the request's latest state transition, or nil if it needs none.
// Tasks are not audited, so that they cost no further write.
func (req *Request) auditEntry(env *step.Env) *admintype.AuditEntry {
	if req.Effects.Action == "" {
		return nil
	}
	event := &req.Events[0]
	spec := req.Effects.SpecOr(req.Spec)
	entry := &admintype.AuditEntry{
		Time:   env.Now.Time(),
		By:     env.Actor,
		Kind:   admintype.AuditJob,
		Name:   req.Id,
		Did:    req.Effects.Action,
		Detail: audit.LimitDetail(cmp.Or(req.Effects.Params.String(), eventDetail(event))),
	}

	existed := req.Spec != nil && req.State.Mode != step.ModeDeleted
	switch {
	case event.Once:
		entry.Name = spec.Labels[jobdef.LabelRunOf]
		entry.Detail = "with another payload"
	case spec.IsTask():
		return nil
	case event.Type == step.EventDelete:
		spec = req.Spec
		pauseEnded := req.State.Until != 0 && req.State.Until <= env.Now
		if req.State.Mode == step.ModePaused && !pauseEnded {
			entry.Paused = &jobtype.Paused{Reason: req.State.PauseReason, Until: req.State.Until.Time()}
		}
		entry.Before, _ = format.Marshal(spec.Job) // an unreadable job has no definition to restore
	case event.Type == step.EventPut:
		entry.After, _ = format.Marshal(spec.Job)
		if existed {
			entry.Before, _ = format.Marshal(req.Spec.Job)
		}
	case req.Effects.Fire != 0 || event.Fire != 0:
		fire := max(req.Effects.Fire, event.Fire).Time().Format(clock.TimeLayout)
		entry.Detail = strings.TrimSuffix(fire+": "+entry.Detail, ": ")
	}

	if event.Type == step.EventPut && existed && bytes.Equal(entry.Before, entry.After) {
		if req.Next.Mode == req.State.Mode {
			return nil
		}
		entry.Did = "paused"
		entry.Before = nil
		entry.After = nil
	}

	entry.Queue = spec.QueueName()
	entry.Handler = spec.HandlerName()
	entry.Source = spec.Source
	return entry
}

// eventDetail returns the reason of a request, followed by the period that it covers.
func eventDetail(event *step.Event) string {
	switch {
	case event.Type == step.EventBackfill:
		return fmt.Sprintf("from %s to %s", clock.SecondText(event.From), clock.SecondText(event.To))
	case event.Until != 0:
		return audit.WithTerms(event.Reason, "until "+clock.SecondText(event.Until))
	}
	return event.Reason
}

// auditRequests stores the entries of the requests that have changed their jobs.
func (c *Client) auditRequests(ctx context.Context, requests ...*Request) error {
	var entries, created []*admintype.AuditEntry
	for _, req := range requests {
		e := req.audit
		switch {
		case e == nil || !req.done: // no change to record
		case e.Did == "created":
			created = append(created, e)
		default:
			entries = append(entries, e)
		}
		req.audit = nil
	}
	if n := len(created); n > audit.MaxAuditCreated {
		created[0].Detail = fmt.Sprintf("together with %d other jobs", n-1)
		created = created[:1]
	}
	return c.audit.Write(ctx, append(entries, created...))
}
