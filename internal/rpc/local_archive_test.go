package rpc

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// A busyArchive has one outcome of the team "a/" before and after many outcomes of the team "b/".
type busyArchive struct {
	archive.Reader

	others int
}

func (a busyArchive) Outcomes(context.Context, archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		for i := range a.others + 2 {
			job := "b/job"
			if i == 0 || i == a.others+1 {
				job = "a/job"
			}
			if !yield(core.Outcome{Job: job}, nil) {
				return
			}
		}
	}
}

func TestArchivedOutcomesOfAllJobsKeepTheScope(t *testing.T) {
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	team := admin.WithAccess(t.Context(), admin.Access{{Role: admintype.RoleViewer, Prefixes: []string{"a/"}}})
	for others, want := range map[int]string{MaxPassedOver - 1: "a/job <nil>; a/job <nil>", MaxPassedOver: "a/job <nil>;  the archive was read only back to"} {
		local := &Local{Client: admin.New(s), Archive: busyArchive{others: others}}
		var items []string
		for o, err := range local.ArchiveOutcomes(team, archive.OutcomeQuery{AllJobs: true}) {
			items = append(items, fmt.Sprint(o.Job, " ", err))
		}
		if got := strings.Join(items, "; "); len(items) != 2 || !strings.HasPrefix(got, want) {
			t.Errorf("with %d outcomes of another team: %.200s", others, got)
		}
	}
}
