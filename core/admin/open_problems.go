package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// MaxOpenProblems is the largest number of problems that [Client.SetOpenProblems] accepts.
const MaxOpenProblems = 200

// An OpenProblem is a problem whose evidence can disappear while its cause remains, for example because
// only a pod's memory holds it. Package notify stores these problems, so that all health checks can
// report them until there is evidence of their end. Other programs rarely need this type.
type OpenProblem struct {
	Kind    string    `json:"kind"`
	Subject string    `json:"subject"`
	Severe  bool      `json:"severe,omitzero"`
	Cause   string    `json:"cause"`
	Remedy  string    `json:"remedy"`
	Since   time.Time `json:"since,omitzero"`
	Seen    time.Time `json:"seen"` // when a check last found the problem's evidence

	// These fields describe the affected tasks, or the attempts that fail on Pod.
	Queue   string `json:"queue,omitempty"`
	Handler string `json:"handler,omitempty"`
	Tasks   bool   `json:"tasks,omitzero"` // see [Activity.Tasks]
	Task    string `json:"task,omitempty"` // ID of an example
	Count   int    `json:"count,omitempty"`

	Pod    string    `json:"pod,omitempty"`
	Absent time.Time `json:"absent,omitzero"` // since when no pod has had that name
}

// openProblemsFormat is the format of the record with the key [keyspace.ProblemsKey].
const openProblemsFormat = 1

type storedProblems struct {
	Format   int           `json:"v"`
	Checked  time.Time     `json:"at"`
	Problems []OpenProblem `json:"open"`
}

// SetOpenProblems replaces [Survey.OpenProblems]. It needs the access of an administrator.
func (c *Client) SetOpenProblems(ctx context.Context, problems []OpenProblem) error {
	if err := authz.RequireAdmin(ctx); err != nil {
		return err
	}
	if len(problems) > MaxOpenProblems {
		return &core.FieldError{Field: "problems", Problem: fmt.Sprintf("there are %d", len(problems)), Remedy: fmt.Sprintf("pass at most %d", MaxOpenProblems)}
	}
	data, err := json.Marshal(storedProblems{Format: openProblemsFormat, Checked: c.clock.StoreTime().Time(), Problems: problems})
	if err == nil {
		err = c.client.Update(ctx, storeio.Update{
			Keys:     []string{keyspace.ProblemsKey},
			WithSpec: true,
			Change: func(_ int, old *core.Record, _ *meta.Move) (*core.Op, error) {
				if decodeOpenProblems(old).Format > openProblemsFormat || old.Version == 0 && len(problems) == 0 {
					return storeio.NoWrite()
				}
				return &core.Op{New: core.Record{Spec: data}, Delete: len(problems) == 0}, nil
			},
		})
	}
	if err != nil {
		return fmt.Errorf("store the open problems: %w", err)
	}
	return nil
}

// decodeOpenProblems returns no problems for a record that it cannot read, because a survey is useful
// without them.
func decodeOpenProblems(rec *core.Record) storedProblems {
	var stored storedProblems
	if err := json.Unmarshal(rec.Spec, &stored); err != nil || stored.Format != openProblemsFormat {
		return storedProblems{Format: stored.Format}
	}
	return stored
}

// addOpenProblems adds the stored problems that the caller may see.
func (v *surveyor) addOpenProblems(rec *core.Record) {
	stored := decodeOpenProblems(rec)
	v.OpenProblemsChecked = stored.Checked
	v.OpenProblems = slices.DeleteFunc(stored.Problems, func(p OpenProblem) bool {
		if p.Task != "" {
			return !v.access.AllowsJob(admintype.RoleViewer, &jobdef.Job{ID: p.Task, Queue: p.Queue, Handler: p.Handler})
		}
		return v.Scoped && p.Pod == ""
	})
}
