package rpc

import (
	"context"
	"errors"
	"iter"
	"reflect"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/why"
)

// Local adds to a Scheduler the other operations that commands need.
type Local struct {
	*admin.Client

	Backend core.Store // the Scheduler's store, with its optional interfaces
	Archive Archive    // may be nil

	CheckTask func(*core.Task) error // validates each task of EnqueueBatch; may be nil
}

// EffectiveOutcomes is like Outcomes, but it omits outdated incidents. See [explain.Outcomes].
func (l *Local) EffectiveOutcomes(ctx context.Context, q core.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return explain.Outcomes(ctx, l.Scheduler, q)
}

// ReadLog returns the output of a live or finished run. See [explain.ReadLog].
func (l *Local) ReadLog(ctx context.Context, t core.Trigger) (*explain.RunLog, error) {
	return explain.ReadLog(ctx, l.Scheduler, t)
}

// A whySource lets an explanation use the store's optional interfaces.
type whySource struct{ *Local }

func (s whySource) Store() core.Store { return s.Backend }

// Explain reports why a trigger ran or did not run. See [why.Query.Explain].
func (l *Local) Explain(ctx context.Context, t core.Trigger) (*why.Explanation, error) {
	query := why.Query{Trigger: t, Archive: Reader(l)}
	return query.Explain(ctx, whySource{l})
}

// A Pong is the store's response to an empty write.
type Pong struct {
	Epoch, Server string
	Now           time.Time // zero if the store has no clock
}

// Ping makes one round trip to the store.
func (l *Local) Ping(ctx context.Context) (Pong, error) {
	a, err := l.Backend.Apply(ctx, nil)
	return Pong{a.Epoch, a.Server, a.Now}, err
}

// StoreRollback returns the result of [core.RollbackReporter], if the store implements it.
func (l *Local) StoreRollback(ctx context.Context) (string, error) {
	return health.ReadRollback(ctx, l.Backend)
}

// CheckStore returns the result of [core.Checker], if the store implements it, and any finding about
// the store's level.
func (l *Local) CheckStore(ctx context.Context) ([]core.Finding, error) {
	return health.ReadFindings(ctx, l.Client, health.CheckOf(l.Backend))
}

// Definition returns the job that Edit would pass to its function. A client edits a job by calling
// Definition and then [Local.Replace].
func (l *Local) Definition(ctx context.Context, id string) (job core.Job, err error) {
	read := errors.New("read")
	if err = l.CheckVisible(ctx, id); err == nil {
		err = l.Edit(ctx, id, func(j *core.Job) error {
			job = *j
			return read
		})
	}
	if errors.Is(err, read) {
		return job, nil
	}
	return core.Job{}, err
}

// Replace changes a job's definition from old to job. It returns [core.ErrConflict] if the stored
// definition is not old.
func (l *Local) Replace(ctx context.Context, old Stored, job core.Job) error {
	if err := l.CheckVisible(ctx, old.Job.ID); err != nil {
		return err
	}
	return l.Edit(ctx, old.Job.ID, func(j *core.Job) error {
		if !reflect.DeepEqual(normalized(j), normalized(&old.Job)) {
			return core.ErrConflict
		}
		*j = job
		return nil
	})
}

// Stored marks a definition as one that the client has read, so that the server does not validate it.
type Stored struct{ Job core.Job }

// normalized returns a form of j that is equal for equal definitions.
func normalized(j *core.Job) any {
	rest := *j
	rest.Labels = nil // the encoding of a map has no fixed order
	return []any{encode(reflect.ValueOf(rest)), j.Labels}
}
