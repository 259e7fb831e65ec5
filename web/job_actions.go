package web

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/strictjson"
)

// A pauseBody is the optional request body for pausing a job.
type pauseBody struct {
	Reason string    `json:"reason,omitempty"`
	Until  time.Time `json:"until,omitzero"`
}

func (q *request) pause(in pauseBody) (any, error) {
	return nil, q.api.s.Pause(q.Context(), q.id(), q.reason(in.Reason), in.Until)
}

func (q *request) resume() (any, error) { return nil, q.api.s.Resume(q.Context(), q.id()) }

// A skipBody specifies which fire times to skip, and why.
type skipBody struct {
	Reason string    `json:"reason,omitempty"`
	Until  time.Time `json:"until,omitzero"` // skip all fire times up to this time; if absent, skip only the next one
}

// A skipResponse holds the first and last skipped fire times and their count. If the skipped fire
// time is unknown until a run ends, the count is 0 and both times are the end of the skipped range.
type skipResponse struct {
	Fire    time.Time `json:"fire"`
	Through time.Time `json:"through,omitzero"`
	Count   int       `json:"count"`
}

func (q *request) skip(in skipBody) (any, error) {
	o, err := q.api.s.Skip(q.Context(), q.id(), q.reason(in.Reason), in.Until)
	if o.Count == 0 {
		return &skipResponse{Fire: in.Until.UTC(), Through: in.Until.UTC()}, err
	}
	return &skipResponse{o.Fire, o.Through, o.Count}, err
}

// An unskipResponse lists the skips that were cancelled.
type unskipResponse struct {
	Cancelled []jobtype.Skip `json:"cancelled"`
}

func (q *request) unskip() (any, error) {
	skips, err := q.api.s.Unskip(q.Context(), q.id())
	return &unskipResponse{orEmpty(skips)}, err
}

// A runBody optionally sets the job's parameters, or overrides its payload, for a single run.
type runBody struct {
	Payload core.Payload     `json:"payload,omitzero"`
	Params  core.ParamValues `json:"params,omitzero"`
}

// A runResponse identifies a manually requested run.
type runResponse struct {
	Run  string    `json:"run"`
	Job  string    `json:"job"`
	Fire time.Time `json:"fire"`
}

// location returns 202 Accepted and the run's URL, because the run may not have started yet.
func (a *runResponse) location() (int, string) {
	return http.StatusAccepted, "../../runs/" + inPath(a.Run)
}

func (q *request) run() (any, error) {
	data, err := q.body()
	if err != nil {
		return nil, err
	}
	var in runBody
	if err := strictjson.Decode(data, &in); err != nil {
		// An unknown field is probably a job's parameter, without which the run would use the default.
		if e, ok := errors.AsType[*strictjson.Error](err); ok && e.Unknown {
			e.Remedy = paramsAdvice
		}
		return nil, err
	}
	t, err := q.startRun(q.runContext(data), &in)
	return &runResponse{t.String(), t.Job, t.Fire}, err
}

func (q *request) startRun(ctx context.Context, in *runBody) (core.Trigger, error) {
	if in.Payload.IsZero() {
		return q.api.s.RunWithParams(ctx, q.id(), in.Params.Map())
	}
	if !in.Params.IsZero() {
		return core.Trigger{}, &core.FieldError{Field: "params", Problem: "a run with another payload cannot set parameters", Remedy: "remove params or payload"}
	}
	if err := q.api.checkPayload(ctx, q.id(), in.Payload); err != nil {
		return core.Trigger{}, err
	}
	return q.api.s.RunWith(ctx, q.id(), in.Payload)
}

// A cancelBody holds the reason for cancelling a run.
type cancelBody struct {
	Reason string `json:"reason,omitempty"`
}

func (q *request) cancel() (any, error) {
	t := q.trigger()
	if t.Fire.IsZero() {
		return nil, &core.FieldError{Field: "run", Problem: "the run ID does not include a fire time", Remedy: "use the form JOB@TIME, as shown in the list of runs"}
	}
	var in cancelBody
	if err := q.decode(&in); err != nil {
		return nil, err
	}
	return nil, q.api.s.Cancel(q.Context(), t, q.reason(in.Reason))
}

// A backfillBody specifies a range of past fire times to run.
type backfillBody struct {
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
	DryRun bool      `json:"dry_run,omitempty"`
}

// A backfillResponse holds the number of runs in a backfill. For a dry run it also lists the first
// and last fire times.
type backfillResponse struct {
	Count     int                `json:"count"`
	Succeeded int                `json:"succeeded,omitempty"` // number of fire times that are known to have succeeded already
	Usually   int64              `json:"usually_ms,omitempty"`
	Overlap   core.Overlap       `json:"overlap"`
	First     []explain.FireTime `json:"first"`
	Last      []explain.FireTime `json:"last"`
}

// maxBackfill mirrors package core's limit on the fire times in one backfill.
const maxBackfill = 1_000_000

func (q *request) backfill(in backfillBody) (any, error) {
	q.dry = in.DryRun
	j, err := q.api.s.Job(q.Context(), q.id())
	if err != nil {
		return nil, err
	}
	a := &backfillResponse{Overlap: j.Overlap, First: []explain.FireTime{}, Last: []explain.FireTime{}}
	if !in.DryRun {
		a.Count, err = q.api.s.Backfill(q.Context(), j.ID, in.From, in.To)
		return a, err
	}
	if afterCompletion(j.Schedule) { // mirrors the error of Backfill
		return nil, &core.FieldError{
			Field: "job", Problem: `an "after completion" schedule has no fixed fire times to backfill`, Remedy: "run the job manually instead",
		}
	}
	if !in.From.Before(in.To) || in.From.IsZero() {
		return nil, &core.FieldError{Field: "to", Problem: `the time must be later than "from"`, Remedy: "specify a later time"}
	}
	a.preview(q.Context(), &j, &in)
	if err := q.Context().Err(); err != nil {
		return nil, err
	}
	if a.Count > maxBackfill {
		return nil, &core.FieldError{Field: "to", Problem: "the range contains more than 1,000,000 fire times", Remedy: "use a shorter range"}
	}
	return a, nil
}

// preview counts the fire times and lists the first five and the last two. It stops when ctx is
// done.
func (a *backfillResponse) preview(ctx context.Context, j *core.JobStatus, in *backfillBody) {
	done := map[int64]bool{}
	for i := range j.Recent {
		if o := &j.Recent[i]; o.Kind == core.Succeeded {
			done[orTime(o.Nominal, o.Fire).UnixMilli()] = true
		}
	}
	var first, last []time.Time
	for t := range explain.FireTimesFrom(&j.Job, in.From) {
		if !t.Before(in.To) || a.Count > maxBackfill || ctx.Err() != nil {
			break
		}
		if a.Count++; done[t.UnixMilli()] {
			a.Succeeded++
		}
		if len(first) < 5 {
			first = append(first, t)
		} else if last = append(last, t); len(last) > 2 {
			last = last[1:]
		}
	}
	a.Usually = explain.Usually(j.Recent)
	a.First = explain.FormatFireTimes(&j.Job, slices.Values(first), len(first))
	a.Last = explain.FormatFireTimes(&j.Job, slices.Values(last), len(last))
}

// A backfillEnd lists the unfinished parts of the backfills that were ended.
type backfillEnd struct {
	Ended []jobtype.Fill `json:"ended"`
}

func (q *request) endBackfills() (any, error) {
	left, err := q.api.s.EndBackfills(q.Context(), q.id())
	return &backfillEnd{orEmpty(left)}, err
}
