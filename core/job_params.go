package core

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/requestkey"
)

// NewParamValues returns the given values without checking them, for example to construct a [Run] in
// a test.
func NewParamValues(values map[string]string) ParamValues { return jobtype.ParamValuesOf(values) }

// RunWithParams is like [Scheduler.RunNow], and needs the same role, but sets values for the job's
// parameters. The other parameters get their defaults. All attempts of the run receive the same values,
// which are also recorded in its outcome and in the audit log.
//
// A run with other values than the defaults does not stand in for the job's regular work. It therefore
// neither advances [Run.LastSuccess] nor discards the successes that a join has collected. See also [jobtype.Work].
//
// RunWithParams returns a [*FieldError] for an unknown name, or one for each missing or invalid value.
func (s *Scheduler) RunWithParams(ctx context.Context, id string, values map[string]string) (Trigger, error) {
	req := request.New("run", id, step.Event{Type: step.EventRunNow, Params: jobtype.ParamValuesOf(values)})
	req.Key = requestkey.Of(ctx)
	err := s.requests.Do(ctx, req)
	return Trigger{Job: id, Fire: req.Fire.Time()}, err
}
