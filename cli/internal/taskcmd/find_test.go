package taskcmd

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/core"
)

// An oldServer refuses to list tasks by ID.
type oldServer struct {
	client.Client

	refusal error
}

func (oldServer) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (s oldServer) TaskPage(context.Context, core.TaskQuery) ([]core.JobStatus, string, error) {
	return nil, "", s.refusal
}

func (oldServer) Jobs(_ context.Context, q core.JobQuery) iter.Seq2[core.JobStatus, error] {
	return func(yield func(core.JobStatus, error) bool) {
		for _, id := range []string{"7", "mail~70", "sms~6", "sms~7", "sms~70"} {
			if id > q.After && !yield(core.JobStatus{ID: id}, nil) {
				return
			}
		}
	}
}

func TestSearchOnAnOldServer(t *testing.T) {
	for _, refusal := range []error{core.ErrInvalid, errors.ErrUnsupported} {
		var ids []string
		for task, err := range selected(t.Context(), oldServer{refusal: refusal}, core.TaskQuery{Prefix: "7"}) {
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, task.ID)
		}
		if !slices.Equal(ids, []string{"mail~70", "sms~7", "sms~70"}) {
			t.Errorf("after %v: got %q", refusal, ids)
		}
	}
}
