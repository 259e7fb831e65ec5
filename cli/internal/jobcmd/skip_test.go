package jobcmd

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// A writeOnlyClient cannot read jobs.
type writeOnlyClient struct{ client.Client }

func (writeOnlyClient) Job(context.Context, string) (core.JobStatus, error) {
	return core.JobStatus{}, io.EOF
}

func TestStoredSkipIsReportedIfTheReadFails(t *testing.T) {
	t.Parallel()
	store := memory.New()
	defer store.Close()
	s, err := new(cmdutil.Env).NewClient(store)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Put(t.Context(), core.Job{ID: "a", Schedule: core.Every(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	ch := change{Job: "a"}
	err = skipJob(t.Context(), writeOnlyClient{s}, &ch, "", time.Time{})
	if err != nil || ch.Skipped.Count != 1 || !strings.HasSuffix(ch.detail, "; the next fire time could not be read") {
		t.Errorf("got %+v and %v", ch, err)
	}
}
